/* SPDX-License-Identifier: Apache-2.0 */
/* last_item.h - keeps the JSON of the stream item that was converted last.
 *
 * A room sends the same item to all its readers, one after the other.  So a
 * cache with one entry saves all conversions but the first.  The cache knows
 * nothing of rights, and gives a reader only the JSON of that reader's own
 * item.
 *
 * Each loop (net/loop.h) has a cache, which only the loop's actors use. */
#ifndef GW_CALL_LAST_ITEM_H
#define GW_CALL_LAST_ITEM_H

#include "addons/gateway/call/services.h"
#include "base/data/bytes.h"
#include "typed/json/json_value.h"

/* A larger item is not kept, because an idle loop would hold its memory. */
#define GW_LAST_ITEM_BYTES_MAX ((size_t)64 * 1024)

/* These decide what the JSON of an item is. */
struct gw_item_key {
    struct gw_service *service;
    const Hardtack__Admin__Method *method; /* points into the service */
    bool canonical;
    ht_bytes item;
};

/* A zeroed struct is an empty cache. */
struct gw_last_item {
    /* It holds a reference to its service, so that no other method can get the
     * same address. */
    struct gw_item_key key;
    struct hti_bytes item, json;
};

void gw_last_item_fini(struct gw_last_item *last);
/* Returns whether last->json is the text for that key. */
bool gw_last_item_is(const struct gw_last_item *last,
                     const struct gw_item_key *key);
/* Copies the key, and prints json into last->json.  Returns false if the item
 * is too large or cannot be printed. */
bool gw_last_item_keep(struct gw_last_item *last,
                       const struct gw_item_key *key,
                       const hti_json *json);

#endif /* GW_CALL_LAST_ITEM_H */
