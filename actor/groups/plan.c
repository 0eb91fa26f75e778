/* SPDX-License-Identifier: Apache-2.0 */
/* plan.c - builds and updates the routing plans of groups.  See plan.h. */
#include "actor/groups/plan.h"

#include <stdlib.h>

static size_t count_shares(const struct hti_dir_group *group)
{
    const struct hti_dir_share *share;
    size_t count = 0;

    TAILQ_FOREACH (share, &group->shares, of_group) {
        count++;
    }
    return count;
}

static void add_parts(struct hti_dir_plan *plan,
                      const struct hti_dir_group *group,
                      bool in_zone)
{
    const struct hti_dir_share *share;

    TAILQ_FOREACH (share, &group->shares, of_group) {
        size_t count = plan->is_spare ? hti_dir_count_live(share)
                                      : hti_dir_count_well(share);

        if (count > 0 && share->key.peer->in_zone == in_zone) {
            plan->parts[plan->parts_count++] =
                (struct hti_plan_part){plan->count, &share->row};
            plan->count += count;
        }
    }
}

static void fill(struct hti_dir_plan *plan,
                 const struct hti_dir_group *group,
                 bool is_spare)
{
    plan->is_spare = is_spare;
    plan->count = plan->parts_count = 0;
    add_parts(plan, group, true);
    plan->zone_count = plan->count;
    add_parts(plan, group, false);
}

const struct hti_dir_plan *hti_plan_make(const struct hti_directory *dir,
                                         struct hti_dir_group *group)
{
    const struct hti_dir_plan *valid = hti_plan_of(dir, group);
    struct hti_dir_plan *plan = group->plan;
    size_t shares;

    if (valid != NULL) {
        return valid;
    }
    shares = count_shares(group);
    if (plan == NULL || plan->parts_cap < shares) {
        plan =
            realloc(group->plan, sizeof *plan + shares * sizeof *plan->parts);
        if (plan == NULL) {
            return NULL;
        }
        plan->parts_cap = shares;
        group->plan = plan;
    }
    fill(plan, group, false);
    if (plan->count == 0) {
        fill(plan, group, true);
    }
    plan->epoch = dir->epoch;
    return plan;
}

void hti_plan_update(const struct hti_directory *dir,
                     const struct hti_dir_share *share,
                     int change)
{
    struct hti_dir_plan *plan = share->key.group->plan;
    const struct hti_dir_peer *peer = share->key.peer;
    const size_t step = (size_t)change;
    size_t i = 0;

    if (plan == NULL || plan->epoch != dir->epoch || hti_dir_is_down(peer)) {
        return;
    }
    /* If the node has just gained its first member or lost its last, or is
     * restricted, invalidate the plan.  It is rebuilt on next use. */
    if (share->row.count == (change > 0 ? 1 : 0) || peer->limited) {
        plan->epoch = 0;
        return;
    }
    while (i < plan->parts_count && plan->parts[i].row != &share->row) {
        i++;
    }
    if (i < plan->parts_count) {
        plan->count += step;
        plan->zone_count += peer->in_zone ? step : 0;
        while (++i < plan->parts_count) {
            plan->parts[i].first += step;
        }
    }
}
