/* SPDX-License-Identifier: Apache-2.0 */
/* readiness.h - finds out whether a gateway serves entities, so that /readyz
 * depends on their store.
 *
 * A rule for TYPE/ID proves nothing by itself, because the name of a plain
 * actor may contain a slash too, and such an actor needs no store.  So a rule
 * counts only when a host of its type is known.  The setting needs_entities
 * counts at once.
 *
 * Thread: any. */
#ifndef GW_CLIENT_READINESS_H
#define GW_CLIENT_READINESS_H

#include <hardtack/gateway.h>

/* Tells the node's entity manager if the gateway serves entities.  Returns
 * whether it has; otherwise call it again later, since a host may appear. */
bool gw_readiness_consider(struct ht_gateway *gateway);

#endif /* GW_CLIENT_READINESS_H */
