/* SPDX-License-Identifier: Apache-2.0 */
/* message.h - builds messages, and prepares them for the receiver's handler.
 * The message struct is defined in mailbox/item.h.
 *
 * These functions may be called from any thread, unless noted otherwise. */
#ifndef HTI_ACTOR_SEND_MESSAGE_H
#define HTI_ACTOR_SEND_MESSAGE_H

#include "actor/mailbox/item.h"
#include "actor/state/releasing.h"

/* Returns whether an error from a handler merely rejects the message, rather
 * than ending the actor. */
static inline bool hti_is_refusal(ht_err err)
{
    return err == HT_ENOVARIANT || err == HT_EARGS;
}

/* Builds a message, either by copying the view's bytes or by taking a reference
 * to view->owner.  `call` is NULL for a cast.  Returns NULL if out of
 * memory. */
ht_msg *hti_msg_build(const struct hti_view *view,
                      ht_ref from,
                      const struct hti_msg_call *call);
/* Builds a template from which hti_msg_share() can create many identical casts.
 * The bytes are copied into the buffer ret_model->owner, which the caller must
 * release with hti_buf_unref().  Fails with HT_ENOMEM. */
ht_err
hti_msg_model(const struct hti_view *view, ht_ref from, ht_msg *ret_model);
/* Creates a message that shares the bytes of the template `model`.  Returns
 * NULL if out of memory. */
ht_msg *hti_msg_share(const ht_msg *model);
/* These implement hti_msg_run(): the first for an untraced call, and the second
 * for any traced message. */
ht_err hti_call_run(ht_actor *actor, const ht_msg *msg);
ht_err hti_traced_run(ht_actor *actor, const ht_msg *msg);
/* Prepares a message for its handler.  If it is a call, this *opens* it, that
 * is, records that the actor owes a reply.  Returns false if the call was
 * answered with an error instead, in which case the message must not be
 * handled.  Only the thread that is running the actor may call this. */
bool hti_msg_open(ht_actor *actor, const ht_msg *msg, ht_call *ret_call);
/* Finishes a message after its handler has returned `err`.  Returns `err` if
 * the error must end the actor, and HT_OK otherwise.  Only the thread that is
 * running the actor may call this. */
ht_err
hti_msg_handled(ht_actor *actor, const ht_msg *msg, ht_call call, ht_err err);
/* Copies a message so that its actor can handle it again later.  If it is a
 * call, the call stays open, and its id is stored in the copy's origin.tag.
 * Returns NULL if out of memory. */
ht_msg *hti_msg_copy_open(const ht_msg *msg, ht_call call);
/* Returns whether a copy made by hti_msg_copy_open() is a call whose caller has
 * stopped waiting.  Only the thread that is running the actor may call this. */
bool hti_msg_has_ended(ht_actor *actor, const ht_msg *copy);

/* Implements hti_msg_run() for a cast, without tracing. */
static inline ht_err hti_cast_run(ht_actor *a, const ht_msg *msg)
{
    ht_err err = HT_ENOVARIANT;

    if (HTI_MOSTLY(a->behavior->handle != NULL)) {
        a->served = msg;
        err = a->behavior->handle(a, msg, (ht_call){});
        a->served = NULL;
    }
    return HTI_MOSTLY(err == HT_OK) ? err
                                    : hti_msg_handled(a, msg, (ht_call){}, err);
}

/* Runs the actor's handler for a message.  If this returns an error, the caller
 * must end the actor.  Only the thread that is running the actor may call
 * this. */
static inline ht_err hti_msg_run(ht_actor *a, ht_msg *msg)
{
    if (HTI_SELDOM(msg->item.has_cause)) {
        hti_layer_resume_delayed(a, msg->item.cause);
    }
    if (HTI_SELDOM(msg->item.traced)) {
        return hti_traced_run(a, msg);
    }
    return HTI_MOSTLY(msg->call == NULL) ? hti_cast_run(a, msg)
                                         : hti_call_run(a, msg);
}

#endif /* HTI_ACTOR_SEND_MESSAGE_H */
