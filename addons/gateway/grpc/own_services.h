/* SPDX-License-Identifier: Apache-2.0 */
/* own_services.h - lists the gRPC services that the gateway implements itself,
 * which are health and reflection.  Any thread may call these functions. */
#ifndef GW_GRPC_OWN_SERVICES_H
#define GW_GRPC_OWN_SERVICES_H

#include <stdbool.h>

#include "proto/admin/admin.pb-c.h"
#include "proto/arena.h"

struct gw_rpc_handler;

#define GW_OWN_SERVICES 3

bool gw_is_own_service(const char *service);
/* Returns the handler of a method of these services, or NULL. */
const struct gw_rpc_handler *gw_own_handler(const char *service,
                                            const char *method);
/* Describes the nth of these services, as a node describes an actor's service.
 * If memory is starved afterwards, the result must not be used. */
Hardtack__Admin__Description *gw_own_description(struct hti_arena *memory,
                                                 unsigned n);

#endif /* GW_GRPC_OWN_SERVICES_H */
