/* SPDX-License-Identifier: Apache-2.0 */
/* probation.h - takes an automatically created store out of service if it turns
 * out that an earlier store of the same name existed.  A node that knows of the
 * old store may leave long pauses between its connection attempts, so we cannot
 * wait for it before creating the new store (plan.h).
 *
 * Instead, the new store is on *probation* for its first two minutes.  A
 * trusted peer that knows of another store during that time becomes a
 * *witness*.  As long as any member is connected to a witness that still knows
 * of the other store, no member serves requests, unless an operator has run
 * `raft create`.
 *
 * Two new stores can stop each other, even if their members are not connected.
 * To break the tie, a member that has been stopped by a witness sends
 * HTI_KV_WITHDRAWN to its peers, which forward it to the members that they can
 * reach.  While these messages keep arriving, a store with a lower id ignores
 * the witnesses for the withdrawn store, and resumes serving.
 *
 * Members keep this state only in memory, and learn it from each other's
 * reports.  This module does no I/O and reads no clock.
 *
 * Thread: the member's actor. */
#ifndef HTI_KV_FORMATION_PROBATION_H
#define HTI_KV_FORMATION_PROBATION_H

#include "addons/store/kv/formation/plan.h"

#define HTI_KV_WITNESSES_MAX 256
#define HTI_KV_WITHDRAWN_MAX 256

/* The probation state of one member.  Zero-initialize it. */
struct hts_kv_probation {
    uint64_t group;   /* our Raft group; 0 while the directory is empty */
    uint64_t ends_ms; /* end of the probation; 0 if we know of none */
    bool waived;      /* an operator has chosen to keep this store */
    /* The peers found so far that know of another store with our name
     * (*witnesses*).  Each entry is a hash of the peer's name and that store's
     * id. */
    uint64_t witnesses[HTI_KV_WITNESSES_MAX];
    size_t count;
    /* `near` names a witness that is connected to this node, and `any` names
     * one that is connected to any member.  Each is "" if there is no such
     * witness. */
    char near[HT_RAFT_NAME_MAX], any[HT_RAFT_NAME_MAX];
    /* Other stores with our name that have announced that they have stopped
     * serving, which may allow ours to resume.  This is a hash table indexed by
     * store id.  A collision overwrites the older entry, which at worst keeps
     * our own store out of service for longer. */
    struct {
        uint64_t store, until_ms;
    } withdrawn[HTI_KV_WITHDRAWN_MAX];
};

/* Fills in the probation fields of a report.  The report then holds pointers
 * into `probation`. */
void hts_kv_probation_describe(struct hts_kv_probation *probation,
                               uint64_t now_ms,
                               Report *report);
/* Returns whether we are still looking out for peers that know of another store
 * with our name, in which case the next round must survey all connected
 * nodes. */
bool hts_kv_probation_is_open(const struct hts_kv_probation *probation,
                              uint64_t now_ms);
/* Records that the store with id `store` has stopped serving, because one of
 * its peers knows of another store with the same name. */
void hts_kv_probation_hear_withdrawn(struct hts_kv_probation *probation,
                                     uint64_t store,
                                     uint64_t now_ms);
/* Updates the probation state from a round's view and plan.  If a connected
 * peer knows of another store with our name, this may change the plan's status
 * to HTI_KV_RIVALLED. */
void hts_kv_probation_update(struct hts_kv_probation *probation,
                             const struct hts_kv_view *view,
                             uint64_t now_ms,
                             struct hts_kv_plan *plan);

#endif /* HTI_KV_FORMATION_PROBATION_H */
