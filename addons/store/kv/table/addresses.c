/* SPDX-License-Identifier: Apache-2.0 */
/* addresses.c - publishes this node's address in the store, and passes the
 * addresses of all nodes to the node's dialer. */
#include "addons/store/kv/table/addresses.h"

#include <hardtack/layer.h>
#include <hardtack/node.h>
#include <stdio.h>

/* A node's key is this prefix followed by its address.  The value is the node's
 * name. */
#define PREFIX     "hardtack/addresses/"
#define PREFIX_LEN (sizeof(PREFIX) - 1)
#define TTL_MS     10000u
#define LISTED_MAX 1024u

static void on_written(void *arg, ht_err, ht_bytes, uint64_t)
{
    struct hts_table_addresses *addresses = arg;

    addresses->writing = false;
}

/* Proposes a write of this node's key.  The write is not subject to the store's
 * `bytes` limit, so nodes can still join when the store is full. */
static void write_key(struct hts_table_addresses *addresses,
                      struct hts_kv_member *member,
                      char *key)
{
    Command command = HARDTACK__KVLOG__COMMAND__INIT;
    PutRequest put = HARDTACK__KV__PUT_REQUEST__INIT;
    struct hti_bytes packed = {};

    put.key = key;
    put.data_case = HARDTACK__KV__PUT_REQUEST__DATA_TEXT;
    put.text = (char *)(uintptr_t)ht_node_name(member->node);
    put.ttl_ms = TTL_MS;
    command.op_case = HARDTACK__KVLOG__COMMAND__OP_PUT;
    command.put = &put;
    if (hti_bytes_add(&packed, hardtack__kvlog__command__get_packed_size(
                                   &command)) != NULL) {
        (void)hardtack__kvlog__command__pack(&command, packed.data);
        addresses->writing =
            hts_kv_member_propose(member, (ht_bytes){packed.data, packed.len},
                                  hts_kv_member_now(member), on_written,
                                  addresses) == HT_OK;
    }
    hti_bytes_fini(&packed);
}

static void keep_alive(struct hts_table_addresses *addresses,
                       struct hts_kv_member *member,
                       const char *own)
{
    const struct hts_kv_item *item;
    char key[512];

    (void)snprintf(key, sizeof(key), PREFIX "%s", own);
    item = hts_kv_map_find(&member->kv->map, key, strlen(key));
    if (item == NULL || item->now->due_ms < member->kv->time_ms + TTL_MS / 2) {
        write_key(addresses, member, key);
    }
}

static ht_err list_all(const struct hts_kv_member *member)
{
    struct hts_kv_item *item =
        hts_kv_map_from(&member->kv->map, PREFIX, PREFIX_LEN, false);
    const char *list[LISTED_MAX] = {NULL};
    size_t count = 0;

    while (item != NULL && count < LISTED_MAX &&
           hts_kv_item_begins(item, PREFIX, PREFIX_LEN)) {
        list[count++] = item->now->bytes + PREFIX_LEN;
        item = hts_kv_map_next(item);
    }
    return ht_store_source_set(member->node, list, count);
}

void hts_table_addresses_update(struct hts_table_addresses *addresses,
                                struct hts_kv_member *member)
{
    const char *own = ht_store_source_address(member->node);

    if (own == NULL) {
        return;
    }
    if (own[0] != '\0' && !addresses->writing) {
        keep_alive(addresses, member, own);
    }
    if (addresses->revision != member->kv->revision &&
        list_all(member) == HT_OK) {
        addresses->revision = member->kv->revision;
    }
}
