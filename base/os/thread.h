/* SPDX-License-Identifier: Apache-2.0 */
/* thread.h - starts the threads that Hardtack's libraries create for
 * themselves.
 *
 * A program expects to get signals in its own threads, so the libraries'
 * threads block all signals but two kinds.  Signals of faults, such as SIGSEGV,
 * stay unblocked, because a blocked fault ends the process without running a
 * handler.  SIGPROF stays unblocked too, because profilers send it to the
 * thread that is running.
 *
 * Each thread also gets a stack for signal handlers, so that a handler can
 * report that the thread's own stack has overflowed.
 *
 * Thread: any. */
#ifndef BASE_OS_THREAD_H
#define BASE_OS_THREAD_H

#include <pthread.h>
#include <signal.h>

/* Starts a joinable thread.  The signals in unblocked, which may be NULL, are
 * unblocked too.  Returns 0 or an error number, as pthread_create() does. */
int hti_thread_start(pthread_t *ret_thread,
                     const sigset_t *unblocked,
                     void *(*run)(void *arg),
                     void *arg);
/* Explains an error number of hti_thread_start() to an operator. */
const char *hti_thread_error(int code);

#endif /* BASE_OS_THREAD_H */
