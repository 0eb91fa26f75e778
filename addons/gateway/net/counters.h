/* SPDX-License-Identifier: Apache-2.0 */
/* counters.h - lists the counters and gauges of a gateway, which
 * addons/gateway/metrics.c publishes as metrics of the node.
 *
 * To add a counter, add a line X(ID, NAME, LABELS, HELP) to the list below:
 *   ID      the constant that the code passes to gw_count()
 *   NAME    the metric's name, without the prefix "hardtack_gateway_"
 *   LABELS  the metric's labels, which distinguish lines with the same name
 *   HELP    the help text, which must match in all lines with the same name */
#ifndef GW_NET_COUNTERS_H
#define GW_NET_COUNTERS_H

#define GW_CONNECTIONS_REFUSED_HELP                                            \
    "Connections and WebSocket upgrades refused.  `connections` and "          \
    "`address` are the overall and per-address connection limits.  `name` "    \
    "and `origin` mean that the Host or Origin header was not allowed.  "      \
    "`handshake` means that the first request was invalid or late, or that "   \
    "HTTP/2 headers timed out.  `tls` means that the TLS handshake failed."
#define GW_CONNECTIONS_CLOSED_HELP                                             \
    "Connections closed by the gateway.  A `crowded` connection was evicted "  \
    "to make room for others.  `slow` means that the client did not read "     \
    "fast enough, and `rate` that it kept sending after being rate-limited.  " \
    "`flood` means excessive HTTP/2 frames, such as pings or resets."
#define GW_MESSAGES_REFUSED_HELP                                               \
    "Client messages and requests refused.  `rate`, `calls` and "              \
    "`subscriptions` are the limits on the message rate, calls in progress "   \
    "and group subscriptions."

#define GW_COUNTER_LIST(X)                                                     \
    X(GW_ACCEPTED, "connections_accepted_total", NULL,                         \
      "Connections accepted.")                                                 \
    X(GW_REFUSED_CONNECTIONS, "connections_refused_total",                     \
      "reason=\"connections\"", GW_CONNECTIONS_REFUSED_HELP)                   \
    X(GW_REFUSED_ADDRESS, "connections_refused_total", "reason=\"address\"",   \
      GW_CONNECTIONS_REFUSED_HELP)                                             \
    X(GW_REFUSED_NAME, "connections_refused_total", "reason=\"name\"",         \
      GW_CONNECTIONS_REFUSED_HELP)                                             \
    X(GW_REFUSED_ORIGIN, "connections_refused_total", "reason=\"origin\"",     \
      GW_CONNECTIONS_REFUSED_HELP)                                             \
    X(GW_REFUSED_HANDSHAKE, "connections_refused_total",                       \
      "reason=\"handshake\"", GW_CONNECTIONS_REFUSED_HELP)                     \
    X(GW_TLS_FAILED, "connections_refused_total", "reason=\"tls\"",            \
      GW_CONNECTIONS_REFUSED_HELP)                                             \
    X(GW_UPGRADED, "websockets_opened_total", NULL,                            \
      "Connections upgraded to WebSocket.")                                    \
    X(GW_CLOSED_IDLE, "connections_closed_total", "reason=\"idle\"",           \
      GW_CONNECTIONS_CLOSED_HELP)                                              \
    X(GW_CLOSED_SLOW, "connections_closed_total", "reason=\"slow\"",           \
      GW_CONNECTIONS_CLOSED_HELP)                                              \
    X(GW_CLOSED_PROTOCOL, "connections_closed_total", "reason=\"protocol\"",   \
      GW_CONNECTIONS_CLOSED_HELP)                                              \
    X(GW_CLOSED_TOOBIG, "connections_closed_total", "reason=\"too_big\"",      \
      GW_CONNECTIONS_CLOSED_HELP)                                              \
    X(GW_CLOSED_CROWDED, "connections_closed_total", "reason=\"crowded\"",     \
      GW_CONNECTIONS_CLOSED_HELP)                                              \
    X(GW_CLOSED_RATE, "connections_closed_total", "reason=\"rate\"",           \
      GW_CONNECTIONS_CLOSED_HELP)                                              \
    X(GW_CLOSED_FLOOD, "connections_closed_total", "reason=\"flood\"",         \
      GW_CONNECTIONS_CLOSED_HELP)                                              \
    X(GW_GRPC_REQUESTS, "grpc_requests_total", NULL, "gRPC requests handled.") \
    X(GW_HTTP_REQUESTS, "http_requests_total", NULL, "HTTP requests handled.") \
    X(GW_MESSAGES_IN, "messages_received_total", NULL,                         \
      "WebSocket messages received from clients.")                             \
    X(GW_MESSAGES_OUT, "messages_sent_total", NULL,                            \
      "Messages sent to clients over WebSockets and event streams.  Excludes " \
      "messages about the connection itself, such as `welcome`.")              \
    X(GW_BYTES_IN, "received_bytes_total", NULL,                               \
      "Bytes received from clients.")                                          \
    X(GW_BYTES_OUT, "sent_bytes_total", NULL, "Bytes sent to clients.")        \
    X(GW_RATE_LIMITED, "messages_refused_total", "reason=\"rate\"",            \
      GW_MESSAGES_REFUSED_HELP)                                                \
    X(GW_BAD_MESSAGES, "messages_refused_total", "reason=\"malformed\"",       \
      GW_MESSAGES_REFUSED_HELP)                                                \
    X(GW_DENIED, "messages_refused_total", "reason=\"denied\"",                \
      GW_MESSAGES_REFUSED_HELP)                                                \
    X(GW_CALLS_REFUSED, "messages_refused_total", "reason=\"calls\"",          \
      GW_MESSAGES_REFUSED_HELP)                                                \
    X(GW_SUBSCRIBES_REFUSED, "messages_refused_total",                         \
      "reason=\"subscriptions\"", GW_MESSAGES_REFUSED_HELP)                    \
    X(GW_DUPLICATES, "messages_repeated_total", NULL,                          \
      "Client messages that were recognized as duplicates and not delivered "  \
      "again.")                                                                \
    X(GW_CALLS, "calls_total", NULL, "Calls made by clients.")                 \
    X(GW_CALLS_FAILED, "calls_failed_total", NULL,                             \
      "Failed calls from clients.")                                            \
    X(GW_CASTS, "casts_total", NULL, "Casts sent by clients.")                 \
    X(GW_ASKED, "client_calls_total", NULL,                                    \
      "Calls sent from actors to clients.")                                    \
    X(GW_ASKED_FAILED, "client_calls_failed_total", NULL,                      \
      "Failed calls to clients, including calls evicted to make room for "     \
      "newer ones.")                                                           \
    X(GW_LOGINS, "logins_total", "result=\"ok\"",                              \
      "Login tokens presented by clients.")                                    \
    X(GW_LOGINS_FAILED, "logins_total", "result=\"failed\"",                   \
      "Login tokens presented by clients.")                                    \
    X(GW_SUBSCRIBES, "subscribes_total", NULL,                                 \
      "Group subscriptions made by clients.")                                  \
    X(GW_BROADCASTS, "broadcasts_total", NULL,                                 \
      "Group messages broadcast to clients, counted once for each event loop " \
      "that has subscribers.")                                                 \
    X(GW_RESUMED, "sessions_resumed_total", "result=\"resumed\"",              \
      "Attempts by clients to resume a session.")                              \
    X(GW_RESUME_REFUSED, "sessions_resumed_total", "result=\"refused\"",       \
      "Attempts by clients to resume a session.")                              \
    X(GW_SESSIONS_EXPIRED, "sessions_expired_total", NULL,                     \
      "Sessions that expired because their client did not reconnect in time.") \
    X(GW_SESSIONS_DROPPED, "sessions_dropped_total", NULL,                     \
      "Sessions dropped early because too many were waiting for their "        \
      "clients to reconnect.")

#define GW_GAUGE_LIST(X)                                                       \
    X(GW_CONNECTIONS, "connections", NULL, "Open connections.")                \
    X(GW_WEBSOCKETS, "websockets", NULL, "Open WebSockets.")                   \
    X(GW_STREAMS, "event_streams", NULL,                                       \
      "Open streams of server-sent events.")                                   \
    X(GW_DETACHED, "sessions_detached", NULL,                                  \
      "Sessions waiting for their client to reconnect.")                       \
    X(GW_QUEUED_BYTES, "queued_bytes", NULL,                                   \
      "Bytes waiting to be written to clients.")                               \
    X(GW_KEPT_BYTES, "kept_bytes", NULL,                                       \
      "Bytes that were sent and are retained until the client acknowledges "   \
      "them.")

#define GW_NAME(id, name, labels, help) id,
enum gw_counter { GW_COUNTER_LIST(GW_NAME) GW_COUNTERS };
enum gw_gauge { GW_GAUGE_LIST(GW_NAME) GW_GAUGES };
#undef GW_NAME

#endif /* GW_NET_COUNTERS_H */
