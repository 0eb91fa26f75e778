/* SPDX-License-Identifier: Apache-2.0 */
/* shared_lock.c - implements the reader-writer lock of shared_lock.h.
 *
 * A reader sets its mark and then reads is_shared.  A writer clears is_shared
 * and then reads the marks.  All four steps are sequentially consistent, so at
 * least one of the two threads sees the other. */
#include "base/os/shared_lock.h"

#include <sys/param.h>

/* The index of the reader slot that this thread uses.  All threads start at 0,
 * and a thread that finds its slot taken moves to the next, so concurrent
 * readers soon end up in different slots. */
static thread_local unsigned own_slot;

bool hti_lock_init(struct hti_lock *lock)
{
    lock->reads_left = HTI_LOCK_SHARED_AFTER;
    return pthread_mutex_init(&lock->mutex, NULL) == 0;
}

void hti_lock_fini(struct hti_lock *lock)
{
    pthread_mutex_destroy(&lock->mutex);
}

static void end_sharing(struct hti_lock *lock)
{
    unsigned tries = 0;

    atomic_store(&lock->is_shared, false);
    for (unsigned i = 0; i < HTI_LOCK_SLOTS; i++) {
        while (hti_spin_is_held(&lock->slots[i].mark)) {
            hti_spin_pause(++tries);
        }
    }
    if (tries >= HTI_SPIN_TRIES_PER_YIELD) {
        lock->reads_left = HTI_LOCK_SHARED_AFTER_STALL;
    }
}

void hti_lock(struct hti_lock *lock)
{
    pthread_mutex_lock(&lock->mutex);
    lock->reads_left = MAX(lock->reads_left, HTI_LOCK_SHARED_AFTER);
    if (atomic_load(&lock->is_shared)) {
        end_sharing(lock);
    }
}

void hti_lock_long_read(struct hti_lock *lock)
{
    pthread_mutex_lock(&lock->mutex);
}

bool hti_lock_try_long_read(struct hti_lock *lock)
{
    return pthread_mutex_trylock(&lock->mutex) == 0;
}

void hti_unlock(struct hti_lock *lock)
{
    pthread_mutex_unlock(&lock->mutex);
}

struct hti_spin *hti_lock_read(struct hti_lock *lock)
{
    struct hti_spin *mark = &lock->slots[own_slot].mark;

    if (atomic_load_explicit(&lock->is_shared, memory_order_relaxed)) {
        if (!hti_spin_try(mark)) {
            own_slot = (own_slot + 1) % HTI_LOCK_SLOTS;
        } else if (atomic_load(&lock->is_shared)) {
            return mark;
        } else {
            hti_spin_unlock(mark);
        }
    }
    pthread_mutex_lock(&lock->mutex);
    if (lock->reads_left > 0 && --lock->reads_left == 0) {
        atomic_store(&lock->is_shared, true);
    }
    return NULL;
}

void hti_unlock_read(struct hti_lock *lock, struct hti_spin *mark)
{
    if (mark != NULL) {
        hti_spin_unlock(mark);
    } else {
        hti_unlock(lock);
    }
}
