/* SPDX-License-Identifier: Apache-2.0 */
/* openssl_exit.c - makes OpenSSL's cleanup wait for Hardtack's threads.  See
 * openssl_exit.h. */
#include "node/os/openssl_exit.h"

#include <openssl/crypto.h>
#include <pthread.h>
#include <stdatomic.h>
#include <time.h>
#include <unistd.h>

/* The longest that the cleanup waits for threads to leave OpenSSL.  A callback
 * may block forever, and that must not prevent the process from exiting. */
#define WAIT_MS_MAX 1000

static _Atomic unsigned users;
static _Atomic bool is_closed, has_stopped_all;
static thread_local bool has_entered;

void hti_openssl_leave(void)
{
    if (has_entered) {
        has_entered = false;
        atomic_fetch_sub(&users, 1);
    }
}

void hti_openssl_enter(void)
{
    if (!has_entered) {
        has_entered = true;
        atomic_fetch_add(&users, 1);
    }
    while (atomic_load(&is_closed)) {
        hti_openssl_leave();
        (void)pause();
    }
}

/* Stops threads from entering OpenSSL, and waits for those inside to leave. */
static void on_cleanup(void)
{
    hti_openssl_leave(); /* in case this thread called exit() from a callback */
    atomic_store(&is_closed, true);
    for (int ms = 0; ms < WAIT_MS_MAX; ms++) {
        if (atomic_load(&users) == 0) {
            atomic_store(&has_stopped_all, true);
            return;
        }
        (void)nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
    }
}

static void on_fork(void)
{
    atomic_store(&users, has_entered);
}

void hti_openssl_before_cleanup(void (*handler)(void))
{
#if OPENSSL_VERSION_MAJOR < 4
    (void)OPENSSL_atexit(handler);
#else
    (void)handler;
#endif
}

static void watch(void)
{
    hti_openssl_before_cleanup(on_cleanup);
    (void)pthread_atfork(NULL, NULL, on_fork);
}

void hti_openssl_watch_exit(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, watch);
}

bool hti_openssl_has_stopped_threads(void)
{
    return atomic_load(&has_stopped_all);
}
