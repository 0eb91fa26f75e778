/* SPDX-License-Identifier: Apache-2.0 */
/* asker.h - polls the nodes of a cluster for their state, on behalf of the
 * dashboard and `hardtack top`.  An *asker* makes the calls and passes the
 * replies to a *survey* (survey.h), which holds the collected state.  Polling
 * is done in rounds.  Each round calls every node once, with a timeout, and
 * many of these calls run concurrently.
 *
 * An asker is part of an actor's state, and that actor's timer starts the
 * rounds.  Call these functions only from that actor's callbacks. */
#ifndef HTI_SURVEY_ASKER_H
#define HTI_SURVEY_ASKER_H

#include <hardtack.h>

#include "addons/view/census.h"
#include "addons/view/survey.h"

/* The default interval between polling rounds. */
#define HTI_ASKER_INTERVAL_MS 2000
/* The maximum number of calls in flight.  A node relays only a limited number
 * of calls for all its clients combined (node/admin/target.c), and a single
 * survey must not use up that limit. */
#define HTI_ASKER_CALLS_MAX 64

struct htv_asker;

/* Creates an asker, or returns NULL if out of memory.  See htv_survey_new() for
 * `first` and `through`.  on_round() is called at the end of each round. */
struct htv_asker *htv_asker_new(ht_actor *self,
                                const char *first,
                                bool through,
                                void (*on_round)(void *arg),
                                void *arg);
/* Frees the asker.  Call this in or before the actor's terminate callback.
 * Does nothing if `asker` is NULL. */
void htv_asker_free(struct htv_asker *asker);
/* Starts a round, unless one is already in progress.  If `lists` is true, the
 * round also requests the lists of actors and groups, which requires each node
 * to scan all its actors, and the job queues are counted. */
void htv_asker_begin(struct htv_asker *asker, bool lists);
/* Returns whether a snapshot of the collected state would include the lists of
 * actors and groups.  That is the case if they were requested by the last
 * completed polling round, and also by the round in progress, if any. */
bool htv_asker_has_lists(const struct htv_asker *asker);
/* These return the census and the survey, which the asker still owns. */
const struct htv_census *htv_asker_census(const struct htv_asker *asker);
struct htv_survey *htv_asker_survey(const struct htv_asker *asker);
/* Returns the current time, as the survey's functions expect it. */
struct htv_survey_now htv_asker_now(const struct htv_asker *asker);

#endif /* HTI_SURVEY_ASKER_H */
