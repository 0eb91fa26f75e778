/* SPDX-License-Identifier: Apache-2.0 */
/* finder.h - looks up the holders of global names.
 *
 * Thread: the actor that manages the names (names.h). */
#ifndef HTI_KV_CLIENT_FINDER_H
#define HTI_KV_CLIENT_FINDER_H

#include <hardtack/service.h>

#include "addons/store/kv/client/name_record.h"

/* The actor sets the first four members, and owns what they point to. */
struct hts_kv_finder {
    ht_node *node;
    ht_actor *self;
    ht_stub *store;
    const char *store_name;
    struct hts_kv_finding *findings; /* that wait for the store */
};

/* Serves the method Find of hardtack.kv.Names. */
void hts_kv_finder_ask(struct hts_kv_finder *finder,
                       const Hardtack__Kv__FindRequest *in,
                       Hardtack__Kv__FindReply_Closure closure,
                       void *data);
/* Frees the open lookups when the actor ends. */
void hts_kv_finder_fini(struct hts_kv_finder *finder);

#endif /* HTI_KV_CLIENT_FINDER_H */
