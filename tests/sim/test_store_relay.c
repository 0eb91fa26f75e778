/* SPDX-License-Identifier: Apache-2.0 */
/* test_store_relay.c - a node uses the store, global names and singletons
 * although it cannot reach the leader. */
#include <hardtack/kv.h>
#include <hardtack/layer.h>
#include <hardtack/metrics.h>
#include <hardtack/node.h>
#include <hardtack/raft.pb-c.h>
#include <hardtack/test.h>

#include "sim/cluster.h"
#include "tests/lib/check.h"
#include "tests/sim/store_calls.h"

#define MEMBERS 3
#define A       MEMBERS /* two nodes without a member */
#define B       (MEMBERS + 1)
#define SEEDS   3
/* After this time, nodes have given up the links that are partitioned. */
#define GIVEN_UP_MS 30000

static void run(void (*test)(ht_sim *sim, void *arg))
{
    ht_sim_test(&(ht_sim_config){.nodes = B + 1, .members = MEMBERS}, SEEDS,
                test);
}

static void keep_one_link(ht_sim *sim, unsigned node, unsigned member)
{
    for (unsigned other = 0; other <= B; other++) {
        ht_sim_partition(sim, node, other, other != member);
    }
}

static bool transfer(ht_sim *sim, unsigned member)
{
    Hardtack__Raft__NodeRequest request = HARDTACK__RAFT__NODE_REQUEST__INIT;
    ht_node *node = ht_sim_node(sim, member);
    ht_args args = HT_ARGS_INIT;
    ht_reply reply = {};
    ht_raft_status status;

    request.node = (char *)(uintptr_t)ht_node_name(node);
    ht_args_message(&args, &request.base);
    (void)!ht_args_call_wait(node, ht_whereis(node, "hardtack.raft.kv"),
                             "RaftTransfer", &args, 0, &reply);
    ht_reply_fini(&reply);
    ht_sim_run(sim, 500);
    ht_raft_status_get(ht_kv_raft(sim->programs[member].states[1]), &status);
    return status.role == HT_RAFT_LEADER;
}

static void let_lead(ht_sim *sim, unsigned member)
{
    for (unsigned tries = 1; !transfer(sim, member); tries++) {
        HT_SIM_CHECK(sim, tries < 10);
    }
}

/* ---- keys, leases, locks and watches ------------------------------------ */

static uint64_t seen; /* the latest revision that the watch has reported */

static void on_change(ht_actor *, const ht_kv_event *event, void *)
{
    seen = event->value.revision;
}

static ht_err watch(ht_actor *self, void *)
{
    return ht_kv_watch_start(
        self, &(ht_kv_watch_spec){.key = "key", .on_event = on_change}, NULL);
}

static bool has_seen(void *revision)
{
    return seen == *(uint64_t *)revision;
}

static void use_store(ht_sim *sim, unsigned node)
{
    uint64_t lease = store_grant(sim, node, 10000), token;
    uint64_t revision = store_put(sim, node, "key", "value");

    HT_SIM_CHECK(sim, store_has(sim, node, "key", "value"));
    HT_SIM_OK(sim, store_lock(sim, node, lease, &token));
    HT_SIM_CHECK(sim, store_lock(sim, node, lease, &token) == HT_EEXIST);
    HT_SIM_CHECK(sim, store_keeps(sim, node, lease));
    HT_SIM_OK(sim, ht_kv_del(ht_sim_node(sim, node), NULL, "lock"));
    HT_SIM_CHECK(sim, ht_sim_until(sim, has_seen, &revision, 15000));
}

static void one_link_is_enough(ht_sim *sim, void *)
{
    keep_one_link(sim, A, ht_sim_random(sim, MEMBERS));
    ht_sim_run(sim, GIVEN_UP_MS);
    CHECK_OK(ht_probe_run(ht_probe_new(sim, A, NULL), watch, NULL));
    for (unsigned i = 0; i < 2 * MEMBERS; i++) {
        let_lead(sim, i % MEMBERS);
        use_store(sim, A);
    }
}

TEST(test_one_link)
{
    run(one_link_is_enough);
}

/* The user is the member that is cut off, or a node that has no other member.
 * It must get along both before and after the link is given up. */
static void cut_from_the_leader(ht_sim *sim, void *)
{
    keep_one_link(sim, A, 2);
    ht_sim_run(sim, GIVEN_UP_MS);
    for (unsigned user = 2; user <= A; user++) {
        ht_probe *probe = ht_probe_new(sim, user, NULL);

        let_lead(sim, 0);
        CHECK_OK(ht_probe_run(probe, watch, NULL));
        use_store(sim, user);
        ht_sim_partition(sim, 2, 0, true);
        for (unsigned i = 0; i < 8; i++) {
            ht_sim_run(sim, 2000 + ht_sim_random(sim, 3000));
            use_store(sim, user);
        }
        CHECK_OK(ht_kill(ht_sim_node(sim, user), ht_probe_ref(probe)));
        ht_sim_partition(sim, 2, 0, false);
        ht_sim_run(sim, 10000);
    }
}

TEST(test_cut_member)
{
    run(cut_from_the_leader);
}

static void count_keys(ht_actor *, const ht_reply *reply, void *ret_count)
{
    ProtobufCMessage *page;

    CHECK_OK(hts_kv_read_reply(reply, &hardtack__kv__range_reply__descriptor,
                               &page));
    *(size_t *)ret_count = ((RangeReply *)(void *)page)->n_kvs;
    protobuf_c_message_free_unpacked(page, NULL);
}

/* Lists all keys for a caller that may not see the records of entities. */
static ht_err list_restricted(ht_actor *self, void *ret_count)
{
    const RangeRequest request = HARDTACK__KV__RANGE_REQUEST__INIT;
    ht_args args = HT_ARGS_INIT;
    ht_err err;

    ht_args_message(&args, &request.base);
    ht_send_restricted(HT_RESTRICT_RECORDS);
    err = ht_call_name_async(self, NULL, "hardtack.kv", "Range", args.data,
                             args.len, 0, count_keys, ret_count, NULL);
    ht_send_restricted(0);
    ht_args_fini(&args);
    return err;
}

/* It is the leader that leaves the records out, so the relay must pass the
 * restriction on. */
static void restriction_passes_the_relay(ht_sim *sim, void *)
{
    size_t count = 0;

    let_lead(sim, 0);
    keep_one_link(sim, A, 2);
    ht_sim_run(sim, GIVEN_UP_MS);
    (void)store_put(sim, A, "key", "");
    (void)store_put(sim, A, "hardtack/entity-state/cart/bob", "");
    CHECK_OK(ht_probe_run(ht_probe_new(sim, A, NULL), list_restricted, &count));
    ht_sim_run(sim, 6000);
    HT_SIM_CHECK(sim, count == 1);
}

TEST(test_restricted_caller)
{
    run(restriction_passes_the_relay);
}

static void add_waiting(const ht_sample *sample, void *sum)
{
    if (strcmp(sample->name, "hardtack_store_requests_waiting") == 0) {
        *(unsigned *)sum += (unsigned)sample->value;
    }
}

static unsigned waiting_at(ht_sim *sim, unsigned node)
{
    unsigned sum = 0;

    CHECK_OK(ht_metric_each(ht_sim_node(sim, node), add_waiting, &sum));
    return sum;
}

static void cancel_passes_the_relay(ht_sim *sim, void *)
{
    ht_probe *probe = ht_probe_new(sim, A, NULL);

    let_lead(sim, 0);
    keep_one_link(sim, A, 2);
    ht_sim_partition(sim, 2, 0, true);
    ht_sim_run(sim, GIVEN_UP_MS);
    CHECK_OK(ht_probe_run(probe, watch, NULL));
    ht_sim_run(sim, 3000);
    HT_SIM_CHECK(sim, waiting_at(sim, 2) == 1);
    CHECK_OK(ht_kill(ht_sim_node(sim, A), ht_probe_ref(probe)));
    ht_sim_run(sim, 200);
    HT_SIM_CHECK(sim, waiting_at(sim, 2) == 0);
}

TEST(test_cancelled_watch)
{
    run(cancel_passes_the_relay);
}

/* ---- global names and singletons ---------------------------------------- */

static unsigned running, started, casts;

static ht_err begin(ht_actor *, void *)
{
    CHECK(++running == 1);
    started++;
    return HT_OK;
}

/* A call gets the number of the node.  A cast is returned to its sender. */
static ht_err serve(ht_actor *self, const ht_msg *msg, ht_call call)
{
    ht_node *node = ht_actor_node(self);
    uint8_t number = (uint8_t)ht_sim_number(node);

    if (call.id != 0) {
        (void)ht_reply_ok(self, call, &number, 1);
    } else if (strcmp(ht_msg_variant(msg), "Count") == 0) {
        casts++;
        (void)!ht_cast(node, ht_msg_from(msg), "Count", NULL, 0);
    }
    return HT_OK;
}

static void end(ht_actor *, const ht_exit *)
{
    running--;
}

/* Returns the ref by which A has reached the singleton on that node. */
static ht_ref reach(ht_sim *sim, unsigned holder)
{
    ht_node *node = ht_sim_node(sim, A);
    ht_reply reply = {};
    ht_ref ref, again;

    casts = 0;
    HT_SIM_OK(sim, ht_whereis_global(node, "one", &ref, NULL));
    HT_SIM_OK(sim, ht_cast(node, ref, "Count", NULL, 0));
    HT_SIM_OK(sim, ht_call_wait(node, ref, "Where", NULL, 0, 0, &reply));
    HT_SIM_CHECK(sim, casts == 1 && *(const uint8_t *)reply.data == holder);
    ht_reply_fini(&reply);
    HT_SIM_OK(sim, ht_whereis_global(node, "one", &again, NULL));
    HT_SIM_CHECK(sim, casts == 1 && ht_ref_equal(ref, again));
    return ref;
}

/* B's member is A's, or another one.  Then the singleton moves to a member. */
static void singleton_is_reached(ht_sim *sim, void *)
{
    static const ht_behavior behavior = {
        .init = begin, .handle = serve, .terminate = end};
    const ht_actor_spec spec = {.name = "one", .behavior = &behavior};
    ht_reply reply = {};
    ht_ref ref;

    started = 0;
    keep_one_link(sim, A, 0);
    keep_one_link(sim, B, sim->config.seed % 2);
    ht_sim_run(sim, GIVEN_UP_MS);
    if (sim->config.seed % 3 == 0) { /* as on a hidden node */
        CHECK_OK(ht_kill(ht_sim_node(sim, B),
                         ht_whereis(ht_sim_node(sim, B), "hardtack.admin")));
    }
    CHECK_OK(ht_singleton_start(ht_sim_node(sim, B), &spec));
    ht_sim_run(sim, 3000);
    CHECK_OK(ht_singleton_start(ht_sim_node(sim, 2), &spec));
    for (unsigned i = 0; i < 2 * MEMBERS; i++) {
        let_lead(sim, i % MEMBERS);
        ht_sim_run(sim, 2000);
        ref = reach(sim, B);
    }
    HT_SIM_CHECK(sim, started == 1);

    CHECK_OK(ht_singleton_stop(ht_sim_node(sim, B), "one"));
    ht_sim_run(sim, 3000);
    HT_SIM_CHECK(sim, ht_call_wait(ht_sim_node(sim, A), ref, "Where", NULL, 0,
                                   0, &reply) == HT_ENOPROC);
    ht_reply_fini(&reply);
    (void)reach(sim, 2);
}

TEST(test_singleton)
{
    run(singleton_is_reached);
}

/* A stand-in would let A administer node 1 with the rights of node 0. */
static void own_actors_have_no_stand_in(ht_sim *sim, void *)
{
    ht_node *holder = ht_sim_node(sim, 1), *node = ht_sim_node(sim, A);
    ht_ref ref;

    keep_one_link(sim, A, 0);
    ht_sim_run(sim, GIVEN_UP_MS);
    HT_SIM_OK(sim,
              ht_register_global(holder, "admin",
                                 ht_whereis(holder, "hardtack.admin"), NULL));
    HT_SIM_OK(sim,
              ht_register_global(holder, "raft",
                                 ht_whereis(holder, "hardtack.raft.kv"), NULL));
    HT_SIM_OK(sim, ht_whereis_global(node, "admin", &ref, NULL));
    HT_SIM_CHECK(sim, !ht_is_alive(node, ref));
    HT_SIM_OK(sim, ht_whereis_global(node, "raft", &ref, NULL));
    HT_SIM_CHECK(sim, !ht_is_alive(node, ref));
}

TEST(test_own_actors)
{
    run(own_actors_have_no_stand_in);
}

/* ---- readiness ---------------------------------------------------------- */

static bool is_ready(ht_sim *sim, unsigned node)
{
    char why[256];

    return !ht_node_fault(ht_sim_node(sim, node), NULL, why, sizeof(why));
}

/* A stands for a gateway whose rules name the store. */
static void gateway_needs_a_leader(ht_sim *sim, void *)
{
    keep_one_link(sim, A, 2);
    ht_sim_kill(sim, 2);
    (void)store_put(sim, B, "key", "");
    CHECK_OK(ht_probe_cast(ht_probe_new(sim, A, NULL),
                           ht_whereis(ht_sim_node(sim, A), "hardtack.kv"),
                           HTI_KV_NEEDED, NULL, 0));
    ht_sim_run(sim, 1);
    HT_SIM_CHECK(sim, !is_ready(sim, A));
    HT_SIM_OK(sim, ht_sim_start(sim, 2));
    ht_sim_run(sim, GIVEN_UP_MS);
    HT_SIM_CHECK(sim, is_ready(sim, A));

    ht_sim_kill(sim, 0);
    ht_sim_kill(sim, 1);
    ht_sim_run(sim, 7000);
    HT_SIM_CHECK(sim,
                 !is_ready(sim, A) && is_ready(sim, B) && is_ready(sim, 2));
    HT_SIM_OK(sim, ht_sim_start(sim, 0));
    ht_sim_run(sim, 15000);
    HT_SIM_CHECK(sim, is_ready(sim, A));
}

TEST(test_readiness)
{
    run(gateway_needs_a_leader);
}

CHECK_MAIN(NULL, NULL)
