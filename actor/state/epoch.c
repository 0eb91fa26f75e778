/* SPDX-License-Identifier: Apache-2.0 */
/* epoch.c - detects nodes that have lost their threads to a fork() or to
 * process exit.  See enum hti_epoch_cause in actor/runtime.h. */
#include "actor/state/state.h"

_Atomic unsigned hti_epoch;
static _Atomic bool is_exiting;

void hti_rt_begin_epoch(enum hti_epoch_cause cause)
{
    if (cause == HTI_EPOCH_EXIT) {
        atomic_store(&is_exiting, true);
    }
    atomic_fetch_add(&hti_epoch, 1);
}

bool hti_rt_is_inherited(const ht_node *node)
{
    return node->epoch != hti_epoch;
}

void hti_rt_adopt(ht_node *node)
{
    node->epoch = hti_epoch;
}

/* This function must not take any lock, because one of the threads that
 * disappeared may have been holding it. */
const char *hti_rt_why_dead(ht_node *node)
{
    const char *why =
        is_exiting ? "the process exits, and OpenSSL has cleaned up; register "
                     "the exit handler that ends the node after ht_node_start()"
                   : "the node's threads did not survive fork(); start the "
                     "node after the program has forked or become a daemon";

    if (!hti_rt_is_inherited(node) || (node->single_threaded && !is_exiting)) {
        return NULL;
    }
    if (!atomic_exchange(&node->misuse.has_told_dead, true)) {
        hti_log(&node->log, HT_LOG_ERROR, "HT-NODE-DEAD", "node=%s text=\"%s\"",
                node->name, why);
    }
    return why;
}
