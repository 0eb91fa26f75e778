/* SPDX-License-Identifier: Apache-2.0 */
/* crash_backoff.c - keeps a child from crashing one node after another.  See
 * crash_backoff.h. */
#include "actor/supervise/crash_backoff.h"

#include <inttypes.h>
#include <string.h>

#include "actor/registry/directory.h"
#include "actor/state/peer_state.h"
#include "actor/supervise/kind.h"
#include "base/data/table.h"

#define HOLD_MS_MIN 30000u
#define HOLD_MS_MAX 600000u

/* Records the loss of a node, and delays the child's restart if the previously
 * lost node is a different one that is still unreachable.  We compare nodes by
 * name, because a node gets a new handle when it restarts. */
void hti_crash_backoff_lose(struct hti_crash_backoff *h,
                            ht_node *node,
                            uint64_t handle)
{
    char name[HTI_NAME_BYTES_MAX + 1];
    uint64_t name_hash;

    if (hti_peer_has_left(node, handle) || handle == h->lost[1]) {
        return;
    }
    hti_name_node(node, handle, name, sizeof(name));
    name_hash =
        name[0] != '\0' ? hti_hash_stable(name, strlen(name), 0) : handle;
    if (h->lost[1] != 0 && name_hash != h->name_hash &&
        hti_node_is_unreachable(node, h->lost[1])) {
        h->hold_ms = h->hold_ms == 0                ? HOLD_MS_MIN
                     : h->hold_ms < HOLD_MS_MAX / 2 ? 2 * h->hold_ms
                                                    : HOLD_MS_MAX;
        h->until_ms = ht_now_ms(node) + h->hold_ms;
        h->is_logged = false;
    }
    h->lost[0] = h->lost[1];
    h->lost[1] = handle;
    h->name_hash = name_hash;
}

static void
log_hold(const struct hti_crash_backoff *h, ht_node *node, const char *id)
{
    char names[2][HTI_NAME_BYTES_MAX + 1];

    for (size_t i = 0; i < 2; i++) {
        hti_name_node(node, h->lost[i], names[i], sizeof(names[i]));
    }
    hti_log(&node->log, HT_LOG_ERROR, "HT-SUPERVISOR-HOLD",
            "child=\"%s\" lost=\"%s %s\" hold_ms=%" PRIu32
            " text=\"the child may have crashed these nodes; run its kind in a "
            "subprocess, so that a crash ends only that\"",
            id, names[0], names[1], h->hold_ms);
}

uint32_t hti_crash_backoff_left_ms(struct hti_crash_backoff *h,
                                   ht_node *node,
                                   const char *id)
{
    uint64_t now_ms = ht_now_ms(node);

    if (now_ms >= h->until_ms) {
        return 0;
    }
    if (!hti_node_is_unreachable(node, h->lost[0]) ||
        !hti_node_is_unreachable(node, h->lost[1])) {
        *h = (struct hti_crash_backoff){};
        return 0;
    }
    if (!h->is_logged) {
        h->is_logged = true;
        log_hold(h, node, id);
    }
    return (uint32_t)(h->until_ms - now_ms);
}
