/* SPDX-License-Identifier: Apache-2.0 */
/* clock.h - reads the system's monotonic clock, and sets up condition variables
 * with a timeout.  Only real nodes use this clock, not simulated ones.  The
 * layers below node/ get the time from the code that embeds them instead, so
 * that a simulation can control it. */
#ifndef HTI_BASE_CLOCK_H
#define HTI_BASE_CLOCK_H

#include <pthread.h>
#include <stdbool.h>
#include <time.h>

#include <hardtack/base.h>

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

#endif /* HTI_BASE_CLOCK_H */
