/* SPDX-License-Identifier: Apache-2.0 */
/* state.c - has small functions that read or set fields of the node: its clock,
 * name, log and metrics.  Nearly every module of the actor runtime calls them,
 * so they are in the module on which all the others depend. */
#include "actor/state/state.h"

uint64_t hti_now(ht_node *node)
{
    return node->host->now_ns(node->host_arg);
}

uint64_t hti_deadline(ht_node *node, uint32_t timeout_ms)
{
    if (timeout_ms == HT_INFINITE) {
        return UINT64_MAX;
    }
    return hti_deadline_after(hti_now(node), timeout_ms);
}

void hti_rt_set_slot(ht_node *node, enum hti_slot slot, void *value)
{
    node->slots_above[slot] = value;
}

void *hti_rt_slot(const ht_node *node, enum hti_slot slot)
{
    return node->slots_above[slot];
}

struct hti_log *hti_rt_log(ht_node *node)
{
    return &node->log;
}

uint64_t hti_rt_now_ns(ht_node *node)
{
    return hti_now(node);
}

uint64_t hti_rt_recent_ns(ht_node *node)
{
    return hti_recent(node);
}

uint64_t ht_now_ms(ht_node *node)
{
    return hti_now(node) / 1000000;
}

void hti_rt_random(ht_node *node, void *buf, size_t len)
{
    node->host->random(node->host_arg, buf, len);
}

uint64_t hti_rt_local_handle(const ht_node *node)
{
    return node->local_handle;
}

const char *hti_rt_name(const ht_node *node)
{
    return node->name;
}

ht_err ht_metrics_add(ht_node *node,
                      const ht_metric *metrics,
                      size_t count,
                      ht_metrics_read_fn read,
                      void *arg)
{
    return hti_metrics_add(&node->metrics, metrics, count, read, arg);
}

void ht_metrics_remove(ht_node *node, const void *arg)
{
    hti_metrics_remove(&node->metrics, arg);
}

/* ---- subprocesses ------------------------------------------------------- */

_Thread_local bool hti_kin_is_relaying;

bool ht_is_subprocess(const ht_node *node)
{
    return node->subprocess != NULL;
}

const struct hti_subprocess_ops *hti_rt_subprocess(const ht_node *node,
                                                   void **ret_arg)
{
    *ret_arg = node->remote_arg;
    return node->subprocess;
}

/* An earlier process with the same number has used lower generations. */
ht_ref hti_kin_ref(const ht_node *node, uint64_t pid)
{
    bool is_here =
        node->subprocess == NULL ||
        (hti_pid_process(pid) == hti_pid_process(node->first_index) &&
         pid >> 32 >= node->first_generation);

    return (ht_ref){is_here ? node->local_handle : HTI_KIN_HANDLE, pid};
}
