/* SPDX-License-Identifier: Apache-2.0 */
/* large_calls.c - makes a few large calls, one at a time, on new links that are
 * mostly idle.  It prints how many were answered.
 *
 *   large_calls COOKIE */
#include <hardtack.h>

#include "must.h"

static ht_node *start(const char *name, const char *cookie)
{
    ht_listener_config at = {.address = "127.0.0.1", .port = HT_PORT_ANY};
    ht_config config = {.name = name,
                        .cookie_file = cookie,
                        .fast_kdf = true,
                        .log_level = HT_LOG_ERROR,
                        .listeners = &at,
                        .listeners_count = 1};
    ht_node *node;

    MUST(!ht_node_start(&config, &node));
    return node;
}

static ht_err handle(ht_actor *self, const ht_msg *, ht_call call)
{
    ht_reply_ok(self, call, NULL, 0);
    return HT_OK;
}

static bool put_after(ht_node *node, unsigned idle_ms, size_t len)
{
    static char data[15000000];
    const ht_dest to = {.name = "archive", .timeout_ms = 10000};
    ht_reply reply;
    ht_err err;

    usleep(idle_ms * 1000);
    err = ht_ask_wait(node, &to, "Put", data, len, &reply);
    if (err != HT_OK) {
        fprintf(stderr, "%zu bytes: %s\n", len, ht_errname(err));
    }
    ht_reply_fini(&reply);
    return err == HT_OK;
}

int main(int argc, char **argv)
{
    static const ht_behavior archive = {.handle = handle};
    const ht_actor_spec spec = {.name = "archive", .behavior = &archive};
    ht_node *server = start("server", argv[argc - 1]);
    char address[32], name[32];
    int answered = 0;

    MUST(!ht_spawn(server, &spec, NULL));
    snprintf(address, sizeof address, "127.0.0.1:%d", ht_node_port(server));
    for (size_t round = 0; round < 20; round++) {
        ht_node *client;

        snprintf(name, sizeof name, "client%zu", round);
        client = start(name, argv[argc - 1]);
        MUST(!ht_connect_wait(client, address, NULL));
        for (int i = 0; i < 2; i++) {
            answered += put_after(client, 150, 70000 + 6000 * round);
        }
        answered += put_after(client, 150, 15000000);
        ht_node_free(client);
    }
    printf("%d answered\n", answered);
    ht_node_free(server);
    return 0;
}
