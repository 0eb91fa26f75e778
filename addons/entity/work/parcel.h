/* SPDX-License-Identifier: Apache-2.0 */
/* parcel.h - packs a message for the entity manager of another node, for the
 * path on which this node reaches that host.  front/route.c chooses the path.
 *
 * Thread: the manager's actor. */
#ifndef HTE_ENTITY_WORK_PARCEL_H
#define HTE_ENTITY_WORK_PARCEL_H

#include "addons/entity/state/state.h"

#define HTE_NODE_NAME_BYTES 256

/* The path on which this node reaches one host (front/route.c). */
struct hte_route {
    UT_hash_handle hh;
    struct hte_manager *manager;
    const struct hte_type *type; /* of the latest request */
    uint64_t generation;
    size_t flights;
    uint64_t used_ms;
    uint64_t heard_ms; /* the last answer, or the first flight after none */
    uint64_t try_ms;   /* no way is tried before */
    size_t turn;       /* counts the ways that were tried */
    bool broken, trying;
    /* The third node of the way, and of the way that is tried; "": none. */
    char via[HTE_NODE_NAME_BYTES], tried[HTE_NODE_NAME_BYTES];
    char host[];
};

/* A message as it is sent to HT_ENTITIES of `node`.  The sender frees args. */
struct hte_parcel {
    const char *node, *variant;
    ht_args args;
};

/* Returns the route to the shard's owner, or NULL if none is in use. */
struct hte_route *hte_route_find(const struct hte_shard *shard);
/* via is the third node of a detour, or "". */
struct hte_parcel hte_parcel_pack(const char *host,
                                  const char *via,
                                  const char *variant,
                                  const ProtobufCMessage *message);
/* Packs the message for the present path to the shard's owner. */
struct hte_parcel hte_parcel_for_owner(const struct hte_shard *shard,
                                       const char *variant,
                                       const ProtobufCMessage *message);
/* Casts a message about the entity with this name to the shard's owner.  An
 * error is ignored. */
void hte_parcel_cast(const struct hte_shard *shard,
                     const char *name,
                     const char *variant,
                     const ProtobufCMessage *message);

#endif /* HTE_ENTITY_WORK_PARCEL_H */
