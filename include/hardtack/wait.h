/* SPDX-License-Identifier: Apache-2.0 */
/* hardtack/wait.h - lets sequential code send and receive as an Erlang process
 * does: a cast that waits for room, and a receive that also takes events.
 *
 *   err = ht_cast_wait(node, &(ht_dest){.name = "collector"}, "Done", data, n);
 *
 *   for (ht_received got; ht_receive_any(self, 5000, &got) == HT_OK;) {
 *       if (got.event != NULL && got.event->kind == HT_EVENT_EXIT)
 *           restart(got.event->u.exit.from);
 *       else if (got.msg != NULL)
 *           take(got.msg);
 *   }
 *
 * The rules at the top of actor.h apply, and those of its section "actors that
 * wait". */
#ifndef HARDTACK_WAIT_H
#define HARDTACK_WAIT_H

#include <hardtack/call.h>

#ifdef __cplusplus
extern "C" {
#endif

/**
 * Works like ht_cast_to(), but waits for room instead of returning HT_EBUSY.
 * The message keeps its place among the caller's other messages.  Waiting
 * senders do not starve: when the mailbox is half empty, it takes one message
 * from each of them, even above its limit.  The wait does not count as a
 * dropped message.  An actor that has waited for a remote actor is paced
 * afterwards, as after ht_notify_writable().
 *
 * to->timeout_ms limits the wait; 0 means 5000, and no deadline is inherited.
 * With to->tries, the cast is tried again if no actor or connection is known,
 * or if it has waited for to->try_ms.  With to->all, each target gets one try,
 * and the targets that have room get the message before the first wait.
 *
 * Returns HT_ETIMEDOUT if there was no room in time; the target then does not
 * get the message, and the log names it.  Returns HT_EBUSY only if an actor
 * sends to its own full mailbox.  The function fails with HT_EINVAL where
 * ht_may_wait() is false, even if there is room.  ht_stop() lets the wait
 * finish.
 *
 * A callback that has got no stack cannot wait.  A full mailbox takes its cast
 * above the limits, as far as it takes forwarded casts.  Beyond that, and for
 * an entity, the result is HT_EOVERLOAD, and the message was not sent.
 *
 * Nodes of release 0.1.0, ractor nodes and Erlang nodes do not report full
 * mailboxes, so towards them the function waits only for the send queue.
 */
HT_API HT_MUSTUSE ht_err ht_cast_wait(ht_node *node,
                                      const ht_dest *to,
                                      const char *variant,
                                      const void *args,
                                      size_t args_len);

/** What ht_receive_any() has taken.  At most one of msg and event is set, and
 * it is valid until the actor's next receive or the end of the callback. */
typedef struct ht_received {
    const ht_msg *msg;
    /* The call to answer if msg is set.  Its id is 0 for a cast. */
    ht_call call;
    const ht_event *event;
    uint64_t reserved[2]; /* set to zero */
} ht_received;

/**
 * Works like ht_receive(), but takes whatever is next in the mailbox, in the
 * order of arrival.  An event, such as an exit, a down or a timer, is returned
 * instead of being passed to on_event.
 *
 * Some things come with a callback of their own: the answer to an asynchronous
 * call, a ready descriptor, and the functions of ht_block() and ht_run_in().
 * That callback runs inside this function, which then returns HT_OK with
 * neither a message nor an event, so that the caller can look at what the
 * callback has changed.
 *
 * As in ht_receive(), a timeout_ms of 0 means not to wait.  The errors are
 * those of ht_receive().
 */
HT_API HT_MUSTUSE ht_err ht_receive_any(ht_actor *self,
                                        uint32_t timeout_ms,
                                        ht_received *ret_got);

/**
 * Runs body(self, arg) as a new actor that may wait, and blocks until that
 * actor has ended.  A thread has no mailbox, so this is how it receives,
 * monitors and links.  `arg` may point to the caller's local variables.  The
 * body may run on any thread.
 *
 * Returns what the body has returned, or an error of ht_spawn().  If the body
 * returns an error, its actor ends abnormally, and so do the actors that are
 * linked to it.  The caller may also be an actor that waits.  If its wait is
 * cancelled, the new actor is killed.
 */
HT_API HT_MUSTUSE ht_err ht_act_wait(ht_node *node,
                                     ht_err (*body)(ht_actor *self, void *arg),
                                     void *arg);

#ifdef __cplusplus
}
#endif

#endif /* HARDTACK_WAIT_H */
