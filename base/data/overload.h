/* SPDX-License-Identifier: Apache-2.0 */
/* overload.h - the rule by which every queue of calls sheds load: a mailbox, a
 * worker pool, an entity and a Python actor.
 *
 * A queue that gets more calls than it can handle grows until its oldest calls
 * expire.  Each call is then started just before its caller gives up, so all
 * work is wasted.  When a queue has seen that for a while, it refuses the calls
 * that have waited for half of their time, or for less if that is not enough.
 *
 * As in folly's CoDel, the queue must have stood for an interval, and then the
 * calls that have waited too long are refused in their order.  But CoDel's
 * fixed target of a few milliseconds would refuse bursts that fit into their
 * timeout.  So this rule waits for calls that are really lost, and takes its
 * times from their timeout.
 *
 * If the calls are spread over many queues, none of them sees enough losses.
 * So queues that feed the same code, which are called siblings, also have a
 * shared state, to which the same rule applies.  But a call that has waited
 * for its own actor is not refused for the siblings' sake, until that actor
 * loses a call: they may wait for dead devices while its own is healthy.  To
 * ask for busy threads instead would fail siblings that share a backend, and a
 * batch job would bring the refusals back.
 *
 * Simpler rules do as much work on average, but hurt other programs.  The
 * callee knows neither the way back nor when a caller will hang up, so refusing
 * only the doomed calls answers the others too late.  And a rule that learns
 * from each lost call takes long polls for overload.  tests/overload has a load
 * for each clause, and compares the bystanders' answers with the last release.
 *
 * The rule knows no actors, and reads no clock.
 *
 * Thread: one at a time for each state. */
#ifndef BASE_DATA_OVERLOAD_H
#define BASE_DATA_OVERLOAD_H

#include <stdbool.h>
#include <stdint.h>

/* The reason that comes with the HT_EOVERLOAD of a refused call. */
#define HTI_OVERLOAD_TEXT "the call has waited too long, and was not started"

/* Describes the calls that were lost, or those that are refused. */
struct hti_overload_scope {
    uint64_t patience_ns; /* how long their callers wait */
    uint64_t caller;      /* the only one that has hung up; 0: any caller */
    uint32_t timeout_ms;  /* 0: there are no such calls */
};

/* The state of one queue, or the shared one of siblings.  It is zero at first.
 * A field `queues` has a bit for the hash of each queue. */
struct hti_overload {
    struct hti_losses {
        struct hti_overload_scope scope;
        uint64_t last_ns, queues;
        uint64_t burst_ns; /* when the calls of the last burst were queued */
        unsigned bursts, weight;
        /* The wait of the last loss; 0: a call was shed since then. */
        uint32_t waited_us;
        bool overflows; /* calls have also expired in the queue */
    } losses;
    struct hti_shedding {
        struct hti_overload_scope scope;
        uint64_t began_ns, last_ns; /* when a refusal has last made room */
        /* When enough siblings had last refused, and which have done so since.
         */
        uint64_t spread_ns, queues;
        /* The calls since the queue has last run dry, at wave_ns. */
        uint64_t wave_ns, started, refused;
        unsigned share;   /* a call may wait for the patience divided by this */
        bool has_started; /* a call was started since last_ns */
    } refusals;
    uint64_t exempt_until_ns; /* see hti_overload_exempt() */
    bool has_lost;            /* A call was lost since the last fresh one. */
};

struct hti_queued_call {
    uint64_t deadline_ns;
    uint64_t caller, queue; /* any numbers that tell them apart */
    /* What was left of its time when it was queued; 0: it is never refused. */
    uint32_t timeout_ms;
    /* hti_overload_judge() sets this.  Unless it is 0, the end of the call must
     * be reported to hti_overload_ended(). */
    uint32_t waited_us;
    bool is_cancelled;
    bool was_behind; /* It has waited while its own actor's handler waited. */
    bool is_dropped; /* It has left the queue, but a later one has shed it. */
};

/* Returns hti_queued_call.caller for the two parts of a ref. */
static inline uint64_t hti_overload_caller(uint64_t node, uint64_t pid)
{
    return (node + 1) * UINT64_C(0x9e3779b97f4a7c15) ^ pid;
}

enum hti_verdict {
    HTI_VERDICT_START,
    HTI_VERDICT_SKIP,   /* nobody waits for the call any more */
    HTI_VERDICT_REFUSE, /* answer it with HT_EOVERLOAD */
};

/* Returns whether a call has waited for less than a 64th of its time.  A fresh
 * call is never refused, and a queue without a state need not judge it. */
static inline bool hti_overload_is_fresh(uint64_t deadline_ns,
                                         uint32_t timeout_ms,
                                         uint64_t now_ns)
{
    return now_ns + (uint64_t)timeout_ms * (1000000 - 1000000 / 64) <
           deadline_ns;
}

/* Returns whether a call that ends now has done its work in vain. */
static inline bool hti_overload_is_lost(const struct hti_queued_call *call,
                                        uint64_t now_ns)
{
    return call->is_cancelled || call->is_dropped ||
           now_ns >= call->deadline_ns;
}

/* state may be NULL. */
static inline bool hti_overload_refuses(const struct hti_overload *state)
{
    return state && state->refusals.scope.timeout_ms != 0;
}

/* Returns whether the call's wait is no business of the siblings.  own may be
 * NULL. */
static inline bool hti_overload_is_private(const struct hti_overload *own,
                                           bool was_behind)
{
    return was_behind && !(own && own->has_lost);
}

/* Decides about the first call of a queue.  Pass the calls in the order of the
 * queue, and also those that have expired.
 *
 * *own exists only while the queue is in trouble.  It is NULL at first, and its
 * owner must free() it in the end.  Without memory, no call is refused.  shared
 * may be NULL, and a fresh call does not need it. */
enum hti_verdict hti_overload_judge(struct hti_overload **own,
                                    struct hti_overload *shared,
                                    struct hti_queued_call *call,
                                    uint64_t now_ns);
/* Takes the end of a started call as evidence.  Update is_cancelled first. */
void hti_overload_ended(struct hti_overload **own,
                        struct hti_overload *shared,
                        const struct hti_queued_call *call,
                        uint64_t now_ns);
/* Call this for a fresh call while the shared state refuses.  The queue is not
 * held up by its siblings then.  So only its own state counts until the call's
 * deadline, or until it loses a call. */
void hti_overload_exempt(struct hti_overload **own, uint64_t deadline_ns);
/* Tells a shared state how many fresh calls have started without it. */
static inline void hti_overload_add_fresh(struct hti_overload *shared,
                                          uint64_t count)
{
    shared->refusals.started += count;
    shared->refusals.has_started |= count > 0;
}
/* Returns the time from which a shared state is as good as zero. */
uint64_t hti_overload_expiry(const struct hti_overload *shared);

#endif /* BASE_DATA_OVERLOAD_H */
