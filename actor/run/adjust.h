/* SPDX-License-Identifier: Apache-2.0 */
/* adjust.h - functions through which higher modules and layers modify an actor.
 *
 * Code above this module may read the fields of ht_actor, but must not write
 * them.  It calls these functions instead, which know nothing about the
 * caller's own state.
 *
 * Unless noted otherwise, only the actor's runner may call these functions. */
#ifndef HTI_ACTOR_RUN_ADJUST_H
#define HTI_ACTOR_RUN_ADJUST_H

#include "actor/state/state.h"
#include "base/os/locked.h"

/* ---- actors that act for others ----------------------------------------- */

/* Sets the state of a proxy actor, which has no inbox, and gives it the sender
 * id of the caller that it works for.  Sharing that id keeps the proxy's
 * messages in order with the caller's. */
static inline void
hti_actor_become_proxy(ht_actor *self, void *state, uint32_t sender)
{
    self->state = state;
    self->sender = sender;
}

/* Turns the actor into a worker pool, whose handler takes ownership of each
 * message.  See HTI_ROLE_POOL. */
static inline void hti_actor_become_pool(ht_actor *self)
{
    self->role = HTI_ROLE_POOL;
    self->drain_marks |= HTI_DRAIN_POOL;
}

/* Sets the service of a worker pool or process proxy, so that it reports the
 * methods of the actors that it represents.  Any thread may call this, provided
 * that the actor cannot end during the call. */
static inline void
hti_actor_offer_service(ht_actor *actor, const struct ProtobufCService *service)
{
    actor->service = service;
}

/* Charges messages that `self` has taken over from another actor against its
 * own mailbox limits.  They count until hti_mailbox_discharge() is called with
 * their load. */
static inline void hti_actor_inherit_load(ht_actor *self, uint64_t load)
{
    self->load += load;
}

/* Sets whether the letter (internal message) that is now running does work on
 * behalf of an ordinary message.  If so, the calls that it starts count as
 * follow-ups (actor/call/followup.h). */
static inline void hti_actor_follow_up(ht_actor *self, bool does)
{
    self->follows_up = does;
}

/* Makes the actor refuse new messages, as it would during a drain, provided
 * that the slot still has this pid.  Unlike hti_actor_control(), this does not
 * wake the actor.  May be called from any thread. */
void hti_actor_refuse_messages(ht_actor *actor, uint64_t pid);

/* ---- supervision across nodes and processes ----------------------------- */

/* Marks `self` so that hti_rt_stop_early() stops the supervision tree that it
 * belongs to. */
static inline void hti_actor_mark_early_stop(ht_actor *self)
{
    self->traits |= HTI_TRAIT_EARLY;
}

/* Records that an actor on another node or in another process has linked to
 * this one.  May be called from any thread that holds node->lock. */
static inline void hti_actor_note_far_link(ht_actor *actor)
{
    HTI_ASSERT_LOCKED(&actor->node->lock);
    actor->was_linked = true;
}

/* Attaches spawn info (state/spawn_info.h) to an actor that has none, so that
 * the actor is treated as having been spawned from a kind.  Takes ownership of
 * `spawn_info`. */
void hti_actor_adopt_spawn_info(ht_actor *self,
                                struct hti_kind_spawn_info *spawn_info);

/* ---- upgrades of a subprocess ------------------------------------------- */

/* Replaces the actor's behavior for all future callbacks.  An upgrade uses this
 * to keep the program's code from running before the actor's state has arrived
 * from the old process, or after it has been sent to the new one. */
static inline void hti_actor_replace_behavior(ht_actor *self,
                                              const ht_behavior *behavior)
{
    self->behavior = behavior;
}

/* Rolls back the failed start of an actor that has an inbox, so that init can
 * then run with `arg`.  The actor's timers, descriptor watches and outgoing
 * calls are cancelled, because their callbacks would receive arguments that
 * have been freed. */
void hti_actor_undo_start(ht_actor *self, void *arg);
/* Runs the terminate callback and ends the actor's timers, descriptor watches
 * and calls, but leaves the actor alive.  The behavior must therefore be
 * prepared for terminate to be called again. */
void hti_actor_terminate_early(ht_actor *self, const ht_exit *why);

/* ---- what a subprocess's parent knows about an actor --------------------- */

/* The values of ht_actor.exposure, which tracks whether the parent process
 * knows about an actor in a subprocess.  The hooks in state/coprocess.h hold
 * their own lock when they call the next two functions. */
enum hti_exposure {
    HTI_EXPOSURE_HIDDEN,
    HTI_EXPOSURE_KNOWN,
    /* The slot stays reserved until the parent releases it. */
    HTI_EXPOSURE_ENDED,
};

/* Records that the parent process has been told about the actor.  May be called
 * from any thread. */
static inline void hti_actor_note_exposed(ht_actor *actor)
{
    actor->exposure = HTI_EXPOSURE_KNOWN;
}

/* Keeps the slot of an ended actor from being reused, because the actor's
 * process proxy in the parent still has its pid. */
static inline void hti_actor_keep_slot(ht_actor *actor)
{
    actor->self_pid = 0;
    actor->exposure = HTI_EXPOSURE_ENDED;
}

/* Frees the slot if hti_actor_keep_slot() has reserved it.  May be called from
 * any thread. */
void hti_actor_release_slot(ht_actor *actor);

#endif /* HTI_ACTOR_RUN_ADJUST_H */
