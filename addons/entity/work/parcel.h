/* SPDX-License-Identifier: Apache-2.0 */
/* parcel.h - packs a message for the entity manager of another node, for the
 * path on which this node reaches that host.  front/route.c chooses the path.
 *
 * Thread: the manager's actor. */
#ifndef HTE_ENTITY_WORK_PARCEL_H
#define HTE_ENTITY_WORK_PARCEL_H

#include "addons/entity/work/pending.h"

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
