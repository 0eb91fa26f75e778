/* SPDX-License-Identifier: Apache-2.0 */
/* own_services.h - the gRPC services that are built into the gateway: health
 * and reflection.  Any thread may call these functions. */
#ifndef GW_GRPC_OWN_SERVICES_H
#define GW_GRPC_OWN_SERVICES_H

#include "proto/admin/admin.pb-c.h"
#include "proto/arena.h"

struct gw_rpc_handler;

#define GW_OWN_SERVICES 3

bool gw_is_own_service(const char *service);
/* Returns the handler for a method of a built-in service, or NULL if there is
 * no such method. */
const struct gw_rpc_handler *gw_own_handler(const char *service,
                                            const char *method);
/* Builds a description of the nth built-in service, in the format that nodes
 * use to describe actors' services.  The result must not be used if
 * hti_arena_starved(memory) is true afterwards. */
Hardtack__Admin__Description *gw_own_description(struct hti_arena *memory,
                                                 unsigned n);

#endif /* GW_GRPC_OWN_SERVICES_H */
