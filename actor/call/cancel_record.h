/* SPDX-License-Identifier: Apache-2.0 */
/* cancel_record.h - declares the inside of a cancellation record (cancel.h),
 * for the writer of a stream (ask/stream_write.c).  Only cancel.c takes the
 * table's lock.
 *
 * Thread: the runner of the called actor.  Lifetime: at least while the call is
 * open. */
#ifndef HTI_ACTOR_CALL_CANCEL_RECORD_H
#define HTI_ACTOR_CALL_CANCEL_RECORD_H

#include "actor/mailbox/item.h"
#include "base/data/table.h"

/* Ractor nodes count tags for each target. */
struct hti_cancel_key {
    uint64_t peer, to, tag;
};

struct hti_cancel_record {
    struct hti_letter letter; /* tells the actor of a change */
    _Atomic unsigned refs;    /* of the open call, and of the letter */
    ht_node *node;
    uint64_t pid;
    ht_call call;
    struct hti_cancel_key key;
    struct hti_cancel_record *next_gone; /* in hti_cancel_records_notify() */

    /* under the table's lock */
    UT_hash_handle hh;
    LIST_ENTRY(hti_cancel_record) of_peer;
    bool listed, posted, cancelled;
    bool blocked; /* ht_reply_more() has found no demand */
    int64_t demand;
    uint64_t waiter; /* the tag of ht_reply_more_wait()'s call; 0: none */

    /* (run) */
    bool written;
    bool link_full, pausing;
    ht_call_fn on_change;
    void (*drop)(void *arg);
    void *arg;
};

/* Finds an open call, and gives it a record.  Fails with HT_EINVAL if self is
 * not running, HT_ENOENT if the call is closed, and HT_ENOMEM. */
ht_err
hti_cancel_record_ensure(ht_actor *self, ht_call call, struct hti_answer **ret);

/* Subtracts the demand of a message.  Call it before sending, because the
 * reader may give the demand back at once, and that has an upper limit.  Fails
 * with HT_EBUSY if none is left, and with HT_ENOENT after a cancel. */
ht_err hti_cancel_record_take_demand(struct hti_cancel_record *i,
                                     uint32_t demand);

/* Gives back the demand of a message that could not be sent. */
void hti_cancel_record_return_demand(struct hti_cancel_record *i,
                                     uint32_t demand);

/* Has on_change run in a later turn. */
void hti_cancel_record_tell(struct hti_cancel_record *i);

/* This is the hti_how.take of a call that the next change of the record arg
 * answers.  Fails with HT_EEXIST if that change has come already. */
ht_err hti_cancel_record_take_waiter(const struct hti_msg_call *call,
                                     void *arg);

#endif /* HTI_ACTOR_CALL_CANCEL_RECORD_H */
