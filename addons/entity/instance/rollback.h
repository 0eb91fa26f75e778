/* SPDX-License-Identifier: Apache-2.0 */
/* rollback.h - undoes the changes of a call, cast or post that fails.
 *
 * A rollback returns to the *savepoint*, which moves forward whenever changes
 * are sent to the manager or committed.
 *
 * A callback *belongs* to a call if it is the call's handler, or if a callback
 * that belongs to the call has started its timer, read, call or job, or has
 * passed it to ht_entity_kept().  ht_layer.cause then holds the call's tag.
 * While the open call has changed nothing, the savepoint also moves past the
 * changes of all other callbacks, which are then *spared*.  They are still not
 * stored before the call ends, because they may have been made on its behalf,
 * and a crash would then have them made twice.
 *
 * A call is *half done* while it has uncommitted changes and waits for work of
 * its own.  No other callback can then commit or store anything, since that
 * would include the call's changes.  A call without such work can be finished
 * only by other callbacks, so their commits count as its own.
 *
 * A call is *cut short* if it is cancelled or times out, if it is a post, or if
 * it fails after one of its posts or rows was refused.  It is then unfinished
 * or will be repeated, so its failure discards the spared changes too.
 *
 * Everything here runs in the entity's actor. */
#ifndef HTE_ENTITY_INSTANCE_ROLLBACK_H
#define HTE_ENTITY_INSTANCE_ROLLBACK_H

#include "addons/entity/instance/state.h"

/* Makes the present moment the one to which a rollback returns. */
void hte_savepoint_move(struct instance *instance);
/* Returns whether the open call is half done. */
bool hte_rollback_is_half_done(const ht_actor *self,
                               const struct instance *instance);
/* Implements ht_entity_commit(). */
void hte_rollback_commit(ht_actor *self, struct instance *instance);
/* Returns whether anything has changed since the savepoint. */
bool hte_rollback_has_changed(const struct instance *instance);
/* Notes whose changes the last callback has made.  Call this if they are held
 * back because a call is open. */
void hte_rollback_note_callback(struct instance *instance);
/* Undoes the changes of the call whose failure is in instance->others.  This
 * may end the actor. */
void hte_rollback_undo_failure(ht_actor *self, struct instance *instance);
/* Sends the changes that must stay although the actor is ending. */
void hte_rollback_send_committed(ht_actor *self, struct instance *instance);

#endif /* HTE_ENTITY_INSTANCE_ROLLBACK_H */
