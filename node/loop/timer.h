/* SPDX-License-Identifier: Apache-2.0 */
/* timer.h - the timers of one event loop.
 *
 * The network code uses them for dialling, handshakes and the periodic work on
 * connections to other nodes.  The timers of actors are separate: see
 * actor/event/timer.h.  Setting a timer allocates nothing, so it cannot fail.
 *
 * Thread: the loop's.  Lifetime: a timer is embedded in the struct that uses
 * it, and must be unset before that struct is freed. */
#ifndef HTI_NODE_LOOP_TIMER_H
#define HTI_NODE_LOOP_TIMER_H

#include "base/data/deadline_heap.h"

/* The owner sets fire before it first sets the timer, and leaves the rest zero.
 */
struct hti_loop_timer {
    struct hti_deadline deadline; /* in milliseconds */
    void (*fire)(struct hti_loop_timer *timer, uint64_t now_ms);
};

/* The timers that are set.  A zeroed struct has none. */
struct hti_timers {
    struct hti_deadline *heap;
    size_t count;
};

/* Sets the timer, or moves it if it is set already. */
void hti_timer_set(struct hti_timers *timers,
                   struct hti_loop_timer *timer,
                   uint64_t at_ms);
/* Cancels the timer.  Does nothing if it is not set. */
void hti_timer_unset(struct hti_timers *timers, struct hti_loop_timer *timer);
/* Returns the earliest deadline, or UINT64_MAX if no timer is set. */
uint64_t hti_timers_next(const struct hti_timers *timers);
/* Fires the timers that are due, and returns how many have fired.  Each timer
 * is unset before its function is called, and the function may set it again. */
unsigned hti_timers_run(struct hti_timers *timers, uint64_t now_ms);

#endif /* HTI_NODE_LOOP_TIMER_H */
