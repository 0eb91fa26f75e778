/* SPDX-License-Identifier: Apache-2.0 */
/* Typed stubs call all nodes, all members, the member of a key, and a stream,
 * on a simulated cluster with faults.  Each answer is that of the node which
 * the stub names, and each call ends once. */
#include "tests/calls/numbers.pb-c.h"
#include "tests/lib/check.h"
#include "tests/sim/sim_faults.h"

enum { NODES = 4, CLIENT = NODES - 1, ROUNDS = 30, ITEMS = 20 };
enum kind { ALL_NODES, ALL_MEMBERS, BY_KEY, BY_KEY_AGAIN, STREAM, KINDS };

static const ht_dest dests[KINDS] = {
    [ALL_NODES] = {.name = "numbers",
                   .all = true,
                   .tries = 20,
                   .pause_max_ms = 20,
                   .timeout_ms = 2000},
    [ALL_MEMBERS] = {.group = "g", .all = true, .timeout_ms = 2000},
    [BY_KEY] = {.group = "g"},
    [BY_KEY_AGAIN] = {.group = "g", .tries = 20, .retry = HT_RETRY_LOST},
    [STREAM] = {.group = "g", .window = 2},
};

static ht_sim *sim;
static ht_stub *stubs[KINDS];
static bool calm; /* no fault has happened for long */
static unsigned silent, lost, broken_streams, whole_streams;

/* ---- the service -------------------------------------------------------- */

static Test__Count count_of(uint64_t value)
{
    Test__Count count = TEST__COUNT__INIT;

    count.value = value;
    return count;
}

/* The answer says which call it is for, and which node gives it. */
static void numbers__who(Test__Numbers_Service *service,
                         const Test__Count *in,
                         Test__Count_Closure reply,
                         void *call)
{
    unsigned node = ht_sim_number(ht_actor_node(ht_current()));
    Test__Count out = count_of(in->value * NODES + node);

    (void)service;
    if (ht_sim_random(sim, 4) == 0) {
        ht_fail(call, HT_EOVERLOAD, NULL);
    } else {
        reply(&out, call);
    }
}

static void numbers__up_to(Test__Numbers_Service *service,
                           const Test__Count *in,
                           Test__Count_Closure reply,
                           void *call)
{
    Test__Count out = count_of(1);
    ht_err err = HT_OK;

    (void)service;
    for (; err == HT_OK && out.value < in->value; out.value++) {
        err = ht_service_more(ht_service_call(call), &out.base);
    }
    reply(err == HT_OK ? &out : NULL, call);
}

static ht_err start(ht_node *node, void *arg)
{
    static const Test__Numbers_Service service = TEST__NUMBERS__INIT(numbers__);
    static const ht_behavior behavior = {.handle = ht_serve,
                                         .service = &service.base};
    const ht_actor_spec spec = {
        .name = "numbers", .behavior = &behavior, .waits = true};
    ht_ref ref;
    ht_err err = ht_spawn(node, &spec, &ref);

    (void)arg;
    return err != HT_OK ? err : ht_group_join(node, NULL, "g", ref);
}

/* ---- the calls ---------------------------------------------------------- */

/* A set of nodes has a bit for each. */
static struct call {
    enum kind kind;
    unsigned expected, heard; /* sets of nodes */
    unsigned items;
    bool ended;
} calls[(ROUNDS + 2) * KINDS];
static unsigned calls_count;

static unsigned node_named(const char *name)
{
    HT_SIM_CHECK(sim, name[0] == 'n' && strcmp(name + 2, "@sim") == 0);
    return 1u << (name[1] - '0');
}

static unsigned node_of(const struct call *c, const Test__Count *answer)
{
    HT_SIM_CHECK(sim, answer->value / NODES == (uint64_t)(c - calls));
    return 1u << answer->value % NODES;
}

static void end(struct call *c)
{
    HT_SIM_CHECK(sim, !c->ended && ht_stub_answer() == NULL);
    c->ended = true;
}

static void on_one_of_all(const Test__Count *count, void *arg)
{
    const ht_answer *answer = ht_stub_answer();
    ht_err err = ht_stub_error(NULL);
    struct call *c = arg;
    unsigned node;

    if (answer == NULL) {
        HT_SIM_CHECK(sim, count == NULL && err == HT_ECLOSED);
        HT_SIM_CHECK(sim, (c->heard & c->expected) == c->expected);
        end(c);
        return;
    }
    node = node_named(answer->node);
    HT_SIM_CHECK(sim, !c->ended && (c->heard & node) == 0);
    HT_SIM_CHECK(sim, ht_ref_is_none(answer->ref) == (c->kind == ALL_NODES));
    HT_SIM_CHECK(sim, err == answer->reply.err);
    HT_SIM_CHECK(sim, err == HT_OK ? node_of(c, count) == node : count == NULL);
    HT_SIM_CHECK(sim, err == HT_OK || !calm || c->kind == ALL_MEMBERS);
    c->heard |= node;
    silent += err == HT_ETIMEDOUT;
    lost += err == HT_ENODEDOWN;
}

/* Under faults, the key may have moved before a further try. */
static void on_keyed(const Test__Count *count, void *arg)
{
    struct call *c = arg;

    end(c);
    HT_SIM_CHECK(sim, (count != NULL) == (ht_stub_error(NULL) == HT_OK));
    HT_SIM_CHECK(sim, count != NULL || !calm || c->kind == BY_KEY);
    HT_SIM_CHECK(sim, count == NULL || node_of(c, count) == c->expected ||
                          (c->kind == BY_KEY_AGAIN && !calm));
}

static void on_item(const Test__Count *count, void *arg)
{
    struct call *c = arg;

    if (count != NULL) {
        HT_SIM_CHECK(sim, !c->ended && count->value == ++c->items);
    } else if (ht_stub_error(NULL) == HT_ECLOSED) {
        HT_SIM_CHECK(sim, c->items == ITEMS);
        whole_streams++;
        end(c);
    } else {
        HT_SIM_CHECK(sim, !calm);
        broken_streams++;
        end(c);
    }
}

/* A call to all may leave out a node that stops in order. */
static ht_err excuse_leaver(ht_actor *self, const ht_event *event)
{
    (void)self;
    for (struct call *c = calls; c < calls + calls_count; c++) {
        if (event->u.node.event == HT_NODE_LEAVING && dests[c->kind].all) {
            c->expected &= ~node_named(event->u.node.name);
        }
    }
    return HT_OK;
}

static ht_err monitor_nodes(ht_actor *self, void *arg)
{
    (void)arg;
    return ht_monitor_nodes(self, true);
}

static void add_if_ready(const ht_peer_info *peer, void *set)
{
    if (strcmp(peer->state, "ready") == 0 && !peer->leaving) {
        *(unsigned *)set |= node_named(peer->name);
    }
}

/* The key is in memory that does not last, as a program's would be. */
static void call_by_key(ht_node *node, struct call *c, const Test__Count *in)
{
    char *key = strdup((char[]){(char)('a' + ht_sim_random(sim, 26)), '\0'});
    const ht_route route = {.by = HT_BY_KEY, .key = key, .key_len = 1};
    ht_ref owner;

    HT_SIM_OK(sim, ht_group_route(node, NULL, "g", &route, &owner));
    c->expected = node_named(ht_ref_node_name(node, owner));
    test__numbers__who(ht_stub_key(stubs[c->kind], key, 1), in, on_keyed, c);
    free(key);
}

static void call(ht_node *node, enum kind kind)
{
    Test__Count in = count_of(kind == STREAM ? ITEMS : calls_count);
    struct call *c = &calls[calls_count++];

    *c = (struct call){.kind = kind, .expected = 1u << CLIENT};
    if (kind == STREAM) {
        test__numbers__up_to(ht_stub_stream(stubs[kind], NULL), &in, on_item,
                             c);
    } else if (!dests[kind].all) {
        call_by_key(node, c, &in);
    } else {
        /* The members of a node are known a moment after its link is ready. */
        if (kind == ALL_NODES || calm) {
            ht_peer_each(node, add_if_ready, &c->expected);
        }
        test__numbers__who(ht_stub_service(stubs[kind]), &in, on_one_of_all, c);
    }
}

/* In the probe the closures run later; in the test's thread each call waits. */
static ht_err call_each_kind(ht_actor *self, void *node)
{
    (void)self;
    for (enum kind kind = 0; kind < KINDS; kind++) {
        call(node, kind);
    }
    return HT_OK;
}

/* ---- a seed ------------------------------------------------------------- */

static void suffer(ht_probe *client, ht_node *node)
{
    for (unsigned i = 0; i < ROUNDS; i++) {
        HT_SIM_OK(sim, ht_probe_run(client, call_each_kind, node));
        ht_sim_run(sim, ht_sim_random(sim, 30));
        ht_sim_fault(sim, HT_FAULT_ANY);
        ht_sim_run(sim, ht_sim_random(sim, 1000));
    }
}

static void run(ht_sim *cluster, void *arg)
{
    static const ht_behavior watcher = {.init = monitor_nodes,
                                        .on_event = excuse_leaver};
    ht_probe *client = ht_probe_new(cluster, CLIENT, NULL);
    ht_node *node = ht_sim_node(cluster, CLIENT);

    (void)arg;
    sim = cluster;
    calls_count = 0;
    calm = false;
    HT_SIM_OK(sim,
              ht_spawn(node, &(ht_actor_spec){.behavior = &watcher}, NULL));
    for (enum kind kind = 0; kind < KINDS; kind++) {
        HT_SIM_OK(sim,
                  ht_stub_new_dest(node, &dests[kind],
                                   &test__numbers__descriptor, &stubs[kind]));
    }
    suffer(client, node);
    ht_sim_heal(sim);
    ht_sim_run(sim, 30000);
    calm = true;
    HT_SIM_OK(sim, call_each_kind(NULL, node));
    HT_SIM_OK(sim, ht_probe_run(client, call_each_kind, node));
    ht_sim_run(sim, 10000);
    for (const struct call *c = calls; c < calls + calls_count; c++) {
        HT_SIM_CHECK(sim, c->ended);
    }
    sim_check_no_calls(sim);
    for (enum kind kind = 0; kind < KINDS; kind++) {
        ht_stub_free(stubs[kind]);
    }
}

TEST(test_seeds)
{
    const ht_sim_config config = {.nodes = NODES, .spared = 1, .start = start};

    sim_test_faults(&config, 8, run);
    CHECK_OVER_SEEDS(silent > 0 && lost > 0);
    CHECK_OVER_SEEDS(whole_streams > 0 && broken_streams > 0);
}

CHECK_MAIN(NULL, NULL)
