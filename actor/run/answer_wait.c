/* SPDX-License-Identifier: Apache-2.0 */
/* answer_wait.c - lets a thread poll for the reply to its call before going to
 * sleep.  See answer_wait.h. */
#include "actor/run/answer_wait.h"

#include <sched.h>
#include <sys/param.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "actor/mailbox/inbox.h"
#include "base/os/pause.h"

/* The maximum time to poll, regardless of the `spin` setting.  Polling does not
 * check the call's deadline, so this stays below one millisecond, the shortest
 * possible timeout. */
#define POLL_NS_MAX UINT64_C(500000)

/* Per-thread history of recent calls.  A call is part of a *series* if it
 * starts soon after the previous one ended, within the time given by the `spin`
 * setting. */
static thread_local struct caller {
    struct hti_pauses pauses;
    uint64_t ended_ns;
    bool is_in_series;
    bool may_yield; /* is_ordinary_thread(), checked once per series */
} caller;

/* Returns whether this thread has the default scheduling policy.  Polling
 * yields the CPU, which would cost a real-time thread the rest of its period.
 * We make the system call directly because musl's sched_getscheduler() always
 * fails. */
static bool is_ordinary_thread(void)
{
    return syscall(SYS_sched_getscheduler, 0) == SCHED_OTHER;
}

/* Returns whether to poll for this call's reply.  We poll only during a series
 * of calls.  A thread that makes an isolated call may have other time-critical
 * work, such as drawing a frame, and a yield can give away a whole time
 * slice. */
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

/* Polls until the wait is signalled or end_ns is reached.  We yield after each
 * check, because the event loop that produces the reply may need this core. */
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

/* Polls for the reply if that seems worthwhile, and then sleeps.  An event loop
 * polls for spin_ns while it waits for one message.  A call involves two, the
 * request and the reply, so the caller polls for twice as long. */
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
