/* SPDX-License-Identifier: Apache-2.0 */
/* cancel.h - lets a called actor learn that its caller has stopped waiting.  If
 * the actor answers with a stream of messages, it also learns how many more the
 * caller accepts (the demand).
 *
 * An actor can ask at any time whether its caller still waits, and that needs
 * no extra state.  A call gets a cancellation record only in these cases:
 *
 * - The actor watches the call with ht_call_watch().
 * - The actor answers the call with a stream.
 * - The call might help to fill the actor's table of unanswered calls.  With a
 *   record, a cancel closes the call and frees its entry.
 *
 * The records are in one table of the node.  When a caller cancels or sends
 * demand, the record is found there by the tag, the id that the caller gave the
 * call.  That works even after the call was forwarded to another actor.
 *
 * Thread: any, but a function marked (run) is only for the thread that is
 * running the called actor.  No other lock is taken while the table's lock is
 * held. */
#ifndef HTI_ACTOR_CALL_CANCEL_H
#define HTI_ACTOR_CALL_CANCEL_H

#include "actor/call/call.h"

#define HTI_WINDOW_MAX   65536u
#define HTI_DEMAND_BYTES 4096

/* How much of a stream's window a message takes.  Part of the protocol. */
static inline uint32_t hti_demand_of(size_t len)
{
    return 1 + (uint32_t)(len / HTI_DEMAND_BYTES);
}

ht_err hti_cancel_records_new(ht_node *node);
void hti_cancel_records_free(ht_node *node);

/* Returns whether the caller still waits.  It does not if the call was
 * cancelled, or if the caller or its link has ended. */
bool hti_origin_waits(ht_node *node, const struct hti_origin *origin);
/* Returns the opposite, but ignores the link.  So the call need not be open. */
bool hti_origin_has_cancelled(ht_node *node, const struct hti_origin *origin);
/* Works like hti_origin_waits() for a call of ht_layer_handle(), which need not
 * be open. */
bool hti_layer_waits(const ht_node *node, uint64_t pid, uint64_t tag);
/* Applies a caller's HTI_SIGNAL_CANCEL or HTI_SIGNAL_DEMAND.  peer is 0 for a
 * local caller. */
void hti_cancel_record_signal(ht_node *node,
                              uint64_t peer,
                              const struct hti_signal *signal);
/* Cancels the calls from a node whose link has ended. */
void hti_cancel_records_notify(ht_node *node, uint64_t peer);

/* Gives an open call a record, unless it has one already or memory is short.  A
 * cancel then closes the call, even if it arrived before the record was made.
 * (run) */
void hti_cancel_record_start(ht_actor *self,
                             ht_call call,
                             struct hti_answer *answer);
/* Whether an item is the news of a cancel or of demand, and would call nothing
 * of the program's.  (run) */
bool hti_cancel_record_is_silent(struct hti_item *item);
/* The next three functions accept NULL.
 *
 * Removes the record from the table because the call moves to another actor,
 * which may need to make a new record.  (run) */
void hti_cancel_record_unlist(struct hti_cancel_record *cancel_record);
/* Ends the record of a call that has been closed.  With tell, on_change runs
 * one last time.  (run) */
void hti_cancel_record_end(struct hti_cancel_record *cancel_record, bool tell);
/* Whether a message of its stream was sent.  (run) */
bool hti_cancel_record_has_written(
    const struct hti_cancel_record *cancel_record);

#endif /* HTI_ACTOR_CALL_CANCEL_H */
