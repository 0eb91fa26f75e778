/* SPDX-License-Identifier: Apache-2.0 */
/* web.h - a fixture that runs a gateway on its own node, and a low-level client
 * that lets tests violate HTTP and WebSocket. */
#ifndef TESTS_GATEWAY_WEB_H
#define TESTS_GATEWAY_WEB_H

#include <hardtack/gateway.h>

#include "tests/node/fixture.h"

/* ---- a gateway ---------------------------------------------------------- */

struct gate {
    struct log log;
    struct echo echo; /* the actor "echo" */
    ht_node *node;
    ht_gateway *gateway;
    int port;
};

/* Starts a node with an echo actor and a gateway.  `config` may be NULL.  By
 * default, clients may use "echo", "nobody", "client-*" and all groups without
 * logging in. */
void gate_start(struct gate *gate, const ht_gateway_config *config);
void gate_stop(struct gate *gate);
/* Returns the value of a metric.  `name` must include any labels. */
unsigned long gate_metric(struct gate *gate, const char *name);
/* Writes a token key to a new file, using `path` as a template for mkstemp().
 * Returns a token for the user "ada", which the caller must free(). */
char *gate_token(char *path);

/* ---- a client ----------------------------------------------------------- */

enum {
    OP_CONTINUE = 0,
    OP_TEXT = 1,
    OP_BINARY = 2,
    OP_CLOSE = 8,
    OP_PING = 9,
    OP_PONG = 10,
    OP_END = 255, /* the connection is closed */
    FIN = 0x80,
    RSV1 = 0x40,
};

struct web {
    int fd;
    char *buf;
    size_t len, cap;
    bool head; /* the request was HEAD, so expect no body */
};

struct web_frame {
    unsigned op, flags;
    size_t len;
    char data[70000];
};

void web_open(struct web *web, int port);
void web_close(struct web *web);
/* Returns the gateway's own descriptor for this connection. */
int web_other_end(const struct web *web);
void web_send(struct web *web, const void *data, size_t len);
void web_say(struct web *web, const char *text);
/* Reads a whole HTTP response into `buf`, and returns its status.  Returns 0 if
 * the connection closes first. */
unsigned web_answer(struct web *web, char *buf, size_t len);
/* Sends one request on a new connection, and returns as web_answer() does. */
unsigned web_ask(int port, const char *request, char *buf, size_t len);
/* Checks that the gateway closes the connection without sending more data. */
void web_expect_end(struct web *web);

/* Requests a WebSocket upgrade, and returns the response's status.  `more`
 * holds extra header lines, each ending in CRLF. */
unsigned web_upgrade(struct web *web, const char *more, char *buf, size_t len);
/* Opens a connection and upgrades it to a WebSocket. */
void web_socket(struct web *web, int port);
/* Sends a masked frame.  `first` is its first byte: the flags and the
 * opcode. */
void web_frame(struct web *web, unsigned first, const void *data, size_t len);
void web_text(struct web *web, const char *text);
/* Reads the next frame.  Its op is OP_END if the connection has closed. */
void web_next(struct web *web, struct web_frame *frame);
/* Checks that the next frame is text, and contains each of the space-separated
 * words in `has`. */
void web_expect(struct web *web, const char *has);
/* Checks that the next frame is a close frame with this code, and that the
 * connection then ends. */
void web_expect_close(struct web *web, unsigned code);
/* Reads the next frame as a JSON object, and copies its string field `name` to
 * `value`. */
void web_field(struct web *web, const char *name, char *value, size_t len);

#endif /* TESTS_GATEWAY_WEB_H */
