/* SPDX-License-Identifier: Apache-2.0 */
/* library.h - what work.c needs from a message library: one connection on
 * loopback that carries messages in both directions, in order and without loss.
 *
 * A program consists of work.c and the file of one library.  That file takes
 * its settings from the environment, and ends the process at any error. */
#ifndef BENCH_MESSAGING_LIBRARY_H
#define BENCH_MESSAGING_LIBRARY_H

#include <stddef.h>
#include <stdint.h>

#define MESSAGE_BYTES_MAX 65536

/* Handles one message, and may send.  The calls come one after the other, but
 * may come on a thread of the library.  Returns true to end library_wait(). */
typedef bool library_handler(const uint8_t *bytes, size_t len);

/* A server listens on that port of 127.0.0.1, and a client dials it. */
void library_open(const char *port, bool is_server, library_handler *handler);

/* Copies the message, and blocks while the library's queue is full. */
void library_send(const void *bytes, size_t len);

/* Returns when the handler has returned true. */
void library_wait(void);

/* Ends the process with a message unless the condition holds. */
void require(bool condition, const char *what);

#endif /* BENCH_MESSAGING_LIBRARY_H */
