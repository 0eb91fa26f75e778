/* SPDX-License-Identifier: Apache-2.0 */
/* census.h - keeps a survey's table of job queues (queues.h) up to date.
 *
 * The *census* works in *passes*.  A pass reads the states of the stored queues
 * page by page, and then calls the Count method of each queue that is not idle.
 * A queue's metrics would not do, because they exist only while it is awake.  A
 * pass may outlast many of the survey's rounds, and does not hold them up.
 *
 * A queue is *idle* if it has no jobs, posts or workers, and is not paused.
 * Count would wake it, and so add to its host's memory and metrics.
 *
 * A census is part of an actor's state.  Call these functions only from that
 * actor's callbacks. */
#ifndef HTV_CENSUS_H
#define HTV_CENSUS_H

#include <hardtack.h>

#include "addons/view/survey.h"

struct htv_census;

/* Returns NULL if out of memory.  `survey` must outlive the census. */
struct htv_census *htv_census_new(ht_actor *self, struct htv_survey *survey);
void htv_census_free(struct htv_census *census); /* accepts NULL */

/* Starts a pass if one is due.  Call this at least once in each round.  If
 * `is_wanted` is false, empties the table instead, since counting keeps the
 * queues awake. */
void htv_census_update(struct htv_census *census, bool is_wanted);

/* Returns the name of the node through which the census calls the queues, or
 * NULL if there is none. */
const char *htv_census_caller(const struct htv_census *census);

/* Returns the message of the given type that is wrapped in a reply from
 * Entities.Call, or NULL if there is none.  Free it with ht_message_free(). */
void *htv_entity_reply(const ht_reply *reply,
                       const ProtobufCMessageDescriptor *type);

#endif /* HTV_CENSUS_H */
