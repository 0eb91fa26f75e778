/* SPDX-License-Identifier: Apache-2.0 */
/* Addresses that stand for others, such as host names. */
#include "tests/lib/check.h"
#include "tests/lib/probe.h"

#define NODES 5

struct result {
    unsigned count;
    ht_err err;
};

static void on_result(void *arg, ht_err err, const char *)
{
    struct result *r = arg;

    r->count++;
    r->err = err;
}

struct view {
    unsigned ready, others;
    char last[256]; /* address and error of the last that is not ready */
};

static void on_peer(const ht_peer_info *info, void *arg)
{
    struct view *v = arg;

    if (strcmp(info->state, "ready") == 0) {
        v->ready++;
        return;
    }
    v->others++;
    snprintf(v->last, sizeof v->last, "%.100s %.100s", info->address,
             info->last_error);
}

static struct view see(const struct pipe_node *node)
{
    struct view v = {};

    ht_peer_each(node->node, on_peer, &v);
    return v;
}

/* A node whose address does not tell whom it leads to. */
static struct pipe_node *start(struct pipe_world *w, const char *name)
{
    struct pipe_node *n = pipe_start(w, name, NULL);
    char text[32];

    snprintf(text, sizeof text, "host-of-%s:9", name);
    CHECK_OK(hti_cluster_set_connection_string(n->cluster, text));
    return n;
}

/* As behind a headless service: everybody dials the name, which stands for
 * everybody.  Each pair has one link, and nobody ever loses one. */
static void mesh(bool encrypted, uint64_t latency_ms)
{
    struct pipe_world *w = pipe_new(1 + latency_ms);
    struct pipe_node *nodes[NODES];
    struct probe probes[NODES] = {{0}};
    unsigned dials;

    if (encrypted) {
        pipe_set_encrypted(w);
    }
    pipe_set_latency(w, latency_ms);
    pipe_list(w, "all:1", "a:1 b:1 c:1 d:1 e:1");
    for (unsigned i = 0; i < NODES; i++) {
        nodes[i] = start(w, (const char[]){(char)('a' + i), '\0'});
        CHECK_OK(probe_spawn(nodes[i], NULL, false, &probes[i]));
        CHECK_OK(probe_watch_nodes(nodes[i], &probes[i]));
        CHECK_OK(pipe_connect(nodes[i], "all:1", NULL, false, NULL, NULL));
        pipe_run(w, 700);
    }
    pipe_run(w, 2000);
    for (unsigned i = 0; i < NODES; i++) {
        CHECK(see(nodes[i]).ready == NODES - 1 && see(nodes[i]).others == 0);
        CHECK(probes[i].ups == NODES - 1);
    }
    CHECK(pipe_connections(w) == NODES * (NODES - 1) / 2);
    dials = pipe_dials(w);
    pipe_run(w, 600000);
    CHECK(pipe_connections(w) == NODES * (NODES - 1) / 2);
    /* The name is read, and each node tries itself, every 15 s or less often;
     * without encryption also the others that have dialled it. */
    CHECK(pipe_dials(w) - dials < 600 / 15 * NODES * (encrypted ? 3 : NODES));
    for (unsigned i = 0; i < NODES; i++) {
        CHECK(probes[i].ups == NODES - 1);
    }
    pipe_free(w);
}

TEST(test_one_name_that_lists_all_nodes_gives_a_full_mesh)
{
    mesh(true, 0);
    mesh(true, 7);
    mesh(false, 0);
    mesh(false, 7);
}

/* Both addresses of a host lead to one node. */
static void two_addresses(bool encrypted)
{
    struct pipe_opts opts = {.any_peer = true};
    struct pipe_world *w = pipe_new(20);
    struct pipe_node *a = pipe_start(w, "a", &opts);
    struct probe probe = {};
    struct result r = {};

    start(w, "b");
    if (encrypted) {
        pipe_set_encrypted(w);
    }
    pipe_set_latency(w, 10);
    pipe_list(w, "host:1", "b:1 b:1+v6 b:1");
    CHECK_OK(probe_spawn(a, NULL, false, &probe));
    CHECK_OK(probe_watch_nodes(a, &probe));
    CHECK_OK(pipe_connect(a, "host:1", NULL, false, on_result, &r));
    pipe_run(w, 120000);
    CHECK(r.count == 1 && r.err == HT_OK);
    CHECK(see(a).ready == 1 && see(a).others == 0);
    CHECK(pipe_connections(w) == 1);
    CHECK(probe.ups == 1);
    pipe_free(w);
}

TEST(test_two_addresses_of_one_node)
{
    two_addresses(true);
    two_addresses(false);
}

TEST(test_the_list_changes)
{
    struct pipe_world *w = pipe_new(30);
    struct pipe_node *a = start(w, "a");
    struct pipe_node *b = start(w, "b");

    start(w, "c");
    pipe_set_encrypted(w);
    CHECK_OK(pipe_connect(a, "list:1", NULL, false, NULL, NULL));
    pipe_run(w, 100000);
    assert_string_equal(see(a).last, "list:1 connection refused");
    /* It can be read at last; one address is of no use. */
    pipe_list(w, "list:1", "b:1 x:1");
    pipe_run(w, 60000);
    CHECK(see(a).ready == 1 && see(a).others == 1);
    assert_string_equal(see(a).last, "x:1 connection refused");
    /* While an address is not connected, the list is read every second. */
    pipe_list(w, "list:1", "b:1 c:1");
    pipe_run(w, 1500);
    CHECK(see(a).ready == 2 && see(a).others == 0);
    /* What is no longer listed stays while it is connected. */
    pipe_list(w, "list:1", "c:1");
    pipe_run(w, 60000);
    CHECK(see(a).ready == 2);
    pipe_cut(a, b);
    pipe_run(w, 60000);
    CHECK(see(a).ready == 1 && see(a).others == 0);
    pipe_list(w, "list:1", "");
    pipe_run(w, 60000);
    CHECK(see(a).ready == 1);
    assert_string_equal(see(a).last, "list:1 no address");
    pipe_free(w);
}

TEST(test_a_connect_to_a_list_reports_its_result)
{
    struct pipe_world *w = pipe_new(40);
    struct pipe_node *a = start(w, "a");
    struct result r[5] = {{0}};

    start(w, "b");
    start(w, "c");
    pipe_set_encrypted(w);
    pipe_list(w, "none:1", "x:1 y:1 a:1");
    pipe_list(w, "some:1", "x:1 b:1 c:1");
    /* When none is left that may answer; nothing is dialled after that. */
    CHECK_OK(pipe_connect(a, "none:1", NULL, false, on_result, &r[0]));
    pipe_run(w, 1000);
    CHECK(r[0].count == 1 && r[0].err != HT_OK);
    CHECK(see(a).others == 0);
    /* The first that answers is enough, and others are not dialled. */
    CHECK_OK(pipe_connect(a, "some:1", NULL, true, on_result, &r[1]));
    pipe_run(w, 60000);
    CHECK(r[1].count == 1 && r[1].err == HT_OK);
    CHECK(see(a).ready == 1 && see(a).others == 0);
    /* Who asks again is answered too. */
    CHECK_OK(pipe_connect(a, "some:1", NULL, true, on_result, &r[2]));
    pipe_run(w, 1000);
    CHECK(r[2].count == 1 && r[2].err == HT_OK && see(a).ready == 1);
    CHECK_OK(pipe_connect(a, "some:1", "c@test", false, on_result, &r[3]));
    pipe_run(w, 1000);
    CHECK(r[3].count == 1 && r[3].err == HT_OK && see(a).ready == 2);
    CHECK_OK(pipe_connect(a, "some:1", "d@test", false, on_result, &r[4]));
    pipe_run(w, 1000);
    CHECK(r[4].count == 1 && r[4].err == HT_ENAME && see(a).others == 0);
    pipe_free(w);
}

TEST(test_disconnect)
{
    struct pipe_world *w = pipe_new(50);
    struct pipe_node *a = start(w, "a");
    struct result r = {};

    start(w, "b");
    start(w, "c");
    pipe_set_encrypted(w);
    pipe_list(w, "all:1", "a:1 b:1 c:1");
    CHECK_OK(pipe_connect(a, "all:1", NULL, false, NULL, NULL));
    pipe_run(w, 2000);
    CHECK(see(a).ready == 2);
    /* A node stays away although it is listed. */
    CHECK_OK(hti_cluster_disconnect(a->cluster, "b@test"));
    pipe_run(w, 100000);
    CHECK(see(a).ready == 1 && see(a).others == 0);
    /* Until somebody asks for it; who is connected is told so. */
    CHECK_OK(pipe_connect(a, "all:1", NULL, false, on_result, &r));
    pipe_run(w, 2000);
    CHECK(r.count == 1 && r.err == HT_OK && see(a).ready == 2);
    CHECK_OK(pipe_connect(a, "all:1", NULL, false, on_result, &r));
    CHECK(r.count == 2 && r.err == HT_OK);
    CHECK_OK(hti_cluster_disconnect(a->cluster, "all:1"));
    pipe_run(w, 100000);
    CHECK(see(a).ready == 0 && see(a).others == 0);
    CHECK(pipe_connections(w) == 0);
    pipe_free(w);
}

CHECK_MAIN(NULL, NULL)
