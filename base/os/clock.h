/* SPDX-License-Identifier: Apache-2.0 */
/* clock.h - reads the system clocks, and sets up condition variables for timed
 * waits.  Real nodes use these clocks, but simulated ones do not.  The layers
 * below node/ get the time from the code that embeds them, so that a simulation
 * can control it. */
#ifndef BASE_OS_CLOCK_H
#define BASE_OS_CLOCK_H

#include <pthread.h>
#include <time.h>

#include <hardtack/base.h>

static inline uint64_t hti_read_clock_ns(clockid_t clock)
{
    struct timespec now = {};

    (void)clock_gettime(clock, &now);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

/* Returns the wall-clock time in milliseconds since 1970.  This clock may jump
 * forwards or backwards. */
static inline uint64_t hti_wall_ms(void)
{
    return hti_read_clock_ns(CLOCK_REALTIME) / 1000000;
}

/* Reads the clock that poll() and other timed waits use.  Unlike HTI_CLOCK, it
 * stops while the machine is suspended. */
static inline uint64_t hti_monotonic_ms(void)
{
    return hti_read_clock_ns(CLOCK_MONOTONIC) / 1000000;
}

/* The clock behind hti_clock_ns().  It cannot be set, and it keeps running
 * while the machine is suspended.  Without these properties, the holder of a
 * lease could underestimate how much time has passed. */
#define HTI_CLOCK CLOCK_BOOTTIME
uint64_t hti_clock_ns(void);
/* Returns a cached reading of HTI_CLOCK that is less than a microsecond old.
 * This is cheaper than hti_clock_ns() in a thread that needs the time very
 * often.  The result may be earlier than a time that another thread has already
 * seen. */
uint64_t hti_clock_recent_ns(void);
/* Freezes or unfreezes hti_clock_recent_ns() for the calling thread.  If
 * `stops` is true, its next result is repeated until this function is called
 * again.  This gives all messages from one socket read the same arrival
 * time. */
void hti_clock_freeze_recent(bool stops);

/* Initializes a condition variable for timed waits with deadlines from
 * hti_cond_end(). */
void hti_cond_init(pthread_cond_t *cond);
/* Returns a deadline `ms` milliseconds from now, for pthread_cond_timedwait().
 * If `ms` is HT_INFINITE, the wait does not time out. */
struct timespec hti_cond_end(uint32_t ms);

#endif /* BASE_OS_CLOCK_H */
