/* SPDX-License-Identifier: Apache-2.0 */
/* shared_lock.h - declares a reader-writer lock for data that is looked up far
 * more often than it changes.
 *
 * While changes are frequent, it is a mutex, which readers take too.  After
 * many reads in a row it becomes shared.  Each reader then only marks a slot of
 * its own, so readers write to no common cache line.  A writer takes the mutex,
 * ends the sharing, and waits until all slots are free.  New readers wait for
 * the mutex meanwhile, so they cannot starve it.
 *
 * pthread_rwlock_t does not serve here.  Its readers all write one counter, and
 * with more threads than cores each writer waits for readers that sleep. */
#ifndef BASE_OS_SHARED_LOCK_H
#define BASE_OS_SHARED_LOCK_H

#include <pthread.h>

#include "base/os/spin.h"

#define HTI_LOCK_SLOTS 64
/* So many reads in a row pay for the wait of the next writer. */
#define HTI_LOCK_SHARED_AFTER 32768
/* If a writer has waited for a reader that had lost its core, there are more
 * busy threads than cores.  Sharing then costs each writer several time slices,
 * so the lock stays a mutex for so many reads. */
#define HTI_LOCK_SHARED_AFTER_STALL (256 * HTI_LOCK_SHARED_AFTER)

/* The gaps give each part a cache line of its own. */
struct hti_lock {
    struct {
        char gap[127];
        struct hti_spin mark;
    } slots[HTI_LOCK_SLOTS];
    char gap_before[127];
    _Atomic bool is_shared;
    char gap_after[128];
    pthread_mutex_t mutex;
    unsigned reads_left; /* The lock becomes shared when it reaches 0. */
};

/* The bytes of the lock must be zero.  Returns false if memory is short. */
bool hti_lock_init(struct hti_lock *lock);
void hti_lock_fini(struct hti_lock *lock);

/* Takes the lock for this thread alone. */
void hti_lock(struct hti_lock *lock);
/* Begins a read that may be long, or may block.  It excludes writers and other
 * such reads, and does not end the sharing. */
void hti_lock_long_read(struct hti_lock *lock);
/* Does the same, but returns false instead of waiting. */
bool hti_lock_try_long_read(struct hti_lock *lock);
/* Releases what one of the three functions above has taken. */
void hti_unlock(struct hti_lock *lock);

/* Begins a read, which must be short and must not block, because a writer spins
 * until it ends.  Pass the result, which may be NULL, to hti_unlock_read(). */
struct hti_spin *hti_lock_read(struct hti_lock *lock);
void hti_unlock_read(struct hti_lock *lock, struct hti_spin *mark);

#endif /* BASE_OS_SHARED_LOCK_H */
