/* SPDX-License-Identifier: Apache-2.0 */
/* spin.h - implements a spinlock, for critical sections of a few instructions
 * that call no function.  A lock whose bytes are all zero is unlocked.
 *
 * It costs half as much as an uncontended mutex.  A waiting thread yields its
 * CPU core now and then, because the thread that holds the lock may have been
 * preempted and need a core to finish. */
#ifndef BASE_OS_SPIN_H
#define BASE_OS_SPIN_H

#include <sched.h>
#include <stdatomic.h>
#include <stdbool.h>

#define HTI_SPIN_TRIES 64 /* between two sched_yield() */

struct hti_spin {
    _Atomic bool held;
};

static inline bool hti_spin_try(struct hti_spin *spin)
{
    /* Acquire: see what the previous holder wrote. */
    return !atomic_exchange_explicit(&spin->held, true, memory_order_acquire);
}

static __attribute__((noinline, cold, unused)) void
hti_spin_wait(struct hti_spin *spin)
{
    for (unsigned tries = 1; !hti_spin_try(spin); tries++) {
        if (tries % HTI_SPIN_TRIES == 0) {
            sched_yield();
        }
#if defined(__x86_64__) || defined(__i386__)
        __builtin_ia32_pause();
#endif
    }
}

static inline void hti_spin_lock(struct hti_spin *spin)
{
    if (!hti_spin_try(spin)) {
        hti_spin_wait(spin);
    }
}

static inline void hti_spin_unlock(struct hti_spin *spin)
{
    atomic_store_explicit(&spin->held, false, memory_order_release);
}

#endif /* BASE_OS_SPIN_H */
