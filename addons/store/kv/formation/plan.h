/* SPDX-License-Identifier: Apache-2.0 */
/* plan.h - decides what a node that has the `members` setting should do next,
 * so that its store forms and heals itself.  The decision depends only on a
 * *view*, which is the set of reports that the nodes gave in one round of the
 * survey (survey.h).  This module does no I/O, reads no clock and keeps no
 * state.  The store's README lists the invariants that it maintains.
 *
 * Terms used in this directory:
 *
 * - A node is *listed* if the `members` setting names it.
 * - A *seat* is a member's entry in the Raft configuration.
 * - A Raft group is *finished* once it has applied its first command, Found.
 *   Only then does it accept writes. */
#ifndef HTI_KV_FORMATION_PLAN_H
#define HTI_KV_FORMATION_PLAN_H

#include <hardtack/raft.h>

#include "addons/store/kv/ask.pb-c.h"

typedef Hardtack__Kvlog__Report Report;
typedef Hardtack__Kvlog__Seat Seat;

/* What this node learned in one round of the survey. */
struct hts_kv_view {
    const Report *self;
    /* Our own report, followed by those of the trusted nodes that replied. */
    const Report *const *reports;
    size_t count;
    /* A connected, trusted node that did not reply, or "" if there is none. */
    const char *silent;
    /* is_witness_silent is set if we got no reply from the peer that, according
     * to our own report, knows of another store with this name (probation.h).
     * is_member_silent is set if we got no reply from some member of our
     * group. */
    bool is_witness_silent, is_member_silent;
    /* A node in `members` that is connected but not trusted, or "". */
    const char *distrusted;
    /* The number of this round, which the leader uses to consider the listed
     * nodes in round-robin order. */
    size_t round;
    /* True if the previous round had the same hts_kv_view_digest().  That means
     * there was a moment between the two rounds at which all the reports were
     * true at once. */
    bool steady;
    /* An operator has run `raft create` to ask for a new store, even if some
     * node knows of an old one. */
    bool forced;
};

/* The action that a plan calls for. */
enum hts_kv_step {
    HTI_KV_STAY,
    HTI_KV_CREATE,  /* create a group with this node as its only member */
    HTI_KV_DISCARD, /* empty the directory; its group can never accept writes */
    HTI_KV_SET_ASIDE, /* start afresh, keeping the files of member plan.id */
    HTI_KV_ADD,       /* add plan.node as a voter, or promote it to one */
    HTI_KV_REMOVE,    /* remove the member on plan.node, which has lost data */
    HTI_KV_FINISH,    /* let a new or restored group accept writes */
};

/* The member's status, in order of increasing severity. */
enum hts_kv_standing {
    HTI_KV_READY,
    HTI_KV_WARNED,  /* ready, but the operator should read plan.text */
    HTI_KV_WAITING, /* not ready */
    /* Must not serve, because a peer knows of another store with this name
     * (probation.h). */
    HTI_KV_RIVALLED,
    HTI_KV_REFUSED, /* not ready, and must not serve for now */
    /* Must never serve again, because a restored copy of the store is accepting
     * writes. */
    HTI_KV_SUPERSEDED,
};

/* The outcome of a round: the action to take, and the status to report. */
struct hts_kv_plan {
    enum hts_kv_step step;
    const char *node; /* node to add or remove; points into the view */
    uint64_t id;
    bool hears; /* a peer outside `members` may know of a store */
    enum hts_kv_standing standing;
    char text[512]; /* explanation, unless `standing` is HTI_KV_READY */
};

void hts_kv_plan(const struct hts_kv_view *view, struct hts_kv_plan *ret_plan);
/* Returns a hash of everything in the view that the steps HTI_KV_CREATE and
 * HTI_KV_DISCARD depend on.  Once a store accepts writes, those writes do not
 * change the hash. */
uint64_t hts_kv_view_digest(const struct hts_kv_view *view);

#endif /* HTI_KV_FORMATION_PLAN_H */
