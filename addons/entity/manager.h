/* SPDX-License-Identifier: Apache-2.0 */
/* manager.h - declares the entity manager, the actor that handles a node's
 * entities (actors that the cluster places on nodes and wakes on demand).  It
 * is registered under the name HT_ENTITIES.
 *
 * The manager has two roles.  As the *front*, it keeps the calls that this node
 * makes to entities until they are answered.  As the *host*, it owns shards,
 * which are groups of entities that are placed together, and it stands between
 * those entities and the storage that keeps their state.
 *
 * The manager works in two phases.  The handler of a message or timer only
 * changes fields, and marks the affected objects by putting them into work
 * queues.  After the handler has returned, manager.c lets every marked object
 * take its next step.  So no object is freed while a function further up the
 * stack still uses it, and a storage backend may safely call its completion
 * callback before the function that made the request has returned.
 *
 * Thread: the manager's actor.  Any thread may read the metrics. */
#ifndef HTE_ENTITY_MANAGER_H
#define HTE_ENTITY_MANAGER_H

#include "addons/entity/front/front.h"
#include "addons/entity/host/host.h"
#include "addons/entity/placement/placement.h"
#include "addons/entity/step/step.h"

/* ---- service.c ----------------------------------------------------------- */

extern const ProtobufCService hte_service;
/* Handles a message of the manager's actor. */
ht_err hte_serve(struct hte_manager *manager, const ht_msg *msg, ht_call call);
/* Answers the requests of tools that wait in manager->early, if the shard map
 * is current or their time is up.  If fail is true, all of them fail. */
void hte_serve_early(struct hte_manager *manager, bool fail);

/* ---- inspect.c ----------------------------------------------------------- */

/* These two functions answer a method of the service Inspection.  may_forward
 * is false if another node has passed the request on. */
void hte_inspect_ids(struct hte_manager *manager,
                     const Hardtack__Entity__IdsRequest *request,
                     ht_call call,
                     bool may_forward);
void hte_inspect_state(struct hte_manager *manager,
                       const Hardtack__Entity__StateRequest *request,
                       ht_call call,
                       bool may_forward);
/* Answers HT_ENTITIES_BUSY. */
void hte_inspect_busy(const struct hte_manager *manager, ht_call call);
void hte_inspect_fini(struct hte_manager *manager);

#endif /* HTE_ENTITY_MANAGER_H */
