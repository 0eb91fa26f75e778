/* SPDX-License-Identifier: Apache-2.0 */
/* sched.h - is the schedulers' interface within the actor runtime.  It tells
 * what the current thread is running, and puts an actor that has work into a
 * run queue.
 *
 * The functions with which a real or simulated node drives the schedulers are
 * in actor/runtime.h. */
#ifndef HTI_ACTOR_SCHED_SCHED_H
#define HTI_ACTOR_SCHED_SCHED_H

#include "actor/state/slot.h"
#include "actor/state/state.h"

/* ---- this thread -------------------------------------------------------- */

/* The actor that has started a job of ht_block(). */
struct hti_job_owner {
    ht_node *node;
    uint64_t pid;
};

/* The timing of the round that a thread runs: see slice.h. */
struct hti_round {
    unsigned untimed; /* how many items are left of the stride */
    unsigned stride;
    bool owes_help; /* Help was withheld from the actors of this round. */
    unsigned items; /* how many were handled while it owed that help */
    uint64_t began_ns, end_ns; /* of the round */
    uint64_t timed_ns;         /* when the stride began */
    const ht_actor *actor;     /* whose turn began at turn_ns, or NULL */
    uint64_t turn_ns;
    unsigned empty_turns; /* see hti_run_actors() */
};

/* The runtime's state in one thread. */
struct hti_thread {
    ht_node *node; /* the node whose scheduler this thread runs, or NULL */
    /* The node whose scheduler was handed off to another thread during the
     * current turn, or NULL.  If it is set, node is NULL. */
    ht_node *lost;
    struct hti_sched *sched; /* the scheduler of node or of lost */
    bool in_turn;
    bool end_turn; /* End the turn after this callback: hti_sched_end_turn(). */
    uint8_t last_items; /* how many items other actors may handle after that */
    bool apart; /* The scheduler is lost, and settled actors are parked. */
    /* No other scheduler was woken for the actors of the next round. */
    bool help_withheld;
    ht_actor *actor; /* the actor whose callback runs, or NULL */
    /* The actor of a kind while it runs a child's init, or NULL.  A crash is
     * then the fault of the spawn that it handles. */
    const ht_actor *spawning;
    struct hti_round round;
    /* Set during a turn if the scheduler can be handed off (handoff.h). */
    struct hti_sched_thread *sched_thread;
    /* affinity.c judges the running actor's turn by the next three fields. */
    ht_actor *receiver; /* the last receiver that had a long mailbox */
    unsigned sends;     /* how many messages it was sent in a row */
    uint64_t began_ns;  /* when the turn began, if it is timed */
    ht_trace trace;     /* the current trace: see trace/trace.h */
    const struct hti_job_owner *job_for; /* NULL unless a job runs here */
    uint32_t sender; /* of ht_send_as() outside a callback, or 0 */
    ht_bytes user;   /* the metadata of ht_send_for_user(), which it owns */
};
extern _Thread_local struct hti_thread hti_thread;

/* Returns the scheduler of node that this thread runs, or NULL. */
struct hti_sched *hti_here(const ht_node *node);

/* Returns the actor of node whose callback this thread runs, or NULL. */
static inline ht_actor *hti_caller(const ht_node *node)
{
    ht_actor *a = hti_thread.actor;

    return HTI_MOSTLY(a != NULL && a->node == node) ? a : NULL;
}

/* Returns whether this thread runs a callback of self.  Public functions that
 * take self may be called only then. */
static inline bool hti_is_current(const ht_actor *self)
{
    return self != NULL && self == hti_thread.actor;
}

/* These return the sender id of a local actor, and the id that the actors of a
 * subprocess share if its records name no sender. */
uint32_t hti_sender_of_actor(const ht_node *node, uint64_t pid);
uint32_t hti_sender_of_process(unsigned process);

/* ---- schedulers --------------------------------------------------------- */

/* Creates the node's schedulers.  Fails with HT_ENOMEM. */
ht_err hti_scheds_new(ht_node *node);
void hti_scheds_free(ht_node *node);
/* Releases the timers and call records that other threads have pushed to
 * sched->back.  Only the scheduler's thread may call it. */
void hti_sched_take_back(struct hti_sched *sched);
/* Runs a turn of a node that is single-threaded, or that ends and has no
 * running thread.  This thread may be inside of a turn of another node. */
struct hti_round_result hti_sched_turn_alone(struct hti_sched *s,
                                             unsigned budget);

/* ---- waking an actor (any thread) --------------------------------------- */

/* Sets the scheduler on which other threads queue the actor. */
static inline void hti_set_home(ht_actor *actor, unsigned sched)
{
    atomic_store_explicit(&actor->home, (uint8_t)sched, memory_order_relaxed);
}

/* Puts a slot that is QUEUED and has no runner into a run queue. */
void hti_schedule(ht_actor *actor);
/* Makes the scheduler on which the actor runs its home, if it may move.  (run)
 */
void hti_actor_move_in(ht_actor *actor);
/* Gives up a slot that has more to do, and queues it again.  (run) */
void hti_schedule_again(ht_actor *actor);

/* Works like hti_actor_alert(), but always writes the state.  That write also
 * publishes an earlier release store, which then needs no fence. */
static inline bool hti_actor_alert_now(ht_actor *a)
{
    if (atomic_exchange(&a->run_state, HTI_RUN_QUEUED) != HTI_RUN_IDLE) {
        return false;
    }
    hti_slot_activate(a);
    return true;
}

/* Tells the slot's runner that an item was pushed.  Returns true if the slot
 * was idle; the caller must then schedule it. */
static inline bool hti_actor_alert(ht_actor *a)
{
    /* If the slot is QUEUED, its runner will first set RUNNING and then check
     * the mailbox, so each further message costs only a load.  All these
     * operations are sequentially consistent: our push precedes this load, the
     * load precedes the runner's RUNNING, and that precedes its check. */
    return atomic_load(&a->run_state) != HTI_RUN_QUEUED &&
           hti_actor_alert_now(a);
}

/* Makes sure that the actor gets another turn. */
static inline void hti_actor_wake(ht_actor *a)
{
    if (hti_actor_alert(a)) {
        hti_schedule(a);
    }
}

#endif /* HTI_ACTOR_SCHED_SCHED_H */
