/* SPDX-License-Identifier: Apache-2.0 */
/* concerns.h - finds what needs a person in the survey of a cluster.  The
 * dashboard and `hardtack top` show that first. */
#ifndef HTV_CONCERNS_H
#define HTV_CONCERNS_H

#include "addons/view/survey_internal.h"

#define HTV_CONCERNS_MAX 20

struct htv_concerns {
    Hardtack__Dashboard__Concern all[HTV_CONCERNS_MAX];
    size_t count;
    bool more; /* some have found no room */
};

/* Lists stuck posts, then nodes that are not ready, then recent crashes, and
 * then actors in trouble.  The strings point into the survey or into `memory`.
 */
void htv_concerns_find(const struct htv_survey *survey,
                       uint64_t unix_ms,
                       struct hti_arena *memory,
                       struct htv_concerns *ret_concerns);

#endif /* HTV_CONCERNS_H */
