/* SPDX-License-Identifier: Apache-2.0 */
/* store_id.c - decodes a store's identity with protobuf-c.  A member does this
 * for every request, so we give protobuf-c an allocator that uses the stack. */
#include "addons/store/kv/request/store_id.h"

struct room {
    StoreId store;
    bool taken;
};

/* Hands out the single block of stack memory, and fails any other allocation.
 * protobuf-c would need a second block only for unknown fields, which no
 * release sends. */
static void *stack_alloc(void *arg, size_t size)
{
    struct room *room = arg;

    if (room->taken || size != sizeof(room->store)) {
        return NULL;
    }
    room->taken = true;
    return &room->store;
}

static void stack_free(void *, void *)
{
}

bool hts_kv_store_read(ht_bytes packed, StoreId *ret_store)
{
    struct room room = {.taken = false};
    ProtobufCAllocator allocator = {stack_alloc, stack_free, &room};

    if (hardtack__kvlog__store__unpack(&allocator, packed.len, packed.data) ==
        NULL) {
        return false;
    }
    *ret_store = room.store;
    return true;
}
