/* SPDX-License-Identifier: Apache-2.0 */
/* finder.h - looks up which actor holds a global name.
 *
 * Thread: the actor that manages this node's global names (names.h). */
#ifndef HTI_KV_CLIENT_FINDER_H
#define HTI_KV_CLIENT_FINDER_H

#include <hardtack/kv.pb-ht.h>
#include <hardtack/service.h>

#include "addons/store/kv/client/name_record.h"

/* The state of an actor's name lookups.  The actor initializes the first four
 * fields, and owns the objects that they point to. */
struct hts_kv_finder {
    ht_node *node;
    ht_actor *self;
    ht_dest store;
    const char *store_name;
    struct hts_kv_finding *findings; /* lookups in progress */
};

/* Handles the Find method of the hardtack.kv.Names service. */
void hts_kv_finder_ask(struct hts_kv_finder *finder,
                       const Hardtack__Kv__FindRequest *in,
                       Hardtack__Kv__FindReply_Closure closure,
                       void *data);
/* Frees any unfinished lookups.  Call this when the actor ends. */
void hts_kv_finder_fini(struct hts_kv_finder *finder);

#endif /* HTI_KV_CLIENT_FINDER_H */
