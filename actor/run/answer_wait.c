/* SPDX-License-Identifier: Apache-2.0 */
/* answer_wait.c - lets a thread poll for the answer to its call before it
 * sleeps (answer_wait.h). */
#include "actor/run/answer_wait.h"

#include <sched.h>
#include <sys/param.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "actor/mailbox/inbox.h"
#include "base/os/pause.h"

/* A poll does not look at its call's deadline, so it lasts at most so long,
 * whatever `spin` is.  No timeout is shorter than a millisecond. */
#define POLL_NS_MAX UINT64_C(500000)

/* What a thread knows of its earlier calls.  A call is part of a series if it
 * begins within the time of `spin` after the end of the one before. */
static _Thread_local struct caller {
    struct hti_pauses pauses;
    uint64_t ended_ns;
    bool is_in_series;
    bool may_yield; /* It is read once for each series. */
} caller;

/* A poll yields the core, which would cost a real-time thread the rest of its
 * period.  musl's sched_getscheduler() always fails, so this asks the kernel.
 */
static bool is_ordinary_thread(void)
{
    return syscall(SYS_sched_getscheduler, 0) == SCHED_OTHER;
}

/* A single call does not poll, because its thread may have other work to do in
 * time, such as drawing a frame, and a yield can give a whole time slice away.
 */
static bool should_poll(const ht_node *node, uint64_t now_ns)
{
    bool is_in_series = now_ns - caller.ended_ns < node->spin_ns;

    if (is_in_series && !caller.is_in_series) {
        caller.may_yield = is_ordinary_thread();
    }
    caller.is_in_series = is_in_series;
    return is_in_series && caller.may_yield &&
           hti_pause_should_poll(&caller.pauses, now_ns);
}

static bool is_signalled(const struct hti_wait *wait)
{
    return wait->actor != NULL ? atomic_load(&wait->signalled)
                               : hti_latch_is_open(&wait->latch);
}

/* Each look yields, because the loop that answers may need this core. */
static void poll_until(ht_node *node,
                       const struct hti_wait *wait,
                       uint64_t now_ns,
                       uint64_t end_ns)
{
    while (!is_signalled(wait) && now_ns < end_ns) {
        uint64_t before_ns = now_ns;

        (void)sched_yield();
        now_ns = hti_now(node);
        hti_pause_yielded(&caller.pauses, before_ns, now_ns);
    }
}

/* Polls for the answer, and then sleeps.  An event loop polls for spin_ns for
 * one message.  A call needs two, the request and the answer, so the caller
 * polls for twice as long. */
static ht_err poll_and_wait(ht_node *node, struct hti_wait *wait, uint32_t ms)
{
    uint64_t began_ns = hti_now(node);
    uint64_t end_ns = began_ns + MIN(2 * node->spin_ns, POLL_NS_MAX);
    bool polls = should_poll(node, began_ns);
    ht_err err;

    if (polls) {
        poll_until(node, wait, began_ns, end_ns);
    }
    err = hti_wait_for(wait, HTI_WAIT_ANSWER, ms);
    caller.ended_ns = hti_now(node);
    hti_pause_ended(&caller.pauses, caller.ended_ns > end_ns ? HTI_PAUSE_LONG
                                    : polls                  ? HTI_PAUSE_POLLED
                                                             : HTI_PAUSE_SHORT);
    return err;
}

ht_err hti_answer_wait(ht_node *node, struct hti_wait *wait, uint32_t ms)
{
    const ht_actor *a = wait->actor;
    bool is_thread = a == NULL || hti_inbox_of(a)->attachment != NULL;

    return is_thread && node->spin_ns != 0
               ? poll_and_wait(node, wait, ms)
               : hti_wait_for(wait, HTI_WAIT_ANSWER, ms);
}
