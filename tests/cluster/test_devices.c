/* SPDX-License-Identifier: Apache-2.0 */
/* test_devices.c - a hub and its devices: hidden nodes that resume, and links
 * with their own heartbeat and silence.  The nodes' own times are 1 s and 5 s.
 */
#include "cluster/state/state.h"
#include "tests/lib/check.h"
#include "tests/lib/probe.h"

#define ROLE_COOKIE "the cookie of the role"

static const struct hti_link_times thrifty = {60000, 200000};

static struct pipe_world *w;
static struct pipe_node *hub, *device;
static struct probe at_hub, at_device;

static void set_role_times(struct hti_link_times times)
{
    const ht_role_times roles[] = {{.role = "zone", .heartbeat_ms = 1},
                                   {.role = "other", .heartbeat_ms = 1},
                                   {.role = "edge",
                                    .heartbeat_ms = times.heartbeat_ms,
                                    .silence_ms = times.silence_ms}};

    CHECK_OK(hti_cluster_set_role_times(hub->cluster, roles, 3));
}

static void start(struct pipe_opts opts)
{
    pipe_free(w);
    w = pipe_new(1);
    hub = pipe_start(w, "hub", &(struct pipe_opts){.role_cookie = ROLE_COOKIE});
    device = pipe_start(w, "device", &opts);
    at_hub = at_device = (struct probe){};
    CHECK_OK(probe_spawn(hub, "server", false, &at_hub));
    CHECK_OK(probe_spawn(device, "client", false, &at_device));
    CHECK_OK(probe_watch_nodes(hub, &at_hub));
    CHECK_OK(probe_watch_nodes(device, &at_device));
}

static void
dial(struct pipe_node *from, const char *address, struct hti_link_times times)
{
    const struct hti_target target = {
        .address = address, .encryption = HT_ENCRYPT_NONE, .times = times};

    CHECK_OK(hti_cluster_connect(from->cluster, &target, false, NULL, NULL));
    pipe_run(w, 2000);
}

static int end(void **)
{
    pipe_free(w);
    w = NULL;
    return 0;
}

static const struct hti_link *link_of(const struct pipe_node *node,
                                      const char *peer)
{
    const struct hti_link *link;

    TAILQ_FOREACH (link, &node->cluster->links, entry) {
        if (link->is_ready && strcmp(link->name, peer) == 0) {
            return link;
        }
    }
    fail();
    abort();
}

/* Returns the bytes that the hub and a peer exchange in ten idle minutes. */
static uint64_t idle_bytes(const char *peer)
{
    const struct hti_link *link = link_of(hub, peer);
    uint64_t before = link->stream.out.end + link->stream.received;

    pipe_run(w, 600000);
    return link->stream.out.end + link->stream.received - before;
}

static void fall_silent(void)
{
    pipe_set_listening(hub, false);
    pipe_set_listening(device, false);
    pipe_stall(hub, device, true);
    pipe_stall(device, hub, true);
}

/* ---- times -------------------------------------------------------------- */

TEST(test_a_hub_uses_a_slow_heartbeat_only_for_the_peers_of_a_role)
{
    start((struct pipe_opts){.cookie = ROLE_COOKIE});
    set_role_times(thrifty);
    dial(device, "hub:1", thrifty);
    dial(pipe_start(w, "server", NULL), "hub:1", (struct hti_link_times){});
    assert_in_range(idle_bytes("device@test"), 500, 2000);
    assert_in_range(idle_bytes("server@test"), 30000, 120000);
    assert_int_equal(at_hub.broken + at_device.broken, 0);

    fall_silent();
    pipe_run(w, 139000);
    assert_int_equal(at_hub.downs_of_nodes + at_device.downs_of_nodes, 0);
    pipe_run(w, 62000);
    CHECK(at_hub.downs_of_nodes > 0 && at_device.downs_of_nodes > 0);
}

TEST(test_a_peer_cannot_lengthen_the_times)
{
    start((struct pipe_opts){.cookie = ROLE_COOKIE});
    dial(device, "hub:1", thrifty);
    CHECK(idle_bytes("device@test") > 15000);
    fall_silent();
    pipe_run(w, 5100);
    CHECK(at_hub.downs_of_nodes > 0);
}

TEST(test_the_times_of_a_role_change_while_its_link_is_up)
{
    start((struct pipe_opts){.cookie = ROLE_COOKIE});
    /* The device's own pings would hide a silence. */
    dial(device, "hub:1", (struct hti_link_times){3600000, 7200000});
    set_role_times(thrifty);
    CHECK(idle_bytes("device@test") < 2000);
    pipe_run(w, 30000);
    set_role_times((struct hti_link_times){});
    CHECK(idle_bytes("device@test") > 15000);
    assert_int_equal(at_hub.downs_of_nodes, 0);
}

TEST(test_a_target_gives_its_times_to_a_link_that_the_peer_has_dialled)
{
    start((struct pipe_opts){});
    dial(device, "hub:1", thrifty);
    dial(hub, "device:1", thrifty);
    CHECK(idle_bytes("device@test") < 2000);
    pipe_break(hub, device);
    CHECK(idle_bytes("device@test") < 2500);
    assert_int_equal(at_hub.resumed, 1);
}

/* ---- signs of life ------------------------------------------------------ */

/* Reports bytes that cannot be decrypted yet, as the transport does. */
static void trickle(const struct hti_link *link, unsigned seconds)
{
    for (unsigned i = 0; i < seconds && at_hub.downs_of_nodes == 0; i++) {
        CHECK_OK(hti_link_conn_heard(link->writer, pipe_now_ms(w)));
        pipe_run(w, 1000);
    }
}

TEST(test_the_bytes_of_an_unfinished_record_keep_a_link_alive)
{
    start((struct pipe_opts){});
    dial(device, "hub:1", (struct hti_link_times){});
    pipe_set_listening(hub, false);
    pipe_stall(device, hub, true);
    pipe_run(w, 3500);
    assert_int_equal(at_hub.broken, 1);
    trickle(link_of(hub, "device@test"), 30);
    assert_int_equal(at_hub.downs_of_nodes, 0);
    assert_int_equal(at_hub.resumed, 1);
}

static uint32_t packets;

static uint32_t count_packets(void *)
{
    return packets;
}

TEST(test_packets_behind_a_lost_one_keep_a_link_alive)
{
    static struct hti_link_io io;
    struct hti_link_conn *conn;

    start((struct pipe_opts){});
    dial(device, "hub:1", (struct hti_link_times){});
    conn = link_of(hub, "device@test")->writer;
    io = *conn->io;
    io.out_of_order = count_packets;
    conn->io = &io;
    pipe_set_listening(hub, false);
    pipe_stall(device, hub, true);
    for (packets = 1; packets < 30; packets++) {
        pipe_run(w, 1000);
    }
    assert_int_equal(at_hub.downs_of_nodes, 0);
    pipe_run(w, 7000);
    CHECK(at_hub.downs_of_nodes > 0);
}

TEST(test_unfinished_records_do_not_prolong_a_handshake)
{
    struct pipe_end *stranger;
    char byte;

    start((struct pipe_opts){});
    stranger = pipe_raw(hub);
    pipe_settle(w);
    trickle(TAILQ_FIRST(&hub->cluster->links), 6);
    assert_int_equal(pipe_raw_read(stranger, &byte, 1), -1);
    pipe_raw_close(stranger);
}

/* ---- hidden nodes ------------------------------------------------------- */

TEST(test_a_hidden_node_resumes_only_if_it_is_told_to)
{
    for (unsigned always = 0; always <= 1; always++) {
        start((struct pipe_opts){.hidden = true, .resumes_if_hidden = always});
        dial(device, "hub:1", (struct hti_link_times){});
        CHECK_OK(probe_call(device, &at_device, ht_find(device->node, "server"),
                            "hold", "", HT_INFINITE));
        pipe_run(w, 20);
        pipe_break(device, hub);
        pipe_run(w, 500);
        assert_int_equal(at_device.replies, !always);
        (void)probe_reply_held(hub, &at_hub);
        pipe_run(w, 20);
        assert_int_equal(at_device.reply_err, always ? HT_OK : HT_ENODEDOWN);
    }
}

/* Otherwise a fleet that loses its network would delay the news that a member
 * is down. */
TEST(test_silent_clients_do_not_make_their_hub_feel_cut_off)
{
    const struct pipe_opts opts = {.hidden = true, .resumes_if_hidden = true};
    struct pipe_node *client;

    start((struct pipe_opts){});
    client = pipe_start(w, "client", &opts);
    dial(device, "hub:1", thrifty);
    dial(client, "hub:1", thrifty);
    fall_silent();
    pipe_stall(client, hub, true);
    pipe_run(w, 5100);
    assert_int_equal(hti_rt_find_node(hub->node, "device@test"), 0);
}

/* The hub forgets a hidden node with its link, and so its generation too. */
TEST(test_a_hidden_node_learns_at_once_that_it_was_given_up)
{
    start((struct pipe_opts){.hidden = true, .resumes_if_hidden = true});
    dial(device, "hub:1", thrifty);
    for (unsigned i = 1; i <= 3; i++) {
        pipe_leave(device, hub);
        pipe_run(w, 1000);
        assert_int_equal(at_device.ups, 1 + i);
        assert_int_equal(at_hub.ups, 1 + i);
    }
}

static bool knows_hub(void *)
{
    return hti_rt_find_node(device->node, "hub@test") != 0;
}

TEST(test_a_hub_that_has_forgotten_a_hidden_node_handles_nothing_twice)
{
    const struct hti_target target = {
        .address = "hub:1", .encryption = HT_ENCRYPT_NONE, .times = thrifty};

    start((struct pipe_opts){.hidden = true, .resumes_if_hidden = true});
    pipe_set_latency(w, 10);
    CHECK_OK(hti_cluster_connect(device->cluster, &target, false, NULL, NULL));
    CHECK(pipe_until(w, knows_hub, NULL, 1000));
    pipe_stall(hub, device, true);
    CHECK_OK(ht_cast_name(device->node, "hub@test", "server", "Once", NULL, 0));
    pipe_run(w, 100);
    assert_int_equal(at_hub.casts, 1);
    pipe_leave(device, hub);
    pipe_stall(hub, device, false);
    pipe_run(w, 5000);
    CHECK(link_of(device, "hub@test") != NULL);
    assert_int_equal(at_hub.casts, 1);
}

CHECK_MAIN(NULL, end)
