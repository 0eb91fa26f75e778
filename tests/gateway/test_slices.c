/* SPDX-License-Identifier: Apache-2.0 */
/* A loop writes to a large room in slices.  Other actors run between them, and
 * nothing is lost at a stop. */
#include "addons/gateway/client/client.h"
#include "addons/gateway/net/conn.h"
#include "addons/gateway/net/loop.h"
#include "addons/gateway/net/state.h"
#include "tests/gateway/web.h"

/* The first loop has more than one slice of them. */
#define CLIENTS_OF_A_LOOP 140

static struct gate gate;
static struct web clients[CLIENTS_OF_A_LOOP];
static struct gw_loop *loop;

/* What the neighbour does when it runs between two slices. */
static void (*between_slices)(void);
static uint64_t written_before;
static _Atomic bool has_run_between;

/* The kernel chooses the loop of each connection, so the others are closed. */
static void connect_to_the_loop(struct web *w)
{
    for (;;) {
        uint64_t upgraded = loop->counters[GW_UPGRADED];

        web_socket(w, gate.port);
        web_text(w, "{\"type\":\"subscribe\",\"to\":\"group:g\","
                    "\"msg_id\":\"s\"}");
        web_expect(w, "\"ok\"");
        if (loop->counters[GW_UPGRADED] > upgraded) {
            return;
        }
        web_close(w);
    }
}

static int setup(void **)
{
    ht_gateway_config config = {.connections_per_address_max = 10000};

    gate_start(&gate, &config);
    loop = &gate.gateway->loops[0];
    has_run_between = false;
    for (size_t i = 0; i < CLIENTS_OF_A_LOOP; i++) {
        connect_to_the_loop(&clients[i]);
    }
    return 0;
}

static int teardown(void **)
{
    for (size_t i = 0; i < CLIENTS_OF_A_LOOP; i++) {
        web_close(&clients[i]);
    }
    gate_stop(&gate);
    return 0;
}

static ht_err publish(ht_actor *self, const ht_msg *, ht_call)
{
    written_before = loop->counters[GW_BYTES_OUT];
    (void)ht_group_cast(gate.node, HT_GATEWAY_SCOPE, "g", "", "news", 4);
    return ht_timer_start(self, 0, 0, NULL, NULL);
}

static ht_err look(ht_actor *self, const ht_event *)
{
    if (loop->counters[GW_BYTES_OUT] == written_before) {
        return ht_timer_start(self, 0, 0, NULL, NULL);
    }
    if (!TAILQ_EMPTY(&loop->dirty)) {
        between_slices();
        has_run_between = true;
    }
    return HT_OK;
}

/* The neighbour may miss the pause, so it publishes until it has met one.  Each
 * client must get each message. */
static void publish_until_between_slices(void (*act)(void))
{
    static const ht_behavior behavior = {.handle = publish, .on_event = look};
    ht_actor_spec spec = {.behavior = &behavior, .scheduler = loop->scheduler};

    between_slices = act;
    for (int tries = 0; !has_run_between; tries++) {
        ht_ref neighbour;

        assert_in_range(tries, 0, 100);
        CHECK_OK(ht_spawn(gate.node, &spec, &neighbour));
        CHECK_OK(ht_cast(gate.node, neighbour, "publish", NULL, 0));
        for (size_t i = 0; i < CLIENTS_OF_A_LOOP; i++) {
            web_expect(&clients[i], "\"news\"");
        }
        CHECK_OK(ht_stop_wait(gate.node, neighbour, "done", PATIENCE_MS));
    }
}

static void do_nothing(void)
{
}

TEST(test_a_neighbour_runs_between_the_slices)
{
    publish_until_between_slices(do_nothing);
}

static void stop_the_waiting_clients(void)
{
    struct gw_conn *conn;

    TAILQ_FOREACH (conn, &loop->dirty, dirty_entry) {
        (void)ht_stop(gate.node, conn->client->ref, "enough");
    }
}

TEST(test_a_client_that_is_stopped_gets_its_waiting_messages)
{
    publish_until_between_slices(stop_the_waiting_clients);
}

static void send_a_waiting_client_away(void)
{
    struct gw_conn *conn = TAILQ_FIRST(&loop->dirty);

    conn->told = true;
    conn->away_ms = ht_now_ms(gate.node);
    gw_conn_check_deadlines(conn, conn->away_ms);
}

TEST(test_a_drain_writes_the_waiting_messages_before_it_closes)
{
    publish_until_between_slices(send_a_waiting_client_away);
}

static void stop_the_loop(void)
{
    gate.gateway->stopping = true;
    gw_loop_stop(loop);
}

TEST(test_a_loop_that_stops_writes_the_remaining_slices)
{
    publish_until_between_slices(stop_the_loop);
    for (size_t i = 0; i < CLIENTS_OF_A_LOOP; i++) {
        web_expect_close(&clients[i], 1001);
    }
}

CHECK_MAIN(setup, teardown)
