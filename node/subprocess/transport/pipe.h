/* SPDX-License-Identifier: Apache-2.0 */
/* pipe.h - carries the bytes of a wire (subprocess/wire/wire.h) over a Unix
 * socket.  All records between a parent and its subprocess pass through pipe.c.
 *
 * A pipe is read by one event loop, its home, which follows the loop that
 * writes.  It is written by the loop on which a record was sent, at the end of
 * that loop's round.  So one system call writes the records of a whole round,
 * and sending wakes no other thread.
 *
 * Thread: any. */
#ifndef NODE_SUBPROCESS_TRANSPORT_PIPE_H
#define NODE_SUBPROCESS_TRANSPORT_PIPE_H

#include "node/server/server.h"
#include "subprocess/wire/wire.h"

struct hti_pipe;

/* Creates a pipe, which owns fd on success.  Returns NULL if memory is short.
 */
struct hti_pipe *hti_pipe_new(struct hti_server *server, int fd);
/* Lets the bytes go through shared memory (node/os/shared_socket.h), if the
 * other process does the same.  Call it before hti_pipe_start().  The
 * subprocess offers the memory, because its first reads would miss the parent's
 * offer. */
void hti_pipe_share_memory(struct hti_pipe *pipe, bool offers);
/* Begins to carry the wire, with home as the loop that reads. */
void hti_pipe_start(struct hti_pipe *pipe,
                    struct hti_wire *wire,
                    struct hti_loop *home);
/* Blocks until the wire's bytes are written, or for at most timeout_ms. */
void hti_pipe_flush(struct hti_pipe *pipe, uint32_t timeout_ms);
/* Passes the bytes that have arrived to the wire, stops using the wire, and has
 * the home loop free the pipe.  The loops must still run.  Does nothing for
 * NULL. */
void hti_pipe_close(struct hti_pipe *pipe);
/* Frees a pipe whose loops have stopped.  Does nothing for NULL. */
void hti_pipe_free(struct hti_pipe *pipe);

/* ---- blocking, for a socket that no loop watches ------------------------ */

/* Reads exactly len bytes.  Returns false if the connection has ended. */
bool hti_pipe_read_exactly(int fd, void *into, size_t len);
/* Writes what the wire has, and then passes it the next bytes that arrive.
 * Returns false if the connection has ended or the wire is broken. */
bool hti_pipe_exchange(int fd, struct hti_wire *wire);

#endif /* NODE_SUBPROCESS_TRANSPORT_PIPE_H */
