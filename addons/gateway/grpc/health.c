/* SPDX-License-Identifier: Apache-2.0 */
/* health.c - implements the gRPC health service, grpc.health.v1.Health.
 *
 * An empty service name refers to the node itself, which is SERVING whenever
 * /readyz would report it as ready.  Any other service is SERVING if the node
 * is and the service's target exists. */
#include <stdlib.h>

#include "addons/gateway/call/op.h"
#include "addons/gateway/client/rights.h"
#include "addons/gateway/grpc/own_services.h"
#include "addons/gateway/grpc/rpc.h"
#include "addons/gateway/net/state.h"

/* How often a Watch call polls for a change in status. */
#define POLL_MS 250

/* The values of HealthCheckResponse.ServingStatus. */
enum health { NOT_SENT = 0, SERVING = 1, NOT_SERVING = 2, SERVICE_UNKNOWN = 3 };

struct watch {
    enum health sent;
    char service[GW_NAME_MAX + 1];
};

static bool exists(ht_node *node, const char *to)
{
    ht_target target;

    if (ht_target_resolve(node, &target, to) != NULL) {
        return false;
    }
    /* Check a group by counting its members.  Picking one with ht_target_find()
     * would make that member lose its turn to receive a message. */
    if (target.kind == HT_TARGET_GROUP) {
        return ht_group_members(node, NULL, target.name, NULL, 0) > 0;
    }
    return !ht_ref_is_none(gw_is_entity(node, &target)
                               ? gw_find_host(node, to)
                               : ht_target_find(node, &target));
}

static enum health health_of(const struct gw_rpc *rpc, const char *service)
{
    struct ht_gateway *gateway = rpc->h2->conn->gateway;
    char to[GW_TO_MAX + 1], reason[GW_REASON_MAX] = "";

    if (service[0] != '\0' && !gw_is_own_service(service)) {
        if (gw_rpc_target(rpc, service, to, reason) != HT_OK ||
            !gw_allows(gw_rpc_enter(rpc), to, NULL)) {
            return SERVICE_UNKNOWN;
        }
        if (!exists(gateway->node, to)) {
            return NOT_SERVING;
        }
    }
    return gateway->draining || gateway->stopping ||
                   ht_node_fault(gateway->node, NULL, reason, sizeof(reason))
               ? NOT_SERVING
               : SERVING;
}

/* Extracts the service name from a HealthCheckRequest.  If the request is
 * invalid, fails the call and returns false. */
static bool read_request(struct gw_rpc *rpc,
                         ht_bytes message,
                         char ret_service[GW_NAME_MAX + 1])
{
    uint32_t number;
    ht_bytes name;

    if (!gw_pb_find(message, 1, 1, &number, &name)) {
        gw_rpc_fail(rpc, HT_EPROTO, "the request is no HealthCheckRequest");
        return false;
    }
    if (name.len > GW_NAME_MAX || memchr(name.data, '\0', name.len) != NULL) {
        gw_rpc_fail(rpc, HT_EARGS, "this is not the name of a service");
        return false;
    }
    *(char *)mempcpy(ret_service, name.data, name.len) = '\0';
    return true;
}

static bool send_health(struct gw_rpc *rpc, enum health health)
{
    struct hti_bytes response = {};

    gw_pb_put_number(&response, 1, health);
    return gw_rpc_send(rpc, &response);
}

/* ---- Check --------------------------------------------------------------- */

static void on_check(struct gw_rpc *rpc, ht_bytes message)
{
    char service[GW_NAME_MAX + 1];
    enum health health;

    if (!read_request(rpc, message, service)) {
        return;
    }
    health = health_of(rpc, service);
    if (health == SERVICE_UNKNOWN) {
        gw_rpc_fail(rpc, HT_ENOENT, "unknown service");
    } else if (send_health(rpc, health)) {
        gw_rpc_fail(rpc, HT_OK, "");
    }
}

const struct gw_rpc_handler gw_check_handler = {.message = on_check,
                                                .exempt_from_limits = true};

/* ---- Watch --------------------------------------------------------------- */

static void attend(struct gw_rpc *rpc, uint64_t now_ms)
{
    struct watch *watch = rpc->state;
    bool is_draining = rpc->h2->stage != GW_H2_SERVING;
    enum health health;

    if (watch == NULL ||
        (now_ms < rpc->due_ms && watch->sent != NOT_SENT && !is_draining)) {
        return;
    }
    rpc->due_ms = now_ms + POLL_MS;
    health = health_of(rpc, watch->service);
    if (health != watch->sent && gw_rpc_has_room(rpc)) {
        watch->sent = health;
        (void)send_health(rpc, health);
    }
    /* End the Watch call when the connection drains.  It would never end by
     * itself, and would hold up the drain. */
    if (is_draining) {
        gw_rpc_fail(rpc, HT_ECLOSED, GW_DRAIN_REASON);
    }
}

static void on_watch(struct gw_rpc *rpc, ht_bytes message)
{
    struct watch *watch = calloc(1, sizeof(*watch));

    rpc->state = watch;
    if (watch == NULL) {
        gw_rpc_fail(rpc, HT_ENOMEM, "");
    } else if (read_request(rpc, message, watch->service)) {
        attend(rpc, rpc->h2->conn->heard_ms);
    }
}

static void stop(struct gw_rpc *rpc, ht_err)
{
    free(rpc->state);
}

const struct gw_rpc_handler gw_watch_handler = {.message = on_watch,
                                                .attend = attend,
                                                .stop = stop,
                                                .exempt_from_limits = true};
