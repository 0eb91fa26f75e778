/* SPDX-License-Identifier: Apache-2.0 */
/* hardtack/inspect.h - lets operators and programs look inside running actors.
 *
 * A *label* helps to tell unnamed actors apart, and the ht_behavior.show
 * callback describes an actor's state.  The `hardtack actors` and `hardtack
 * inspect` commands display this information.
 *
 *   static void show(ht_actor *self, FILE *out)
 *   {
 *       const struct session *s = ht_state(self);
 *       fprintf(out, "user=%s status=%s\n", s->user, s->status);
 *   }
 *
 *   ht_set_label(self, "session alice");
 *
 * While init is suspended in a wait, show is called only if init has already
 * called ht_set_state().  An init that serves as the actor's main loop should
 * therefore set the state first.
 *
 * The rules at the top of actor.h apply. */
#ifndef HARDTACK_INSPECT_H
#define HARDTACK_INSPECT_H

#include <hardtack/call.h>

#ifdef __cplusplus
extern "C" {
#endif

/** The maximum length of a label in bytes.  Longer labels are truncated. */
#define HT_LABEL_MAX 127
/** The maximum size in bytes of the output from ht_behavior.show.  Longer
 * output is truncated. */
#define HT_SHOW_MAX 65536

/**
 * Gives self a label, which appears in actor listings, in the log and in crash
 * reports.  A label is not an address, and need not be unique.  Anyone who may
 * list the node's actors can read it, so do not put secrets in it.
 *
 * The text is copied, and replaces any previous label.  Pass NULL or "" to
 * remove the label.  It is truncated to HT_LABEL_MAX bytes, and unprintable
 * characters are replaced with '?'.
 */
HT_API ht_err ht_set_label(ht_actor *self, const char *label);

/**
 * Requests a description of an actor like the one `hardtack inspect` prints,
 * covering its state, mailbox, links, monitors, groups and timers.  on_reply
 * gets the text in reply->data, which holds reply->len bytes followed by a NUL.
 * The text is meant for humans, and its format may change.
 *
 * Set either actor->ref, or actor->name and optionally actor->node.  The only
 * other field used is timeout_ms.  An entity can be inspected only through its
 * actor's ref.
 *
 * The request bypasses any messages queued in the actor's mailbox.  If the
 * actor is in a callback that neither returns nor waits within 1.5 seconds (or
 * half the timeout, if that is shorter), the description contains only what can
 * be read from outside the actor.
 *
 * Returns the same errors as ht_call_async().  on_reply may also get one of
 * these errors, along with a reason:
 *
 *   HT_ENOPROC       There is no such actor.
 *   HT_EDENIED       It is a system actor, or this node is not allowed to
 *                    administer the actor's node.
 *   HT_EUNSUPPORTED  The actor's node is hidden (ht_config.hidden), or is not a
 *                    Hardtack node.
 */
HT_API HT_MUSTUSE ht_err ht_inspect_async(ht_actor *self,
                                          const ht_dest *actor,
                                          ht_reply_fn on_reply,
                                          void *arg,
                                          ht_call_id *ret_call);
/** Like ht_inspect_async(), but blocks until the description arrives, as
 * ht_call_wait() does.  Free *ret_reply with ht_reply_fini(). */
HT_API HT_MUSTUSE ht_err ht_inspect_wait(ht_node *node,
                                         const ht_dest *actor,
                                         ht_reply *ret_reply);

#ifdef __cplusplus
}
#endif

#endif /* HARDTACK_INSPECT_H */
