/* SPDX-License-Identifier: Apache-2.0 */
/* openssl_exit.h - keeps Hardtack's threads out of OpenSSL once OpenSSL has
 * started its cleanup at process exit.
 *
 * OpenSSL 3 frees its tables in an exit handler, while other threads are still
 * running.  If Hardtack is the first to initialize OpenSSL, it disables that
 * handler (node/host.c).  Otherwise the handler cannot be disabled, so we make
 * the cleanup wait for any threads that may be inside OpenSSL.  Those threads
 * then sleep until the process ends.
 *
 * Thread: only threads started by Hardtack. */
#ifndef HTI_NODE_OS_OPENSSL_EXIT_H
#define HTI_NODE_OS_OPENSSL_EXIT_H

/* Registers a handler to run at the start of OpenSSL's cleanup.  Does nothing
 * with OpenSSL 4, which has no such hook and does not clean up
 * automatically. */
void hti_openssl_before_cleanup(void (*handler)(void));

/* Installs the hook that makes OpenSSL's cleanup wait for our threads.  Call
 * this before starting a thread that uses the functions below. */
void hti_openssl_watch_exit(void);

/* These bracket the code in which a thread may use OpenSSL.  A thread should
 * leave before it sleeps, because process exit waits up to a second for it.
 * Calling either function twice in a row is harmless.
 *
 * hti_openssl_enter() never returns once the cleanup has started.  If the
 * thread has already entered, it costs only an atomic load. */
void hti_openssl_enter(void);
void hti_openssl_leave(void);

/* Returns whether OpenSSL's cleanup has started and all threads left OpenSSL
 * before the timeout.  May be called from any thread. */
bool hti_openssl_has_stopped_threads(void);

#endif /* HTI_NODE_OS_OPENSSL_EXIT_H */
