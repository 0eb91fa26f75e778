/* SPDX-License-Identifier: Apache-2.0 */
/* test_snapshot.c - counts how much of a large directory one round of a node's
 * loop encodes or applies. */
#include "tests/node/fixture.h"

#define USERS 500
#define ROOMS 80
/* The whole directory has more than four times as many bytes. */
#define ROUND_BYTES_MAX (100 * 1024)

struct progress {
    uint64_t bytes; /* that were queued or received */
    bool is_ready;
};

static void add_peer(const ht_peer_info *peer, void *arg)
{
    struct progress *p = arg;
    uint64_t made = peer->sent_bytes > peer->outbox_bytes ? peer->sent_bytes
                                                          : peer->outbox_bytes;

    p->bytes += made + peer->received_bytes;
    p->is_ready |= strcmp(peer->state, "ready") == 0;
}

static void run_round(ht_node *node, struct progress *p)
{
    uint64_t before = p->bytes;

    (void)ht_node_poll(node, 0);
    *p = (struct progress){};
    ht_peer_each(node, add_peer, p);
    assert_in_range(p->bytes, 0, before + ROUND_BYTES_MAX);
}

static ht_err ignore(ht_actor *, const ht_msg *, ht_call)
{
    return HT_OK;
}

static const char *numbered(const char *stem, int number)
{
    static char text[32];

    snprintf(text, sizeof(text), "%s%d", stem, number);
    return text;
}

static void fill(ht_node *node)
{
    static const ht_behavior user = {.handle = ignore};
    ht_ref ref;

    for (int i = 0; i < USERS; i++) {
        const ht_actor_spec spec = {.name = numbered("u", i),
                                    .behavior = &user};

        CHECK_OK(ht_spawn(node, &spec, &ref));
        for (int room = 0; room < ROOMS; room++) {
            CHECK_OK(ht_group_join(node, NULL, numbered("room", room), ref));
        }
    }
}

static ht_node *start_polled(ht_config config, bool hidden)
{
    config.threads = 0;
    config.single_threaded = true;
    config.hidden = hidden;
    config.port = hidden ? 0 : HT_PORT_ANY;
    return node_start(&config);
}

static void meet(ht_encryption encryption, bool hidden)
{
    struct log log = LOG_INIT;
    ht_node *hub = start_polled(node_config("hub", encryption, &log), false);
    ht_node *peer = start_polled(node_config("peer", encryption, &log), hidden);
    struct progress sent = {}, received = {};
    uint64_t until_ms = clock_ms() + PATIENCE_MS;

    fill(hub);
    CHECK_OK(ht_connect(peer, numbered("127.0.0.1:", ht_node_port(hub)), NULL));
    while (!received.is_ready) {
        CHECK(clock_ms() < until_ms);
        /* The hub runs ahead, so that more waits than the peer should read. */
        for (int i = 0; i < 4; i++) {
            run_round(hub, &sent);
        }
        run_round(peer, &received);
    }
    CHECK(received.bytes / 4 > ROUND_BYTES_MAX);
    for (int i = 0; i < ROOMS; i++) {
        assert_int_equal(
            ht_group_members(peer, NULL, numbered("room", i), NULL, 0), USERS);
    }
    node_abandon(peer);
    node_abandon(hub);
    log_fini(&log);
}

TEST(test_nodes_exchange_a_directory_in_slices)
{
    meet(HT_ENCRYPT_COOKIE, false);
    meet(HT_ENCRYPT_NONE, false);
}

TEST(test_a_client_gets_a_directory_in_slices)
{
    meet(HT_ENCRYPT_COOKIE, true);
    meet(HT_ENCRYPT_NONE, true);
}

CHECK_MAIN(NULL, NULL)
