/* SPDX-License-Identifier: Apache-2.0 */
/* thread.h - thread-local state: the scheduler, actor and trace that the
 * current thread is running.
 *
 * A callback may return on a different thread from the one it started on, so do
 * not keep a pointer into this state across a callback or a wait. */
#ifndef HTI_ACTOR_STATE_THREAD_H
#define HTI_ACTOR_STATE_THREAD_H

#include "actor/state/state.h"

/* The actor that started an ht_block() job. */
struct hti_job_owner {
    ht_node *node;
    uint64_t pid;
    bool is_followup; /* the job is a follow-up; see call/followup.h */
};

/* Timing state for the round that a thread is running.  The *stride* is the
 * number of items between clock readings; see sched/slice.h. */
struct hti_round {
    unsigned untimed; /* items left in the current stride */
    unsigned stride;
    /* We have deferred waking another scheduler to help with this round. */
    bool owes_help;
    unsigned items;            /* items handled while owes_help was set */
    uint64_t began_ns, end_ns; /* start and planned end of the round */
    uint64_t timed_ns;         /* when the stride began */
    /* The actor that slice_began_ns refers to, or NULL. */
    const ht_actor *actor;
    uint64_t slice_began_ns;
    uint64_t slice_ns; /* length of the slice as of timed_ns */
    uint64_t load;     /* the actor's mailbox load when its slice began */
    /* The actor that most recently sent to a half-full mailbox. */
    const ht_actor *filler;
    bool passes; /* the running actor is quick and has overtaken a busy one */
    /* Slices that handled no item; see hti_run_actors(). */
    unsigned empty_slices;
};

/* The runtime's per-thread state. */
struct hti_thread {
    ht_node *node; /* the node whose scheduler this thread runs, or NULL */
    /* The node whose scheduler was handed off to another thread during the
     * current round, or NULL.  If this is set, `node` is NULL. */
    ht_node *lost;
    struct hti_sched *sched; /* the scheduler, in `node` or `lost` */
    bool round_ends;         /* end the round after this callback */
    /* End the running actor's slice, because it has used up its time or has
     * overtaken others in the run queue. */
    bool slice_ends;
    bool in_round;
    /* Items that other actors may still handle after round_ends is set. */
    uint8_t last_items;
    bool apart; /* we lost the scheduler, and its settled actors are parked */
    /* Waking another scheduler to help with the next round's actors has been
     * deferred. */
    bool help_withheld;
    ht_actor *actor; /* the actor whose callback is running, or NULL */
    /* While the actor that serves a kind is running a child's init, this is
     * that actor; otherwise it is NULL.  A crash is then blamed on the spawn
     * request being handled. */
    const ht_actor *spawning;
    struct hti_round round;
    /* This thread's handoff state (sched/handoff.h).  Set during a round if the
     * scheduler can be handed off. */
    struct hti_sched_thread *sched_thread;
    /* sched/affinity.c uses the next four fields to evaluate the running
     * actor's slice. */
    /* The last receiver that had a long mailbox, or NULL if the last messages
     * went to a link, which the scheduler `link_sched` serves. */
    ht_actor *receiver;
    unsigned link_sched;
    unsigned sends;    /* consecutive messages sent to that receiver or link */
    uint64_t began_ns; /* when the slice began, if it is timed */
    ht_trace trace;    /* the current trace: see trace/trace.h */
    /* Owner of the job running on this thread, or NULL. */
    struct hti_job_owner *job_for;
    uint32_t sender;     /* set by ht_send_as() outside a callback, or 0 */
    uint8_t restriction; /* set by ht_send_restricted() */
    uint8_t added;       /* bits added to it by hti_restriction_add() */
    /* Metadata set by ht_send_for_user(); owned by this struct. */
    ht_bytes user;
};
extern thread_local struct hti_thread hti_thread;

/* Returns the actor whose callback this thread is running, or NULL if there is
 * none or it belongs to a different node. */
static inline ht_actor *hti_caller(const ht_node *node)
{
    ht_actor *a = hti_thread.actor;

    return HTI_MOSTLY(a != NULL && a->node == node) ? a : NULL;
}

/* Returns whether this thread is running a callback of `self`.  Public
 * functions that take `self` may be called only when this is true. */
static inline bool hti_is_current(const ht_actor *self)
{
    return self != NULL && self == hti_thread.actor;
}

/* Set while the sender on this thread is prepared to wait and retry.  A message
 * that a mailbox refuses is then not counted as dropped. */
extern thread_local bool hti_sender_waits;

#endif /* HTI_ACTOR_STATE_THREAD_H */
