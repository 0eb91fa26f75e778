/* SPDX-License-Identifier: Apache-2.0 */
/* gateway.h - declares what gateway.c offers besides hardtack/gateway.h. */
#ifndef GW_GATEWAY_H
#define GW_GATEWAY_H

#include <hardtack/gateway.h>

/* Does what ht_gateway_start() does before it opens its port, and undoes it. */
HT_MUSTUSE ht_err gw_check(ht_node *node, const ht_gateway_config *config);
/* Sends the clients away, some at a time, and blocks until they have gone or
 * timeout_ms has passed. */
void gw_send_clients_away(ht_gateway *gateway, uint32_t timeout_ms);

#endif /* GW_GATEWAY_H */
