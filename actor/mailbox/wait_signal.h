/* SPDX-License-Identifier: Apache-2.0 */
/* wait_signal.h - declares the record of a wait, and the signal that ends it.
 * Any module may end a wait.  Only run/wait.h begins one.
 *
 * Thread: any.  Lifetime: the record belongs to the code that waits, and may be
 * gone as soon as it is signalled. */
#ifndef HTI_ACTOR_MAILBOX_WAIT_SIGNAL_H
#define HTI_ACTOR_MAILBOX_WAIT_SIGNAL_H

#include "actor/state/state.h"
#include "base/os/latch.h"

/* Says what cancels the wait of an actor.  Each kind adds to the kind before
 * it. */
enum hti_wait_kind {
    HTI_WAIT_BRIEF,  /* nothing: another thread is about to signal */
    HTI_WAIT_ANSWER, /* a kill, the failure of a linked actor, the node's end */
    HTI_WAIT_PAUSE,  /* also ht_stop() */
    /* The next two also end when the actor has something to receive, and are
     * cancelled by ht_drain() once nothing is left. */
    HTI_WAIT_MESSAGE, /* takes a message into hti_inbox.received */
    HTI_WAIT_ITEM,    /* takes any item into hti_wait.item */
};

struct hti_wait {
    ht_actor *actor; /* NULL: a thread waits */
    /* These describe the wait to operators, and are borrowed.  call may be set
     * after hti_wait_init(); what is then "" or the name of the callee. */
    const char *what;
    const struct hti_view *call;
    struct hti_item *item; /* the result of HTI_WAIT_ITEM */

    /* private */
    enum hti_wait_kind kind;
    _Atomic bool signalled;
    bool expired;
    bool rests; /* see run/poll.h; the inbox's lock guards it */
    struct hti_timer *timer;
    ht_node *node;
    struct hti_latch latch;
};
/* Ends the wait.  Any thread may call it, but only once.  It may be called
 * before hti_wait_for(). */
void hti_wait_signal(struct hti_wait *wait);

#endif /* HTI_ACTOR_MAILBOX_WAIT_SIGNAL_H */
