/* SPDX-License-Identifier: Apache-2.0 */
/* pthread.c - replaces the functions for threads, locks and conditions.  A
 * thread that would block in one of them lets another thread run instead. */
#include <errno.h>
#include <semaphore.h>

#include "tests/threads/shuffle/internal.h"

/* ---- threads ------------------------------------------------------------ */

static pthread_key_t end_key;

/* The program's own destructors take steps too.  So this one asks for a second
 * pass, and the thread ends only in that. */
static void on_thread_end(void *value)
{
    if (value == me) {
        pthread_setspecific(end_key, &end_key);
    } else {
        wake_all(me);
        give_way(ENDED, NULL, NEVER);
        me = NULL;
    }
}

static __attribute__((constructor)) void make_end_key(void)
{
    pthread_key_create(&end_key, on_thread_end);
}

static void *thread_main(void *thread)
{
    me = thread;
    pthread_setspecific(end_key, me);
    wait_until_chosen();
    return me->run(me->arg);
}

REPLACES int pthread_create(pthread_t *id,
                            const pthread_attr_t *attr,
                            void *(*run)(void *),
                            void *arg)
{
    struct thread *t = shuffle.threads;
    int code;

    if (me == NULL) {
        return REAL(pthread_create)(id, attr, run, arg);
    }
    while (t->state != UNUSED) {
        if (++t == shuffle.threads + THREADS_MAX) {
            return EAGAIN;
        }
    }
    shuffle.threads_count += t == shuffle.threads + shuffle.threads_count;
    *t = (struct thread){.run = run, .arg = arg, .synced_step = shuffle.steps};
    code = REAL(pthread_create)(id, attr, thread_main, t);
    if (code == 0) {
        t->id = *id;
        t->state = READY;
    }
    return code;
}

REPLACES int pthread_join(pthread_t id, void **result)
{
    for (unsigned i = 0; me != NULL && i < shuffle.threads_count; i++) {
        struct thread *t = &shuffle.threads[i];

        if (t->state != UNUSED && pthread_equal(t->id, id)) {
            while (t->state != ENDED) {
                give_way(WAITING, t, NEVER);
            }
            t->state = UNUSED;
            memory_sync();
        }
    }
    return REAL(pthread_join)(id, result);
}

/* No other thread may run meanwhile, because it would block in the C library.
 */
REPLACES int pthread_once(pthread_once_t *once, void (*run)(void))
{
    int code;

    if (me == NULL) {
        return REAL(pthread_once)(once, run);
    }
    me->in_once++;
    code = REAL(pthread_once)(once, run);
    me->in_once--;
    return code;
}

/* A thread that spins is delayed for longer each time, which saves steps. */
REPLACES int sched_yield(void)
{
    if (me == NULL) {
        return REAL(sched_yield)();
    }
    me->yields += me->yields < 10;
    give_way(PREEMPTED, NULL,
             shuffle.now_ns + shuffle_random(1000u << me->yields));
    return 0;
}

/* ---- mutexes ------------------------------------------------------------ */

REPLACES int pthread_mutex_trylock(pthread_mutex_t *lock)
{
    memory_acquire(lock);
    return REAL(pthread_mutex_trylock)(lock);
}

REPLACES int pthread_mutex_lock(pthread_mutex_t *lock)
{
    if (me == NULL) {
        return REAL(pthread_mutex_lock)(lock);
    }
    step(CALLER, 0);
    while (pthread_mutex_trylock(lock) == EBUSY) {
        give_way(WAITING, lock, NEVER);
    }
    return 0;
}

static int unlock(pthread_mutex_t *lock)
{
    memory_release(lock);
    wake_all(lock);
    return REAL(pthread_mutex_unlock)(lock);
}

REPLACES int pthread_mutex_unlock(pthread_mutex_t *lock)
{
    int code = unlock(lock);

    step(CALLER, 0);
    return code;
}

/* ---- conditions and semaphores ------------------------------------------ */

REPLACES int pthread_cond_timedwait(pthread_cond_t *cond,
                                    pthread_mutex_t *lock,
                                    const struct timespec *end)
{
    int code;

    if (me == NULL) {
        return REAL(pthread_cond_timedwait)(cond, lock, end);
    }
    step(CALLER, 0);
    unlock(lock);
    give_way(WAITING, cond, ns_of(end));
    code = me->waits_for != NULL ? ETIMEDOUT : 0;
    pthread_mutex_lock(lock);
    return code;
}

REPLACES int pthread_cond_wait(pthread_cond_t *cond, pthread_mutex_t *lock)
{
    return pthread_cond_timedwait(cond, lock, &(struct timespec){INT32_MAX, 0});
}

REPLACES int pthread_cond_signal(pthread_cond_t *cond)
{
    wake_one(cond);
    return REAL(pthread_cond_signal)(cond);
}

REPLACES int pthread_cond_broadcast(pthread_cond_t *cond)
{
    wake_all(cond);
    return REAL(pthread_cond_broadcast)(cond);
}

REPLACES int sem_wait(sem_t *sem)
{
    if (me == NULL) {
        return REAL(sem_wait)(sem);
    }
    while (sem_trywait(sem) != 0) {
        give_way(WAITING, sem, NEVER);
    }
    memory_sync();
    return 0;
}

REPLACES int sem_post(sem_t *sem)
{
    wake_all(sem);
    return REAL(sem_post)(sem);
}
