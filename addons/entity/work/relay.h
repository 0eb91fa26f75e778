/* SPDX-License-Identifier: Apache-2.0 */
/* relay.h - leads the reader of a stream to the entity's actor, which has
 * answered the opening call with a ticket (instance/stream.c).
 *
 * Thread: the manager's actor. */
#ifndef HTE_ENTITY_WORK_RELAY_H
#define HTE_ENTITY_WORK_RELAY_H

#include "addons/entity/state/state.h"

/* ---- the front ----------------------------------------------------------- */

/* Forwards the caller's own call towards the actor that has given the ticket,
 * or fails that call. */
void hte_relay_start(const struct hte_pending_call *pending, ht_bytes ticket);
/* Takes the end of an actor that the manager monitors. */
void hte_relay_ended(struct hte_manager *manager, ht_ref actor);
/* Ends the streams that this node relays from the shard's former owner. */
void hte_relays_cut(struct hte_shard *shard);
void hte_relays_fini(struct hte_manager *manager);

/* ---- the host ------------------------------------------------------------ */

/* Takes a request of the kind CLAIM, and forwards its call to the actor. */
void hte_claim_take(struct hte_manager *manager,
                    const Request *claim,
                    const struct hte_caller *caller);
/* Cancels the ticket's stream, unless its reader has claimed it. */
void hte_claim_give_up(const struct hte_manager *manager,
                       const char *name,
                       ht_bytes ticket);

#endif /* HTE_ENTITY_WORK_RELAY_H */
