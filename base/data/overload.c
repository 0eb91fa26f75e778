/* SPDX-License-Identifier: Apache-2.0 */
/* overload.c - decides which calls an overloaded queue refuses (overload.h).
 *
 * The evidence of overload is a *loss*: an old call is started, its time is
 * over when the next call is taken, and that call is no better off.
 *
 * Expired calls alone prove nothing, because one slow callback or one impatient
 * caller causes any number of them.  Losses recur only while calls arrive
 * faster than they are handled. */
#include "base/data/overload.h"

#include <stdlib.h>

/* A queue is overloaded after this many losses, if they have gone on for this
 * share of their timeout. */
#define LOSSES         8
#define INTERVAL_SHARE 16
/* A queue is short if a call waits for less than this share of a timeout. */
#define SHORT_SHARE 8
/* A queue is empty if a call waits for less than this share of a timeout. */
#define EMPTY_SHARE 64
/* Calls that have crossed a link or a proxy have a little less time than their
 * neighbours.  So timeouts that differ by this share count as equal. */
#define EQUAL_SHARE 8
/* The cancel of a remote caller that has timed out may arrive a little before
 * the deadline.  So a cancel in this last share of a timeout counts as one.  It
 * is less than the interval, or cancels could make one burst an overload. */
#define CANCEL_SHARE 32
/* A handler has given up at its deadline if the next call is taken within this
 * share of a timeout after it. */
#define GIVE_UP_SHARE 64

static uint64_t ns_of(uint32_t ms)
{
    return (uint64_t)ms * 1000000;
}

static bool is_refused_timeout(const struct hti_overload *q, uint32_t ms)
{
    return ms <= (uint64_t)q->refused_ms + q->refused_ms / EQUAL_SHARE;
}

/* Ends the refusals once the queue is short, or has made no room for a timeout.
 * A strict queue is always short, and one of its handlers may take most of a
 * timeout, so it is calm only after two, or if it is empty after half of one.
 * Losses count only while they follow each other, and the queue stays long. */
static void recover(struct hti_overload *q, uint64_t waited_ns, uint64_t now_ns)
{
    uint64_t timeout_ns = ns_of(q->refused_ms);
    uint64_t patience_ns =
        waited_ns < timeout_ns / EMPTY_SHARE ? timeout_ns / 2 : 2 * timeout_ns;
    bool is_calm = q->is_strict ? now_ns >= q->refused_ns + patience_ns
                                : now_ns >= q->refused_ns + timeout_ns ||
                                      waited_ns < timeout_ns / SHORT_SHARE;

    if (q->refused_ms != 0 && is_calm) {
        *q = (struct hti_overload){0};
    } else if (now_ns > q->last_lost_ns + 2 * ns_of(q->lost_ms) ||
               (q->refused_ms == 0 && waited_ns < ns_of(q->lost_ms) / 2)) {
        q->losses = 0;
    }
}

/* Counts a loss if the call that was started last has no time left at at_ns. */
static void count_loss(struct hti_overload *q, uint64_t at_ns, uint64_t now_ns)
{
    if (q->started.timeout_ms == 0 || at_ns < q->started.deadline_ns) {
        return;
    }
    if (q->losses == 0) {
        q->first_lost_ns = now_ns;
    }
    if (q->losses == 0 || q->started.timeout_ms < q->lost_ms) {
        q->lost_ms = q->started.timeout_ms;
    }
    q->started.timeout_ms = 0;
    q->last_lost_ns = now_ns;
    if (q->losses < LOSSES) {
        q->losses++;
    }
    if (q->losses == LOSSES &&
        now_ns >= q->first_lost_ns + ns_of(q->lost_ms) / INTERVAL_SHARE) {
        q->is_strict = is_refused_timeout(q, q->lost_ms);
        q->refused_ms = q->is_strict ? q->refused_ms : q->lost_ms;
        q->refused_ns = now_ns;
        q->losses = 0;
    }
}

enum hti_verdict hti_overload_judge(struct hti_overload *q,
                                    struct hti_queued_call call,
                                    uint64_t now_ns)
{
    uint64_t timeout_ns = ns_of(call.timeout_ms);
    uint64_t waited_ns = now_ns + timeout_ns > call.deadline_ns
                             ? now_ns + timeout_ns - call.deadline_ns
                             : 0;

    recover(q, waited_ns, now_ns);
    if (call.is_cancelled || now_ns >= call.deadline_ns) {
        if (waited_ns >= timeout_ns - timeout_ns / CANCEL_SHARE) {
            count_loss(q, call.deadline_ns, now_ns);
        }
        return HTI_VERDICT_SKIP;
    }
    if (q->refused_ms != 0 && is_refused_timeout(q, call.timeout_ms) &&
        waited_ns > timeout_ns / (q->is_strict ? SHORT_SHARE : 2)) {
        /* If refusals lead to no start, casts fill the queue.  Refusing is then
         * useless, and must not prolong itself. */
        q->refused_ns = q->has_started ? now_ns : q->refused_ns;
        q->has_started = false;
        count_loss(q, now_ns, now_ns);
        return HTI_VERDICT_REFUSE;
    }
    /* No call expires in the queue if handlers give up at their deadline. */
    if (call.deadline_ns - now_ns <= q->started.left_ns &&
        now_ns <= q->started.deadline_ns +
                      ns_of(q->started.timeout_ms) / GIVE_UP_SHARE) {
        count_loss(q, now_ns, now_ns);
    }
    q->started = (struct hti_started_call){
        call.deadline_ns, call.deadline_ns - now_ns,
        q->refused_ms != 0 || waited_ns > timeout_ns / 2 ? call.timeout_ms : 0};
    q->has_started = true;
    return HTI_VERDICT_START;
}

enum hti_verdict hti_overload_judge_lazily(struct hti_overload **queue,
                                           struct hti_queued_call call,
                                           uint64_t now_ns)
{
    struct hti_overload q = *queue != NULL ? **queue : (struct hti_overload){0};
    enum hti_verdict verdict = hti_overload_judge(&q, call, now_ns);

    if (q.started.timeout_ms == 0 && q.losses == 0 && q.refused_ms == 0) {
        free(*queue);
        *queue = NULL;
    } else if (*queue != NULL || (*queue = malloc(sizeof(q))) != NULL) {
        **queue = q;
    }
    return verdict;
}
