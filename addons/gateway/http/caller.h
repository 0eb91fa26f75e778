/* SPDX-License-Identifier: Apache-2.0 */
/* caller.h - determines the address of the web client that sent an HTTP request
 * to the gateway, even if the request came through a trusted proxy.  It also
 * counts the request against that client's limits.
 *
 * The gateway limits the number of connections from each address.  A connection
 * from a proxy carries the requests of many clients, one after another, so it
 * is not counted for the proxy's own address.  It is counted for the address of
 * the client that is using it, for as long as it carries that client's request,
 * WebSocket or stream of server-sent events.
 *
 * Thread: call these functions only from the actor that represents the web
 * client, on that actor's scheduler thread. */
#ifndef GW_HTTP_CALLER_H
#define GW_HTTP_CALLER_H

#include "addons/gateway/net/conn.h"

/* Sets the addresses of conn and of its client, and conn->local, for the
 * request in conn->http. */
void gw_caller_identify(struct gw_conn *conn);
/* Checks the request's host and origin (hosts.h), and counts a refusal. Returns
 * 0, or the status of HTTP with a static text in *ret_reason. */
unsigned gw_caller_check_names(struct gw_conn *conn, const char **ret_reason);
/* Counts the connection for the limits, until gw_conn_leave_proxied().  Returns
 * false if there is no room. */
bool gw_caller_enter(struct gw_conn *conn);
/* The evict function of gateway->proxied. */
void gw_caller_evict(struct hti_unauthenticated_conn *unauthenticated);
/* Counts a call or cast against the caller's rate.  If it must be refused, it
 * counts and logs that, and returns false. */
bool gw_caller_is_within_rate(struct gw_conn *conn);

#endif /* GW_HTTP_CALLER_H */
