/* SPDX-License-Identifier: Apache-2.0 */
/* stop.c - hands over at once the shards that another node can take.  The other
 * shards serve the node's actors until their work is done. */
#include "addons/entity/stop.h"

#include "addons/entity/placement/placement.h"

/* The last shards close if the casts to them get no fewer for this long. */
#define STALL_MS 1000
/* The store gets this long to confirm the end of the lease. */
#define REVOKE_MS 500

static bool has_handed_over(ht_actor *self)
{
    struct hte_manager *manager = ht_state(self);

    if (manager->presence == HTE_STAYING) {
        manager->stop.keeps_last = true;
        hte_members_leave(manager);
    }
    return manager->presence != HTE_LEAVING || hte_members_have_moved(manager);
}

static bool has_delivered(ht_actor *self)
{
    struct hte_manager *manager = ht_state(self);

    if (manager->stop.casts == 0 || manager->casts < manager->stop.casts) {
        manager->stop.casts = manager->casts;
        manager->stop.casts_ms = hte_now(manager);
    }
    return manager->casts == 0 ||
           hte_now(manager) >= manager->stop.casts_ms + STALL_MS;
}

static bool has_left(ht_actor *self)
{
    struct hte_manager *manager = ht_state(self);

    manager->stop.releases = true;
    if (manager->presence == HTE_STAYING ||
        (manager->presence == HTE_LEAVING && manager->stop.keeps_last)) {
        manager->stop.keeps_last = false;
        hte_members_leave(manager);
    }
    if (manager->presence != HTE_GONE ||
        (manager->stop.revokes &&
         hte_now(manager) < manager->presence_ms + REVOKE_MS)) {
        return false;
    }
    if (manager->casts > 0) {
        ht_node_log(manager->node, HT_LOG_WARN, "HT-NODE-CUT",
                    "name=\"%s\" messages=%llu", HT_ENTITIES,
                    (unsigned long long)manager->casts);
    }
    return true;
}

void hte_on_stop(ht_node *node,
                 ht_stop_step step,
                 uint32_t timeout_ms,
                 void *arg)
{
    ht_ref manager = ht_whereis(node, HT_ENTITIES);

    (void)arg;
    if (step == HT_STOP_HAND_OVER) {
        ht_drain_last(node, manager);
        (void)ht_stop_await(node, manager, has_handed_over, timeout_ms);
    } else if (step == HT_STOP_FINISH) {
        (void)ht_stop_await(node, manager, has_delivered, timeout_ms);
    } else if (step == HT_STOP_RELEASE) {
        (void)ht_stop_await(node, manager, has_left, timeout_ms);
    }
}
