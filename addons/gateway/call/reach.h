/* SPDX-License-Identifier: Apache-2.0 */
/* reach.h - lists the protobuf services that a web client may call, each with
 * the target that implements it.  The gateway describes itself from this list,
 * for example by gRPC's reflection.
 *
 * The list covers actors, groups and types of entities on all nodes.  It begins
 * with the targets that the access rules name or match, and then asks the node
 * of each target for the description of its service.  A target is left out if
 * it is no typed service, if the client may call none of its methods, or if its
 * node does not answer in time.
 *
 * Thread: call these functions only from the actor that represents the web
 * client.  A list lives until gw_reach_free(), which its owner must call at the
 * latest when that actor ends. */
#ifndef GW_CALL_REACH_H
#define GW_CALL_REACH_H

#include "addons/gateway/call/services.h"
#include "addons/gateway/client/client.h"

/* The most targets that are examined for one list.  Targets that a rule names
 * exactly come before those that a * matches. */
#define GW_REACH_MAX 1024

struct gw_reached {
    /* The target as the client writes it, such as "calc", "b@host:calc",
     * "group:workers" or "cart/alice". */
    char *target;
    /* The target is the beginning of entities' names, such as "cart/", and the
     * client may append any id. */
    bool any_id;
    struct gw_service *service; /* it has a description */
    /* For each method of the description, whether the client may call it. */
    bool *allowed;
};

struct gw_reach;

/* Begins a list with the rights that the client has at this moment.  extra are
 * further targets to examine, which are copied; the rules apply to them too.
 *
 * If the list is not complete on return, on_done(arg) runs once in a later turn
 * of the client, unless the list is freed first.  on_done may free the list.
 * Returns NULL without memory. */
struct gw_reach *gw_reach_new(struct gw_client *client,
                              const char *const *extra,
                              size_t extra_count,
                              void (*on_done)(void *arg),
                              void *arg);
void gw_reach_free(struct gw_reach *reach); /* does nothing for NULL */
bool gw_reach_is_complete(const struct gw_reach *reach);
/* Returns the entries of a complete list, sorted by target. */
const struct gw_reached *gw_reach_entries(const struct gw_reach *reach,
                                          size_t *ret_count);

#endif /* GW_CALL_REACH_H */
