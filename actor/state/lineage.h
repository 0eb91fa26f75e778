/* SPDX-License-Identifier: Apache-2.0 */
/* lineage.h - records which other node an actor works for.
 *
 * A remote child *works for* the node of its supervisor, and so does every
 * actor that it spawns, directly or indirectly, with or without a link.  That
 * node stops the child only after it has closed (node/stop.c), and waits for
 * the child's work until then.  It must therefore still admit their casts.
 *
 * The cache lines of struct ht_actor are full, so each chunk of slots is
 * followed by an array with one node handle per slot.
 *
 * These functions may be called from any thread. */
#ifndef HTI_ACTOR_STATE_LINEAGE_H
#define HTI_ACTOR_STATE_LINEAGE_H

#include "actor/state/slot.h"
#include "actor/state/thread.h"

struct hti_slot_chunk {
    ht_actor slots[HTI_SLOT_CHUNK];
    _Atomic uint64_t works_for[HTI_SLOT_CHUNK]; /* a node's handle, or 0 */
};

static inline _Atomic uint64_t *hti_lineage_of(ht_actor *a)
{
    uint32_t i = (a->index - 1) % HTI_SLOT_CHUNK;

    return &((struct hti_slot_chunk *)(a - i))->works_for[i];
}

/* Returns the node that the actor works for, or 0 if there is none or `a` is
 * NULL. */
static inline uint64_t hti_lineage_get(ht_actor *a)
{
    return a != NULL
               ? atomic_load_explicit(hti_lineage_of(a), memory_order_relaxed)
               : 0;
}

static inline void hti_lineage_set(ht_actor *a, uint64_t peer)
{
    atomic_store_explicit(hti_lineage_of(a), peer, memory_order_relaxed);
}

/* Makes `a`, which may be NULL, work for the same node as the actor `pid`. */
static inline void hti_lineage_inherit(ht_actor *a, uint64_t pid)
{
    if (a != NULL) {
        hti_lineage_set(a, hti_lineage_get(hti_actor_find(a->node, pid)));
    }
}

/* Returns the node that the running callback or ht_block() job works for, or 0
 * if there is none. */
static inline uint64_t hti_lineage_current(const ht_node *node)
{
    const struct hti_job_owner *job = hti_thread.job_for;
    ht_actor *a = hti_caller(node);

    if (a == NULL && job != NULL && job->node == node) {
        a = hti_actor_find(node, job->pid);
    }
    return hti_lineage_get(a);
}

#endif /* HTI_ACTOR_STATE_LINEAGE_H */
