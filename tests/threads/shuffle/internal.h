/* SPDX-License-Identifier: Apache-2.0 */
/* internal.h - has what the files of the seeded scheduler share.  Only one
 * thread runs at a time, so none of it needs a lock.  These files are compiled
 * without the sanitizer. */
#ifndef TESTS_THREADS_SHUFFLE_INTERNAL_H
#define TESTS_THREADS_SHUFFLE_INTERNAL_H

#include <dlfcn.h>
#include <poll.h>
#include <pthread.h>

#include "tests/threads/shuffle/shuffle.h"

#define THREADS_MAX 256
#define FDS_MAX     1024
#define NEVER       UINT64_MAX
#define MS          UINT64_C(1000000)
#define SECOND      (1000 * MS)
/* The time of day is the simulated clock plus this. */
#define EPOCH_NS (1800000000 * SECOND)

/* The address from which the present function was called. */
#define CALLER ((uintptr_t)__builtin_return_address(0))

/* The function that ours has replaced, or NULL if there is none.  A new thread
 * uses this before it is chosen, and so beside another thread. */
#define REAL(name)                                                             \
    __extension__({                                                            \
        static void *_Atomic real_;                                            \
        static _Atomic bool is_known_;                                         \
        if (!is_known_) {                                                      \
            real_ = dlsym(RTLD_NEXT, #name);                                   \
            is_known_ = true;                                                  \
        }                                                                      \
        (typeof(&name))real_;                                                  \
    })

enum thread_state {
    UNUSED,
    READY,
    PREEMPTED, /* The seed delays it until until_ns. */
    SLEEPING,  /* It sleeps until until_ns, which counts as work. */
    WAITING,   /* It needs another thread, or its timeout. */
    ENDED,
};

struct thread {
    enum thread_state state;
    int may_run;     /* The thread blocks on this futex. */
    unsigned yields; /* It has yielded so often since it last slept. */
    unsigned in_once;
    uint64_t until_ns;
    const void *waits_for; /* wake_one() and wake_all() clear this. */
    struct pollfd *fds;
    nfds_t fds_count;
    uint64_t synced_step; /* The thread sees all stores up to this step. */
    pthread_t id;
    void *(*run)(void *);
    void *arg;
};

struct shuffle {
    struct thread threads[THREADS_MAX];
    unsigned threads_count; /* No later thread was ever used. */
    uint64_t steps;
    uint64_t now_ns;
    bool must_poll; /* A descriptor may have become ready. */
    bool has_stale_loads;
    bool traces;
};

extern struct shuffle shuffle;
/* This is NULL in a thread that the scheduler does not control. */
extern thread_local struct thread *me;

/* ---- order.c ------------------------------------------------------------ */

/* Takes a step at the place in the code that these two addresses identify. */
void step(uintptr_t caller, uintptr_t outer_caller);
/* Runs other threads, and returns when this one is chosen again. */
void give_way(enum thread_state state,
              const void *waits_for,
              uint64_t until_ns);
void wait_until_chosen(void);
void wake_one(const void *waited_for);
void wake_all(const void *waited_for);
/* Makes an eventfd readable at this time.  0 cancels that. */
void set_timer(int fd, uint64_t at_ns);

/* ---- memory.c ----------------------------------------------------------- */

void memory_acquire(const void *lock);
void memory_release(const void *lock);
/* These make all stores so far visible to this thread, or to all threads. */
void memory_sync(void);
void memory_sync_all(void);

/* Converts a duration, or a time of any clock. */
static inline uint64_t ns_of(const struct timespec *time)
{
    if (time->tv_sec >= INT32_MAX) {
        return NEVER;
    }
    return ((uint64_t)time->tv_sec * SECOND + (uint64_t)time->tv_nsec) %
           EPOCH_NS;
}

#endif /* TESTS_THREADS_SHUFFLE_INTERNAL_H */
