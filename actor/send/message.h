/* SPDX-License-Identifier: Apache-2.0 */
/* message.h - builds messages, and opens them for the handler of their
 * receiver.  mailbox/item.h has their struct.
 *
 * Thread: any.  A function that is marked (run) is only for the actor's
 * runner. */
#ifndef HTI_ACTOR_SEND_MESSAGE_H
#define HTI_ACTOR_SEND_MESSAGE_H

#include "actor/mailbox/item.h"

/* Whether an error of handle is about the message, and not fatal. */
static inline bool hti_is_refusal(ht_err err)
{
    return err == HT_ENOVARIANT || err == HT_EARGS;
}

/* Builds a message.  It copies the bytes, or takes a reference to view->owner.
 * call is NULL for a cast.  Returns NULL if memory is short. */
ht_msg *hti_msg_build(const struct hti_view *view,
                      ht_ref from,
                      const struct hti_msg_call *call);
/* Copies a cast's bytes into ret_model->owner, so that hti_msg_share() can make
 * many messages of them.  The caller must release that buffer with
 * hti_buf_unref().  Fails with HT_ENOMEM. */
ht_err
hti_msg_model(const struct hti_view *view, ht_ref from, ht_msg *ret_model);
/* Makes a message that shares the model's bytes.  Returns NULL if memory is
 * short. */
ht_msg *hti_msg_share(const ht_msg *model);
/* These are the cases of hti_msg_run() for an untraced call, and for any traced
 * message. */
ht_err hti_call_run(ht_actor *actor, const ht_msg *msg);
ht_err hti_traced_run(ht_actor *actor, const ht_msg *msg);
/* If the message is a call, opens it.  Returns false if the call was answered
 * with an error instead; the message must then not be handled.  (run) */
bool hti_msg_open(ht_actor *actor, const ht_msg *msg, ht_call *ret_call);
/* Finishes a message whose handler has returned err.  Returns err if it must
 * end the actor, and otherwise HT_OK.  (run) */
ht_err
hti_msg_handled(ht_actor *actor, const ht_msg *msg, ht_call call, ht_err err);
/* Copies a message that its actor will handle again later.  The call stays
 * open, and origin.tag of the copy holds call.  Returns NULL if memory is
 * short. */
ht_msg *hti_msg_copy_open(const ht_msg *msg, ht_call call);
/* Returns whether the copy is a call whose caller has stopped waiting.
 * (run) */
bool hti_msg_has_ended(ht_actor *actor, const ht_msg *copy);

/* hti_msg_run() of a cast, without tracing. */
static inline ht_err hti_cast_run(ht_actor *a, const ht_msg *msg)
{
    ht_err err = HT_ENOVARIANT;

    if (HTI_MOSTLY(a->behavior->handle != NULL)) {
        a->served = msg;
        err = a->behavior->handle(a, msg, (ht_call){0});
        a->served = NULL;
    }
    return HTI_MOSTLY(err == HT_OK)
               ? err
               : hti_msg_handled(a, msg, (ht_call){0}, err);
}

/* Runs the actor's handler for a message.  An error must end the actor.
 * (run) */
static inline ht_err hti_msg_run(ht_actor *a, ht_msg *msg)
{
    if (HTI_SELDOM(msg->item.traced)) {
        return hti_traced_run(a, msg);
    }
    return HTI_MOSTLY(msg->call == NULL) ? hti_cast_run(a, msg)
                                         : hti_call_run(a, msg);
}

#endif /* HTI_ACTOR_SEND_MESSAGE_H */
