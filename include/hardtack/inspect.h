/* SPDX-License-Identifier: Apache-2.0 */
/* hardtack/inspect.h - lets operators and programs look inside running actors.
 *
 * A *label* tells an actor from others that have no name, and the callback
 * ht_behavior.show describes its state.  The commands `hardtack actors` and
 * `hardtack inspect` print them.
 *
 *   static void show(ht_actor *self, FILE *out)
 *   {
 *       const struct session *s = ht_state(self);
 *       fprintf(out, "user=%s status=%s\n", s->user, s->status);
 *   }
 *
 *   ht_set_label(self, "session alice");
 *
 * While init waits, show is called only if init has called ht_set_state().  So
 * an init that is the actor's main loop must do that first.
 *
 * The rules at the top of actor.h apply. */
#ifndef HARDTACK_INSPECT_H
#define HARDTACK_INSPECT_H

#include <hardtack/call.h>

#ifdef __cplusplus
extern "C" {
#endif

/** The most bytes of a label that are kept. */
#define HT_LABEL_MAX 127
/** The most bytes of the output of ht_behavior.show that are kept. */
#define HT_SHOW_MAX 65536

/**
 * Gives self a label, which appears in lists of actors, in the log and in crash
 * reports.  A label is no address, and need not be unique.  Everybody who may
 * list the node's actors can read it, so it should hold no secret.
 *
 * The text is copied, and replaces the earlier label.  NULL or "" removes the
 * label.  A longer text than HT_LABEL_MAX is cut, and characters that are not
 * printable become '?'.
 */
HT_API ht_err ht_set_label(ht_actor *self, const char *label);

/**
 * Describes an actor as `hardtack inspect` does: its state, its mailbox, its
 * links, monitors, groups and timers.  on_reply gets the description as text in
 * reply->data, with a NUL after its reply->len bytes.  The text is for people,
 * and its layout may change.
 *
 * Set actor->ref, or actor->name with or without actor->node.  Of the other
 * fields, only timeout_ms is used.  An entity is found only by the ref of its
 * actor.  The request overtakes the actor's mailbox. If a callback of the actor
 * neither returns nor waits within 1.5 seconds, or within half of a shorter
 * timeout, the text has only what can be read from outside.
 *
 * The function fails as ht_call_async() does, and on_reply may also get one of
 * these errors, with a reason:
 *
 *   HT_ENOPROC       There is no such actor.
 *   HT_EDENIED       It is a system actor, or this node may not administer the
 *                    actor's node.
 *   HT_EUNSUPPORTED  The actor's node is hidden (ht_config.hidden), is no
 *                    Hardtack node, or runs a release before 0.4.0.
 */
HT_API HT_MUSTUSE ht_err ht_inspect_async(ht_actor *self,
                                          const ht_dest *actor,
                                          ht_reply_fn on_reply,
                                          void *arg,
                                          ht_call_id *ret_call);
/** Works like ht_inspect_async(), but blocks until the description arrives, as
 * ht_call_wait() does.  Free *ret_reply with ht_reply_fini(). */
HT_API HT_MUSTUSE ht_err ht_inspect_wait(ht_node *node,
                                         const ht_dest *actor,
                                         ht_reply *ret_reply);

#ifdef __cplusplus
}
#endif

#endif /* HARDTACK_INSPECT_H */
