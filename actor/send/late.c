/* SPDX-License-Identifier: Apache-2.0 */
/* late.c - implements late.h with a ring of pids. */
#include "actor/send/late.h"

#include <sys/param.h>

#include "actor/state/miss.h"
#include "base/text/utf8.h"

bool hti_late_is_stopped(const ht_actor *a, const ht_exit *why)
{
    ht_node *node = a->node;

    return node->hands_over_until_ms != 0 && why->kind == HT_EXIT_SHUTDOWN &&
           (a->flags & HTI_ACTOR_SYSTEM) == 0 &&
           (node->subprocess != NULL || hti_parent_ops_of(node) != NULL);
}

void hti_late_note_end(const ht_actor *a)
{
    ht_node *node = a->node;

    node->late.pids[node->late.count++ % HTI_LATE_PIDS] = a->self_pid;
}

/* Removes the pid from the ring, and returns whether it was there. */
static bool take(ht_node *node, uint64_t pid)
{
    uint64_t count = node->late.count;

    for (size_t i = 0; i < MIN(count, HTI_LATE_PIDS); i++) {
        if (node->late.pids[i] == pid) {
            return atomic_compare_exchange_strong(&node->late.pids[i], &pid, 0);
        }
    }
    return false;
}

void hti_late_log(ht_node *node, uint64_t pid, ht_bytes variant)
{
    char method[HTI_MISS_METHOD_SIZE];

    if (pid == 0 || !take(node, pid)) {
        return;
    }
    hti_utf8_copy_printable(method, sizeof(method), variant.data, variant.len);
    hti_log(&node->log, HT_LOG_WARN, "HT-NODE-CUT", "pid=%llu lost=\"%s\"",
            (unsigned long long)pid, method);
}
