/* SPDX-License-Identifier: Apache-2.0 */
/* openssl_exit.h - keeps Hardtack's threads out of OpenSSL once that has begun
 * to clean up.
 *
 * OpenSSL 3 frees its tables in an exit handler, while other threads still run.
 * If Hardtack is its first user, that handler is turned off (node/host.c).
 * Otherwise it cannot be, so the cleanup first waits here for the threads that
 * may be using OpenSSL.  They then sleep until the process has ended.
 *
 * Thread: only those that Hardtack has started. */
#ifndef HTI_NODE_OS_OPENSSL_EXIT_H
#define HTI_NODE_OS_OPENSSL_EXIT_H

#include <stdbool.h>

/* Lets OpenSSL's cleanup call the handler first.  It does nothing with OpenSSL
 * 4, which has no such hook, and does not clean up by itself. */
void hti_openssl_before_cleanup(void (*handler)(void));

/* Call it before starting a thread that uses the functions below. */
void hti_openssl_watch_exit(void);

/* A thread may use OpenSSL between these two.  It should leave before it
 * sleeps, because the exit waits for it, for up to a second.  Either may be
 * called twice in a row.  The first never returns after the cleanup has begun,
 * and costs only a load if the thread has entered already. */
void hti_openssl_enter(void);
void hti_openssl_leave(void);

/* Returns whether the cleanup has begun, and all threads have left in time. Any
 * thread may call it. */
bool hti_openssl_has_stopped_threads(void);

#endif /* HTI_NODE_OS_OPENSSL_EXIT_H */
