/* SPDX-License-Identifier: Apache-2.0 */
/* erlang.c - what the layers above ask in order to make and read terms. */
#include <string.h>

#include "actor/directory.h"
#include "actor/internal.h"

static bool has_erlang(const ht_node *node)
{
    return node != NULL && node->remote != NULL &&
           node->remote->is_erlang != NULL;
}

bool hti_rt_is_erlang(ht_node *node, uint64_t handle)
{
    return has_erlang(node) && handle != node->local_handle && handle != 0 &&
           node->remote->is_erlang(node->remote_arg, handle);
}

ht_err hti_rt_erlang_name(ht_node *node,
                          uint64_t handle,
                          char ret_name[256],
                          uint32_t *ret_creation)
{
    return has_erlang(node) && handle != 0
               ? node->remote->erlang_name(node->remote_arg, handle, ret_name,
                                           ret_creation)
               : HT_EINVAL;
}

uint64_t hti_rt_erlang_node(ht_node *node, ht_bytes name, uint32_t creation)
{
    return has_erlang(node)
               ? node->remote->erlang_node(node->remote_arg, name, creation)
               : 0;
}

uint64_t hti_rt_find_node(ht_node *node, const char *name)
{
    return node->remote != NULL && name != NULL
               ? node->remote->find_node(node->remote_arg, name)
               : 0;
}

bool hti_rt_is_entity_kind(ht_node *node, ht_bytes name)
{
    char text[HTI_NAME_BYTES_MAX + 1];

    if (name.len == 0 || name.len >= sizeof(text) ||
        memchr(name.data, 0, name.len) != NULL) {
        return false;
    }
    memcpy(text, name.data, name.len);
    text[name.len] = '\0';
    return ht_group_members(node, HT_ENTITIES, text, NULL, 0) > 0;
}
