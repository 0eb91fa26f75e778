/* SPDX-License-Identifier: Apache-2.0 */
/* routes.h - holds the setting grpc_services, which gives the target of a gRPC
 * call whose metadata names none.
 *
 * Any thread may use a struct gw_routes, because it never changes. */
#ifndef GW_GRPC_ROUTES_H
#define GW_GRPC_ROUTES_H

#include <hardtack/gateway.h>

struct gw_routes;

/* Reads the list in config.  Returns HT_ENOMEM, or HT_ECONFIG with an error
 * message in why. */
HT_MUSTUSE ht_err gw_routes_new(const ht_gateway_config *config,
                                struct gw_routes **ret_routes,
                                char *why,
                                size_t why_len);
void gw_routes_free(struct gw_routes *routes); /* does nothing for NULL */
/* Returns the target of a service, which may end in {user}, or NULL. */
const char *gw_routes_find(const struct gw_routes *routes, const char *service);

#endif /* GW_GRPC_ROUTES_H */
