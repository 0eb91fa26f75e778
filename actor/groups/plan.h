/* SPDX-License-Identifier: Apache-2.0 */
/* plan.h - numbers the remote members that a route may choose, so that a route
 * need not look at each node of the group.
 *
 * A plan is only a cache of the peers' states.  It is made by the first route
 * that needs it, and is out of date after any peer has changed its state.
 *
 * Thread: any that holds the directory lock.  The inline functions only read.
 */
#ifndef HTI_ACTOR_GROUPS_PLAN_H
#define HTI_ACTOR_GROUPS_PLAN_H

#include "actor/registry/records.h"

struct hti_dir_plan {
    uint64_t epoch; /* hti_directory.epoch when it was made; 0: it is void */
    /* The members in this zone have the lowest numbers. */
    size_t zone_count, count;
    /* No remote member is well, so the plan has the spare ones. */
    bool is_spare;
    size_t parts_count, parts_cap;
    struct hti_plan_part {
        size_t first; /* the number of the row's first member */
        const struct hti_dir_row *row;
    } parts[];
};

/* Returns the group's plan, or NULL if hti_plan_make() is needed. */
static inline const struct hti_dir_plan *
hti_plan_of(const struct hti_directory *dir, const struct hti_dir_group *group)
{
    static const struct hti_dir_plan without_members;

    return TAILQ_EMPTY(&group->shares) ? &without_members
           : group->plan != NULL && group->plan->epoch == dir->epoch
               ? group->plan
               : NULL;
}

/* Returns the part that has the member with this number. */
static inline const struct hti_plan_part *
hti_plan_find(const struct hti_dir_plan *plan, size_t number)
{
    const struct hti_plan_part *part = plan->parts;

    for (size_t n = plan->parts_count; n > 1; n -= n / 2) {
        part = part[n / 2].first <= number ? part + n / 2 : part;
    }
    return part;
}

/* Brings the plan up to date, and returns it.  Returns NULL without memory. */
const struct hti_dir_plan *hti_plan_make(const struct hti_directory *dir,
                                         struct hti_dir_group *group);
/* Call it after the share has gained (change 1) or lost (-1) a member. */
void hti_plan_follow(const struct hti_directory *dir,
                     const struct hti_dir_share *share,
                     int change);

#endif /* HTI_ACTOR_GROUPS_PLAN_H */
