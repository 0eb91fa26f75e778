/* SPDX-License-Identifier: Apache-2.0 */
/* attached.c - a server and its client for release 0.5.0, whose main threads
 * have mailboxes.  Do not adapt it to a later release.
 *
 *   attached COOKIE            serves, and prints its port
 *   attached COOKIE ADDRESS    checks the server's answers */
#include <hardtack.h>
#include <hardtack/layer.h>

#include <poll.h>
#include <string.h>

#include "must.h"

#define PATIENCE_MS 60000

static ht_node *node;
static ht_actor *self;

static ht_err tell_vouched(ht_actor *judge, const ht_msg *, ht_call call)
{
    ht_reply_ok(judge, call, ht_is_vouched(judge) ? "y" : "n", 1);
    return HT_OK;
}

static void answer(const ht_msg *msg, ht_call call)
{
    ht_bytes args = ht_msg_args(msg);

    if (call.id != 0) {
        ht_reply_ok(self, call, args.data, args.len);
    } else {
        MUST(!ht_cast(node, ht_msg_from(msg), "Pong", NULL, 0));
    }
}

static void serve(void)
{
    static const ht_behavior judge = {.handle = tell_vouched};
    const ht_actor_spec spec = {.name = "judge", .behavior = &judge};
    struct pollfd mailbox = {.events = POLLIN};
    ht_received got;
    ht_err err = HT_OK;

    MUST(!ht_spawn(node, &spec, NULL));
    mailbox.fd = ht_attach_fd(self);
    fprintf(stderr, "serves on port %d\n", ht_node_port(node));
    while (err != HT_ECANCELLED && poll(&mailbox, 1, -1) == 1) {
        err = ht_receive_any(self, 0, &got);
        if (err == HT_OK && got.msg != NULL) {
            answer(got.msg, got.call);
        }
    }
}

static bool answers(const char *name, const char *data, size_t len)
{
    const ht_dest to = {.name = name, .timeout_ms = PATIENCE_MS};
    ht_reply reply;
    bool same = !ht_ask_wait(node, &to, "Ask", data, len, &reply) &&
                reply.len == len && memcmp(reply.data, data, len) == 0;

    ht_reply_fini(&reply);
    return same;
}

static void ask(const char *address)
{
    /* A new link sends this in small fragments, since its rate is unknown. */
    static char large[100000];
    ht_received got;

    for (size_t i = 0; i < sizeof large; i++) {
        large[i] = (char)(i % 127);
    }
    MUST(!ht_connect_wait(node, address, NULL));
    MUST(answers("server", large, sizeof large));
    MUST(answers("judge", "n", 1));
    ht_send_vouched(true);
    MUST(answers("judge", "y", 1));
    ht_send_vouched(false);
    MUST(!ht_cast_to(node, &(ht_dest){.name = "server"}, "Ping", NULL, 0));
    MUST(!ht_receive_any(self, PATIENCE_MS, &got));
    MUST(got.msg != NULL && strcmp(ht_msg_variant(got.msg), "Pong") == 0);
}

int main(int argc, char **argv)
{
    const char *name = argc > 2 ? "client" : "server";
    ht_listener_config at = {.address = "127.0.0.1", .port = HT_PORT_ANY};
    ht_config config = {.name = name,
                        .cookie_file = argv[1],
                        .listeners = &at,
                        .listeners_count = 1};

    MUST(!ht_node_start(&config, &node));
    MUST(!ht_attach(node, &(ht_actor_spec){.name = name}, &self));
    if (argc > 2) {
        ask(argv[2]);
    } else {
        serve();
    }
    ht_detach(self);
    ht_node_free(node);
    return 0;
}
