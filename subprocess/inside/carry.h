/* SPDX-License-Identifier: Apache-2.0 */
/* carry.h - lets a binding finish the save or the restore of a carried actor
 * (hardtack/carry.h) after the callback has returned, because its code runs on
 * another thread.  The time limits stay as they are.
 *
 * Thread: a callback of self, unless a comment says otherwise. */
#ifndef HTI_SUBPROCESS_INSIDE_CARRY_H
#define HTI_SUBPROCESS_INSIDE_CARRY_H

#include <hardtack/carry.h>

/* Lets the new process spawn the actors of spec's ht_carry.kind, as
 * ht_kind_add() does, but without offering a kind to the node.  The spec is
 * copied.  Any thread may call it, and outside of a subprocess it has no
 * effect.  Fails with HT_ENOMEM. */
HT_MUSTUSE ht_err hti_carry_kind_add(ht_node *node, const ht_actor_spec *spec);

/* Call it in save or restore, which must then return HT_OK.  Until the result
 * is given, self handles only letters and replies. */
void hti_carry_later(ht_actor *self);
/* These give the result.  out is borrowed.  why explains an error, and may be
 * NULL.  After a failed restore, terminate runs. */
void hti_carry_saved(ht_actor *self,
                     ht_err err,
                     const ht_args *out,
                     const char *why);
void hti_carry_restored(ht_actor *self, ht_err err, const char *why);
/* Call it instead of hti_carry_restored() after a failure.  If it returns true,
 * this is a rollback, and the actor is one of the start.  The failure has then
 * been reported, and the actor must begin as after its init. */
bool hti_carry_start_anew(ht_actor *self, const char *why);

#endif /* HTI_SUBPROCESS_INSIDE_CARRY_H */
