/* SPDX-License-Identifier: Apache-2.0 */
/* overload.h - the rule by which every queue of calls sheds load: a mailbox, a
 * worker pool, an entity and a Python actor.
 *
 * A queue that gets more calls than it can handle grows until its oldest calls
 * expire.  Each call is then started just before its deadline, and expires in
 * its handler, so all work is wasted.  When a queue has seen that for a while,
 * it refuses the calls that have waited for half of their time.
 *
 * As in folly's CoDel, the queue must have stood for an interval, and then the
 * calls that have waited too long are refused in their order.  But CoDel's
 * fixed target of a few milliseconds would refuse bursts that fit into their
 * timeout.  So this rule waits for calls that are really lost, and takes its
 * times from their timeout.
 *
 * The rule knows no actors, and reads no clock.
 *
 * Thread: whichever takes the calls from the queue. */
#ifndef BASE_DATA_OVERLOAD_H
#define BASE_DATA_OVERLOAD_H

#include <stdbool.h>
#include <stdint.h>

/* The reason that comes with the HT_EOVERLOAD of a refused call. */
#define HTI_OVERLOAD_TEXT "the call has waited too long, and was not started"

/* A call that was started, and may get lost. */
struct hti_started_call {
    uint64_t deadline_ns, left_ns; /* the time that it had left at its start */
    uint32_t timeout_ms;           /* 0: there is no such call */
};

/* The state of one queue, which is zero at first. */
struct hti_overload {
    struct hti_started_call started; /* the last one */
    /* When the first and the last loss were seen, and the shortest timeout
     * among the losses. */
    uint64_t first_lost_ns, last_lost_ns;
    uint32_t lost_ms;
    /* Calls with up to this timeout are refused; 0: none is. */
    uint32_t refused_ms;
    uint16_t losses;
    bool has_started;    /* a call was started since the last refusal */
    bool is_strict;      /* half of the timeout is too little for a handler */
    uint64_t refused_ns; /* when a refusal has last made room */
};

/* The first call of a queue. */
struct hti_queued_call {
    uint64_t deadline_ns;
    uint32_t timeout_ms; /* what was left of its time when it was queued */
    bool is_cancelled;
};

enum hti_verdict {
    HTI_VERDICT_START,
    HTI_VERDICT_SKIP,   /* nobody waits for the call any more */
    HTI_VERDICT_REFUSE, /* answer it with HT_EOVERLOAD */
};

/* Returns whether a call has used up half of its time.  A queue whose state is
 * still zero need not judge any other call. */
static inline bool
hti_overload_is_old(uint64_t deadline_ns, uint32_t timeout_ms, uint64_t now_ns)
{
    return now_ns + (uint64_t)timeout_ms * 500000 >= deadline_ns;
}

/* Decides about the first call of a queue.  Pass each call that may be refused,
 * in the order of the queue, and also those that have expired. */
enum hti_verdict hti_overload_judge(struct hti_overload *queue,
                                    struct hti_queued_call call,
                                    uint64_t now_ns);
/* Works like hti_overload_judge() for a state that exists only while its queue
 * is in trouble.  *queue is NULL at first, and its owner must free() it in the
 * end.  Without memory, no call is refused. */
enum hti_verdict hti_overload_judge_lazily(struct hti_overload **queue,
                                           struct hti_queued_call call,
                                           uint64_t now_ns);
/* A queue with several handlers calls this when one of them ends, because that
 * need not be the one that was started last.  call is what queue->started was
 * after its verdict. */
static inline void hti_overload_ended(struct hti_overload *queue,
                                      struct hti_started_call call,
                                      uint64_t now_ns)
{
    if (call.timeout_ms != 0 && now_ns >= call.deadline_ns) {
        queue->started = call;
    }
}

#endif /* BASE_DATA_OVERLOAD_H */
