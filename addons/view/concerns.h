/* SPDX-License-Identifier: Apache-2.0 */
/* concerns.h - scans the survey of a cluster for *concerns*, which are problems
 * that need human attention.  The dashboard and `hardtack top` show them
 * first. */
#ifndef HTV_CONCERNS_H
#define HTV_CONCERNS_H

#include "addons/view/survey_internal.h"

#define HTV_CONCERNS_MAX 40

struct htv_concerns {
    Hardtack__Dashboard__Concern all[HTV_CONCERNS_MAX];
    size_t count;
    bool more; /* some concerns were omitted for lack of space */
};

/* Collects the cluster's concerns, in this order: stuck entity posts, nodes
 * that are not ready, faults of the storage, recent crashes, job queues, and
 * actors with problems.  The strings in the result point into the survey or
 * into `memory`. */
void htv_concerns_find(const struct htv_survey *survey,
                       uint64_t unix_ms,
                       struct hti_arena *memory,
                       struct htv_concerns *ret_concerns);

#endif /* HTV_CONCERNS_H */
