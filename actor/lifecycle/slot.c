/* SPDX-License-Identifier: Apache-2.0 */
/* slot.c - allocates and reuses slots.  A slot is an entry in the node's table
 * of actors, and holds one actor at a time.
 *
 * A slot enters the free list as soon as its actor has ended.  At that time a
 * thread may still be working on the slot, because messages for the old actor
 * may still arrive and must be rejected.  So a free slot is reused only if its
 * run state can be changed from IDLE to RUNNING, which shows that no other
 * thread is working on it. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/lifecycle/slot.h"
#include "actor/registry/directory.h"
#include "actor/state/state.h"

#define SLOT_TRIES 4 /* free slots looked at before a new one is made */

static void slot_init(ht_node *node, ht_actor *a, uint32_t index)
{
    a->node = node;
    a->index = index;
    a->generation = node->first_generation;
    a->lifecycle = HTI_LIFECYCLE_FREE;
    atomic_init(&a->run_state, HTI_RUN_RUNNING);
    hti_mpsc_init(&a->mailbox);
    LIST_INIT(&a->flights);
    LIST_INIT(&a->relations);
}

/* Adds a slot to the table. node->lock must be held. */
static ht_actor *slot_new(ht_node *node)
{
    uint32_t count =
        atomic_load_explicit(&node->slots_count, memory_order_relaxed);
    uint32_t chunk_index = count / HTI_SLOT_CHUNK;
    struct ht_actor *chunk;
    ht_actor *a;

    if (count == HTI_INDEX_MAX) {
        return NULL;
    }
    chunk =
        atomic_load_explicit(&node->slots[chunk_index], memory_order_relaxed);
    if (chunk == NULL) {
        chunk = aligned_alloc(_Alignof(struct ht_actor),
                              HTI_SLOT_CHUNK * sizeof(*chunk));
        if (chunk == NULL) {
            return NULL;
        }
        memset((void *)chunk, 0, HTI_SLOT_CHUNK * sizeof(*chunk));
        atomic_store_explicit(&node->slots[chunk_index], chunk,
                              memory_order_release);
    }
    a = &chunk[count % HTI_SLOT_CHUNK];
    slot_init(node, a, count + 1);
    atomic_store(&node->slots_count, count + 1); /* before its chunk's mark */
    return a;
}

/* Takes an idle slot from the free list. node->lock must be held. */
static ht_actor *slot_reuse(ht_node *node)
{
    for (int i = 0; i < SLOT_TRIES; i++) {
        ht_actor *a = STAILQ_FIRST(&node->free_slots);
        unsigned idle = HTI_RUN_IDLE;

        if (a == NULL) {
            return NULL;
        }
        STAILQ_REMOVE_HEAD(&node->free_slots, free_entry);
        if (atomic_compare_exchange_strong_explicit(
                &a->run_state, &idle, HTI_RUN_RUNNING, memory_order_acq_rel,
                memory_order_relaxed)) {
            a->generation++;
            return a;
        }
        STAILQ_INSERT_TAIL(&node->free_slots, a, free_entry);
    }
    return NULL;
}

ht_actor *hti_slot_take(ht_node *node)
{
    ht_actor *a;

    pthread_mutex_lock(&node->lock);
    a = slot_reuse(node);
    if (a == NULL) {
        a = slot_new(node);
    }
    pthread_mutex_unlock(&node->lock);
    if (a != NULL) {
        hti_slot_activate(a);
    }
    return a;
}

void hti_slot_give_back(ht_actor *a)
{
    ht_node *node = a->node;

    assert(a->self_pid == 0 && a->lifecycle == HTI_LIFECYCLE_FREE);
    pthread_mutex_lock(&node->lock);
    STAILQ_INSERT_TAIL(&node->free_slots, a, free_entry);
    pthread_mutex_unlock(&node->lock);
}

void hti_slots_each_active(ht_node *node,
                           void (*fn)(const ht_actor *actor, void *arg),
                           void *arg)
{
    uint32_t count = atomic_load(&node->slots_count);

    for (uint32_t from = 0; from < count; from += HTI_SLOT_CHUNK) {
        _Atomic bool *active = &node->active[from / HTI_SLOT_CHUNK];
        bool busy = false;
        const ht_actor *a;

        if (!atomic_load(active)) {
            continue;
        }
        /* First unmark, then look: so either the next wake marks it again, or
         * we see that wake, or the load that it has left. */
        atomic_store(active, false);
        a = atomic_load(&node->slots[from / HTI_SLOT_CHUNK]);
        for (uint32_t end = atomic_load(&node->slots_count), i = from;
             i < end && i < from + HTI_SLOT_CHUNK; i++, a++) {
            busy |= atomic_load(&a->run_state) != HTI_RUN_IDLE;
            if (atomic_load(&a->load) != 0) {
                busy = true;
                fn(a, arg);
            }
        }
        if (busy) {
            atomic_store(active, true);
        }
    }
}

/* ---- stand-ins ---------------------------------------------------------- */

struct stand_in_chunk {
    _Atomic(ht_actor *) slots[HTI_SLOT_CHUNK];
};

/* The slots of one process's stand-ins, by the index in their pids. */
struct hti_stand_ins {
    uint32_t chunks_used; /* (lock) all later chunks are NULL */
    _Atomic(struct stand_in_chunk *) chunks[HTI_SLOT_CHUNKS_MAX];
};

ht_actor *hti_slot_of_stand_in(const ht_node *node, uint64_t pid)
{
    uint32_t index = (uint32_t)pid & HTI_INDEX_MAX;
    const struct hti_stand_ins *table = node->stand_ins[hti_pid_process(pid)];
    const struct stand_in_chunk *chunk =
        table != NULL ? table->chunks[index / HTI_SLOT_CHUNK] : NULL;

    return chunk != NULL ? chunk->slots[index % HTI_SLOT_CHUNK] : NULL;
}

bool hti_slot_lend(ht_actor *a, uint64_t pid)
{
    uint32_t index = (uint32_t)pid & HTI_INDEX_MAX, at = index / HTI_SLOT_CHUNK;
    struct hti_stand_ins *table = a->node->stand_ins[hti_pid_process(pid)];
    struct stand_in_chunk *chunk;

    if (table == NULL) {
        table = calloc(1, sizeof(*table));
        a->node->stand_ins[hti_pid_process(pid)] = table;
    }
    if (table == NULL) {
        return false;
    }
    chunk = table->chunks[at];
    if (chunk == NULL) {
        chunk = calloc(1, sizeof(*chunk));
        table->chunks[at] = chunk;
    }
    if (chunk == NULL) {
        return false;
    }
    table->chunks_used = at < table->chunks_used ? table->chunks_used : at + 1;
    chunk->slots[index % HTI_SLOT_CHUNK] = a;
    return true;
}

static void stand_ins_free(struct hti_stand_ins *table)
{
    for (uint32_t i = 0; table != NULL && i < table->chunks_used; i++) {
        free(table->chunks[i]);
    }
    free(table);
}

HTI_RARE uint64_t hti_successor_of(ht_node *node, uint64_t pid, ht_bytes name)
{
    const struct hti_parent_ops *ops = hti_parent_ops_of(node);
    uint64_t next;

    if (ops == NULL) {
        return 0;
    }
    next = name.data != NULL
               ? hti_directory_find(node->directory, name.data, name.len)
               : ops->successor(node->parent_arg, pid);
    return next != pid ? next : 0;
}

/* ---- the end, and flags ------------------------------------------------- */

void hti_slots_free(ht_node *node)
{
    uint32_t count =
        atomic_load_explicit(&node->slots_count, memory_order_relaxed);

    for (unsigned i = 0; i < HTI_PROCESSES_MAX; i++) {
        stand_ins_free(node->stand_ins[i]);
    }
    free((void *)node->active);
    node->active = NULL;
    if (node->slots == NULL) {
        return;
    }
    for (uint32_t i = 1; i <= count; i++) {
        free(atomic_load(&hti_slot_at(node, i)->inbox));
    }
    /* Only as far as it was used: reading the rest would allocate its pages. */
    for (uint32_t i = 0; i * HTI_SLOT_CHUNK < count; i++) {
        free(atomic_load_explicit(&node->slots[i], memory_order_relaxed));
    }
    free(node->slots);
    node->slots = NULL;
}

uint32_t hti_actor_flags(ht_node *node, uint64_t pid)
{
    ht_actor *a = hti_slot_of(node, pid);
    uint32_t flags;

    if (a == NULL) {
        return 0;
    }
    flags = atomic_load_explicit(&a->flags, memory_order_acquire);
    /* They are set before the pid, and cleared after it.  So if the pid is
     * still there, they were this actor's. */
    return atomic_load_explicit(&a->pid, memory_order_acquire) == pid ? flags
                                                                      : 0;
}

bool hti_actor_set_advertised(ht_node *node, uint64_t pid)
{
    const uint32_t not =
        HTI_ACTOR_ADVERTISED | HTI_ACTOR_UNLISTED | HTI_ACTOR_LOCAL_ONLY;
    ht_actor *a = hti_slot_of(node, pid);
    bool changed = false;

    if (a == NULL) {
        return false;
    }
    pthread_mutex_lock(&node->lock);
    if (atomic_load_explicit(&a->pid, memory_order_relaxed) == pid &&
        !(atomic_load_explicit(&a->flags, memory_order_relaxed) & not )) {
        bool system_actor = (atomic_load(&a->flags) & HTI_ACTOR_SYSTEM) != 0;

        atomic_fetch_or_explicit(&a->flags,
                                 HTI_ACTOR_ADVERTISED |
                                     (system_actor ? 0 : HTI_MAY_RACTOR),
                                 memory_order_release);
        changed = true;
    }
    pthread_mutex_unlock(&node->lock);
    return changed;
}

void hti_actor_change_flags(ht_node *node,
                            uint64_t pid,
                            uint32_t clear,
                            uint32_t set)
{
    ht_actor *a = hti_slot_of(node, pid);

    if (a == NULL) {
        return;
    }
    pthread_mutex_lock(&node->lock);
    if (atomic_load_explicit(&a->pid, memory_order_relaxed) == pid) {
        atomic_store_explicit(&a->flags,
                              (atomic_load(&a->flags) & ~clear) | set,
                              memory_order_release);
    }
    pthread_mutex_unlock(&node->lock);
}

void hti_slots_set_senders(ht_node *node, uint32_t senders)
{
    pthread_mutex_lock(&node->lock);
    node->senders = senders;
    pthread_mutex_unlock(&node->lock);
}

const struct ProtobufCService *hti_rt_actor_service(ht_node *node, uint64_t pid)
{
    ht_actor *a = hti_actor_find(node, pid);
    const struct ProtobufCService *service;

    if (a == NULL) {
        return NULL;
    }
    service = atomic_load_explicit(&a->service, memory_order_acquire);
    return hti_actor_find(node, pid) != NULL ? service : NULL;
}
