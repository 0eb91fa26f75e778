/* SPDX-License-Identifier: Apache-2.0 */
/* gateway.h - declares what gateway.c offers besides hardtack/gateway.h. */
#ifndef GW_GATEWAY_H
#define GW_GATEWAY_H

#include <hardtack/gateway.h>

/* Does what ht_gateway_start() does before it opens its port, and undoes it. */
HT_MUSTUSE ht_err gw_check(ht_node *node, const ht_gateway_config *config);

#endif /* GW_GATEWAY_H */
