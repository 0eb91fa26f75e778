/* SPDX-License-Identifier: Apache-2.0 */
/* foreign.c - refs as Erlang's pids, and back. */
#include "actor/internal.h"

void hti_rt_set_foreign(ht_node *node, const struct hti_foreign_ops *ops)
{
    node->foreign = ops;
}

bool hti_rt_is_erlang(ht_node *node, uint64_t handle)
{
    return node->foreign != NULL && handle != node->local_handle &&
           node->foreign->is_erlang(node->remote_arg, handle);
}

ht_err
hti_rt_pid_out(ht_node *node, ht_ref ref, struct hti_foreign_pid *ret_pid)
{
    return node->foreign != NULL
               ? node->foreign->pid_out(node->remote_arg, ref, ret_pid)
               : HT_EINVAL;
}

ht_err hti_rt_pid_in(ht_node *node,
                     ht_bytes name,
                     uint32_t creation,
                     uint64_t id,
                     ht_ref *ret_ref)
{
    uint64_t handle =
        node->foreign != NULL
            ? node->foreign->node_in(node->remote_arg, name, creation)
            : 0;

    if (handle == 0) {
        return HT_EINVAL;
    }
    *ret_ref = (ht_ref){handle, id};
    return HT_OK;
}
