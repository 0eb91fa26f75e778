/* SPDX-License-Identifier: Apache-2.0 */
/* last_item.c - caches the JSON of the most recent stream item.  See
 * last_item.h. */
#include "addons/gateway/call/last_item.h"

#include "typed/json/json_text.h"

void gw_last_item_fini(struct gw_last_item *last)
{
    gw_service_unref(last->key.service);
    hti_bytes_fini(&last->item);
    hti_bytes_fini(&last->json);
    *last = (struct gw_last_item){};
}

bool gw_last_item_is(const struct gw_last_item *last,
                     const struct gw_item_key *key)
{
    return last->key.method == key->method &&
           last->key.canonical == key->canonical &&
           hti_bytes_equal(last->key.item, key->item);
}

bool gw_last_item_keep(struct gw_last_item *last,
                       const struct gw_item_key *key,
                       const hti_json *json)
{
    if (key->item.len > GW_LAST_ITEM_BYTES_MAX) {
        return false;
    }
    last->item.len = last->json.len = 0;
    hti_bytes_put(&last->item, key->item.data, key->item.len);
    hti_json_put(&last->json, json);
    if (last->item.failed || last->json.failed) {
        gw_last_item_fini(last);
        return false;
    }
    (void)gw_service_ref(key->service);
    gw_service_unref(last->key.service);
    last->key = *key;
    last->key.item.data = last->item.data;
    return true;
}
