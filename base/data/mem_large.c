/* SPDX-License-Identifier: Apache-2.0 */
/* mem_large.c - keeps the last few large blocks for reuse (mem_large.h). */
#include "base/data/mem_large.h"

#include <pthread.h>
#include <stdlib.h>

#define SPARES  4
#define KEEP_MS 1000

/* A slot for one spare block.  An empty slot is all zeros. */
struct spare {
    void *block;
    size_t bytes;
    uint64_t since_ms;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct spare spares[SPARES];
static bool is_enabled;
static uint64_t latest_ms; /* the time passed to the last hti_large_expire() */

/* Releases the lock, and frees the blocks that became spare earlier than
 * before_ms.  We call free() after unlocking, since unmapping a block takes
 * milliseconds. */
static void unlock_and_free(uint64_t before_ms)
{
    void *old[SPARES] = {};

    for (unsigned i = 0; i < SPARES; i++) {
        if (spares[i].since_ms < before_ms) {
            old[i] = spares[i].block;
            spares[i] = (struct spare){};
        }
    }
    pthread_mutex_unlock(&lock);
    for (unsigned i = 0; i < SPARES; i++) {
        free(old[i]);
    }
}

static void before_fork(void)
{
    pthread_mutex_lock(&lock);
}

static void after_fork_in_parent(void)
{
    pthread_mutex_unlock(&lock);
}

/* Empties and disables the cache in the child, which does not inherit the
 * thread that calls hti_large_expire(). */
static void after_fork_in_child(void)
{
    is_enabled = false;
    unlock_and_free(UINT64_MAX);
}

static void watch_forks(void)
{
    (void)pthread_atfork(before_fork, after_fork_in_parent,
                         after_fork_in_child);
}

static void take_lock(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, watch_forks);
    pthread_mutex_lock(&lock);
}

/* Reuses a cached (spare) block only if it is at most 50% larger than
 * requested.  If none is suitable, all spare blocks are freed before a new one
 * is allocated, so that they do not use memory alongside it. */
void *hti_large_take(size_t *bytes)
{
    take_lock();
    for (unsigned i = 0; i < SPARES; i++) {
        struct spare spare = spares[i];

        if (spare.bytes >= *bytes && spare.bytes - *bytes <= *bytes / 2) {
            spares[i] = (struct spare){};
            pthread_mutex_unlock(&lock);
            *bytes = spare.bytes;
            return spare.block;
        }
    }
    unlock_and_free(UINT64_MAX);
    return malloc(*bytes);
}

/* Inserts the block into the first slot, and shifts the older blocks along
 * until one lands in an empty slot.  If all slots are full, the oldest block is
 * freed. */
void hti_large_put(void *block, size_t bytes)
{
    struct spare moving = {block, bytes, 0};

    take_lock();
    moving.since_ms = latest_ms;
    for (unsigned i = 0; is_enabled && i < SPARES && moving.block != NULL;
         i++) {
        struct spare next = spares[i];

        spares[i] = moving;
        moving = next;
    }
    pthread_mutex_unlock(&lock);
    free(moving.block);
}

void hti_large_expire(uint64_t now_ms)
{
    take_lock();
    is_enabled = true;
    latest_ms = now_ms;
    unlock_and_free(now_ms > KEEP_MS ? now_ms - KEEP_MS : 0);
}

void hti_large_stop(void)
{
    take_lock();
    is_enabled = false;
    unlock_and_free(UINT64_MAX);
}

uint64_t hti_large_spare_bytes(void)
{
    uint64_t bytes = 0;

    take_lock();
    for (unsigned i = 0; i < SPARES; i++) {
        bytes += spares[i].bytes;
    }
    pthread_mutex_unlock(&lock);
    return bytes;
}
