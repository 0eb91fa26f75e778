/* SPDX-License-Identifier: Apache-2.0 */
/* clock.h - reads the system's clocks, and sets up condition variables with a
 * timeout.  Only real nodes use these clocks, not simulated ones.  The layers
 * below node/ get the time from the code that embeds them instead, so that a
 * simulation can control it. */
#ifndef BASE_OS_CLOCK_H
#define BASE_OS_CLOCK_H

#include <pthread.h>
#include <stdbool.h>
#include <time.h>

#include <hardtack/base.h>

static inline uint64_t hti_read_clock_ns(clockid_t clock)
{
    struct timespec now = {0};

    (void)clock_gettime(clock, &now);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

/* Returns the time since 1970, which may jump in either direction. */
static inline uint64_t hti_wall_ms(void)
{
    return hti_read_clock_ns(CLOCK_REALTIME) / 1000000;
}

/* Reads the clock that poll() and other timed waits use.  Unlike HTI_CLOCK, it
 * stands still while the machine sleeps. */
static inline uint64_t hti_monotonic_ms(void)
{
    return hti_read_clock_ns(CLOCK_MONOTONIC) / 1000000;
}

/* Nothing sets this clock, and it goes on while the machine sleeps.  Otherwise
 * a lease's holder could believe that less time has passed than really has. */
#define HTI_CLOCK CLOCK_BOOTTIME
uint64_t hti_clock_ns(void);
/* Returns a reading of that clock which is less than a microsecond old.  For a
 * thread that asks very often, it costs less than hti_clock_ns().  The result
 * may be lower than what another thread has got before. */
uint64_t hti_clock_recent_ns(void);
/* With true, hti_clock_recent_ns() keeps returning its next result in this
 * thread, until this function is called again.  So all messages of one read
 * from a socket share one time of arrival. */
void hti_clock_stop_recent(bool stops);

/* Initialises a condition variable whose timed waits use the times of
 * hti_cond_end(). */
void hti_cond_init(pthread_cond_t *cond);
/* Returns the time ms from now, for pthread_cond_timedwait().  With HT_INFINITE
 * the wait does not time out. */
struct timespec hti_cond_end(uint32_t ms);

#endif /* BASE_OS_CLOCK_H */
