/* SPDX-License-Identifier: Apache-2.0 */
/* order.c - chooses the thread that runs next, and moves the clock.
 *
 * Threads hand over by a bare futex, which the thread sanitizer does not see.
 * So it still finds races, although no two threads ever run at once. */
#include <errno.h>
#include <inttypes.h>
#include <linux/futex.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "tests/lib/splitmix.h"
#include "tests/threads/shuffle/internal.h"

#define PLACES     16384
#define VISITS_MAX (1u << 22)
#define PAGE_BYTES 4096
/* The kernel may still be delivering a packet, so a stall is reported only
 * after so many real pauses. */
#define KERNEL_PAUSES 50

struct shuffle shuffle = {.now_ns = 1000 * SECOND};
thread_local struct thread *me;

/* The seed chooses these, so that some runs are calm and others are erratic. */
static struct {
    unsigned switch_odds;  /* One of so many steps changes the thread. */
    unsigned preempt_odds; /* One of so many first visits is delayed. */
    unsigned delay_bits;
    unsigned step_ns;
} style;

static uint64_t random_state;
static unsigned visits[PLACES];
static uint64_t timers_ns[FDS_MAX];
static int timers_count;
static uint64_t next_due_ns = NEVER;
static uint64_t patience_ns = NEVER / 2, waited_ns;

unsigned shuffle_random(unsigned n)
{
    random_state += UINT64_C(0x9e3779b97f4a7c15);
    return (unsigned)((splitmix(random_state) >> 32) * n >> 32);
}

uint64_t shuffle_steps(void)
{
    return shuffle.steps;
}

void shuffle_set_patience(unsigned ms)
{
    patience_ns = ms * MS;
    waited_ns = 0;
}

void shuffle_add_patience(unsigned ms)
{
    patience_ns += ms * MS;
}

void shuffle_note_progress(void)
{
    waited_ns = 0;
}

/* ---- time --------------------------------------------------------------- */

static void note_due(uint64_t at_ns)
{
    next_due_ns = at_ns < next_due_ns ? at_ns : next_due_ns;
}

void set_timer(int fd, uint64_t at_ns)
{
    timers_ns[fd] = at_ns;
    if (at_ns != 0) {
        timers_count = fd < timers_count ? timers_count : fd + 1;
        note_due(at_ns);
    }
}

static void fire_timers(void)
{
    const uint64_t one = 1;

    for (int fd = 0; fd < timers_count; fd++) {
        if (timers_ns[fd] > shuffle.now_ns) {
            note_due(timers_ns[fd]);
        } else if (timers_ns[fd] != 0) {
            timers_ns[fd] = 0;
            REAL(syscall)(SYS_write, fd, &one, sizeof(one));
            shuffle.must_poll = true;
        }
    }
}

static bool has_ready_descriptor(const struct thread *t)
{
    return shuffle.must_poll && t->fds_count != 0 &&
           REAL(syscall)(SYS_ppoll, t->fds, t->fds_count, &(struct timespec){},
                         NULL, 0) != 0;
}

static void wake_due_threads(void)
{
    next_due_ns = NEVER;
    fire_timers();
    for (unsigned i = 0; i < shuffle.threads_count; i++) {
        struct thread *t = &shuffle.threads[i];

        if (t->state != PREEMPTED && t->state != SLEEPING &&
            t->state != WAITING) {
            continue;
        }
        if (t->until_ns <= shuffle.now_ns || has_ready_descriptor(t)) {
            t->state = READY;
        } else {
            note_due(t->until_ns);
        }
    }
    shuffle.must_poll = false;
}

static bool do_all_wait(void)
{
    for (unsigned i = 0; i < shuffle.threads_count; i++) {
        if (shuffle.threads[i].state == PREEMPTED ||
            shuffle.threads[i].state == SLEEPING) {
            return false;
        }
    }
    return true;
}

/* Skips to the next event.  Returns false if all threads would wait for longer
 * than the program allows. */
static bool skip_time(void)
{
    uint64_t idle_ns = do_all_wait() ? next_due_ns - shuffle.now_ns : 0;

    if (idle_ns > patience_ns - waited_ns) {
        return false;
    }
    waited_ns += idle_ns;
    shuffle.now_ns = next_due_ns;
    return true;
}

/* ---- choosing a thread -------------------------------------------------- */

static struct thread *random_ready_thread(void)
{
    struct thread *chosen = NULL;
    unsigned ready = 0;

    if (shuffle.must_poll || shuffle.now_ns >= next_due_ns) {
        wake_due_threads();
    }
    for (unsigned i = 0; i < shuffle.threads_count; i++) {
        if (shuffle.threads[i].state == READY && shuffle_random(++ready) == 0) {
            chosen = &shuffle.threads[i];
        }
    }
    return chosen;
}

static struct thread *choose(void)
{
    struct thread *next;
    unsigned pauses = 0;

    while ((next = random_ready_thread()) == NULL) {
        if (skip_time()) {
            continue;
        }
        if (pauses++ == KERNEL_PAUSES) {
            me = NULL;
            fprintf(stderr,
                    "all threads wait at step %" PRIu64
                    ", so a wake was lost\n",
                    shuffle.steps);
            abort();
        }
        REAL(syscall)(SYS_nanosleep, &(struct timespec){0, 10 * MS}, NULL);
        shuffle.must_poll = true;
    }
    return next;
}

void wait_until_chosen(void)
{
    while (!__atomic_exchange_n(&me->may_run, 0, __ATOMIC_SEQ_CST)) {
        REAL(syscall)(SYS_futex, &me->may_run, FUTEX_WAIT_PRIVATE, 0, NULL);
    }
}

void give_way(enum thread_state state, const void *waits_for, uint64_t until_ns)
{
    int saved_errno = errno;
    struct thread *next;

    me->state = state;
    me->waits_for = waits_for;
    me->until_ns = until_ns;
    note_due(until_ns);
    next = choose();
    if (next != me) {
        __atomic_store_n(&next->may_run, 1, __ATOMIC_SEQ_CST);
        REAL(syscall)(SYS_futex, &next->may_run, FUTEX_WAKE_PRIVATE, 1);
        if (state != ENDED) {
            wait_until_chosen();
        }
    }
    /* The kernel has a barrier where it wakes a thread. */
    if (state == WAITING || state == SLEEPING) {
        me->synced_step = ++shuffle.steps;
        me->yields = 0;
    }
    errno = saved_errno;
}

static void wake(const void *waited_for, unsigned most)
{
    for (unsigned i = 0; me != NULL && i < shuffle.threads_count && most > 0;
         i++) {
        struct thread *t = &shuffle.threads[i];

        if (t->state == WAITING && t->waits_for == waited_for) {
            t->state = READY;
            t->waits_for = NULL;
            most--;
        }
    }
}

void wake_one(const void *waited_for)
{
    wake(waited_for, 1);
}

void wake_all(const void *waited_for)
{
    wake(waited_for, THREADS_MAX);
}

/* ---- steps -------------------------------------------------------------- */

/* A place that is seldom reached is the likeliest to be delayed, because other
 * tests cover it least.  Only the offsets in their pages identify a place,
 * since libraries move from run to run. */
static bool is_preempted_at(uintptr_t caller, uintptr_t outer_caller)
{
    unsigned *count =
        &visits[(caller % PAGE_BYTES * 4099 + outer_caller % PAGE_BYTES * 37) %
                PLACES];

    *count += *count < VISITS_MAX;
    return shuffle_random(style.preempt_odds +
                          *count * style.preempt_odds / 16) == 0;
}

static void preempt(uintptr_t caller, uintptr_t outer_caller)
{
    unsigned ns = shuffle_random(512u << shuffle_random(style.delay_bits));

    if (shuffle.traces && ns > 200 * style.step_ns) {
        dprintf(STDERR_FILENO,
                "%" PRIu64 " us: thread %td is delayed for %u us at %p %p\n",
                shuffle.now_ns / 1000, me - shuffle.threads, ns / 1000,
                (void *)(caller - 1), (void *)(outer_caller - 1));
    }
    give_way(PREEMPTED, NULL, shuffle.now_ns + ns);
}

void step(uintptr_t caller, uintptr_t outer_caller)
{
    if (me == NULL || me->in_once != 0) {
        return;
    }
    shuffle.now_ns += style.step_ns;
    if (is_preempted_at(caller, outer_caller)) {
        preempt(caller, outer_caller);
    } else if (shuffle_random(style.switch_odds) == 0) {
        give_way(READY, NULL, NEVER);
    }
    shuffle.steps++;
}

/* Handing over costs much less if all threads are on one processor. */
static void keep_to_one_processor(void)
{
    cpu_set_t one;

    CPU_ZERO(&one);
    CPU_SET((size_t)sched_getcpu(), &one);
    (void)sched_setaffinity(0, sizeof(one), &one);
}

void shuffle_begin(uint64_t seed, bool traces)
{
    keep_to_one_processor();
    random_state = splitmix(seed);
    style.switch_odds = 16u << shuffle_random(6);
    style.preempt_odds = 8u << shuffle_random(6);
    /* The longest delay of a run is between 65 us and 33 ms. */
    style.delay_bits = 8 + shuffle_random(10);
    style.step_ns = 5u << shuffle_random(6);
    shuffle.has_stale_loads = shuffle_random(2) == 0;
    shuffle.traces = traces;
    me = &shuffle.threads[shuffle.threads_count++];
    me->state = READY;
}
