/* SPDX-License-Identifier: Apache-2.0 */
/* A node of 0.1.0 is connected.  One of the first release, whose handshake is
 * the same, has one link and then only refusals.  tests/compat tries the real
 * programs. */
#include "cluster/state/state.h"
#include "proto/control.h"
#include "tests/lib/check.h"
#include "tests/lib/probe.h"

static const struct pipe_opts older = {
    .lacks = ~(uint64_t)(HTI_CAP_EXTENSIONS | HTI_CAP_FRAGMENTS)};

static struct pipe_world *w;
static struct pipe_node *a, *b;
static struct probe watcher, named;

/* The seed also decides who dials, and how slow the network is. */
static void start(uint64_t seed)
{
    w = pipe_new(seed);
    pipe_set_latency(w, 1 + seed % 7 * 10);
    a = pipe_start(w, "a", NULL);
    b = pipe_start(w, "b", &older);
    watcher = named = (struct probe){0};
    CHECK_OK(probe_spawn(a, "watcher", false, &watcher));
    CHECK_OK(probe_spawn(b, "named", false, &named));
    CHECK_OK(probe_watch_nodes(a, &watcher));
    CHECK_OK(seed % 2 == 0 ? pipe_connect(a, "b:1", NULL, false, NULL, NULL)
                           : pipe_connect(b, "a:1", NULL, false, NULL, NULL));
}

static bool know_each_other(void *arg)
{
    (void)arg;
    return watcher.ups == 1 && !ht_ref_is_none(ht_find(a->node, "named")) &&
           !ht_ref_is_none(ht_find(b->node, "watcher"));
}

TEST(test_a_node_of_0_1_0_is_connected)
{
    for (uint64_t seed = 1; seed <= 14; seed++) {
        start(seed);
        CHECK(pipe_until(w, know_each_other, NULL, 2000));
        CHECK(watcher.downs_of_nodes == 0);
        pipe_free(w);
    }
}

static bool b_has_a_link(void *arg)
{
    const struct hti_link *link = TAILQ_FIRST(&b->cluster->links);

    (void)arg;
    return link != NULL && link->attached;
}

/* Down {watcher: 1} of the first release, in the field that holds Names now. */
static void answer_as_the_first_release(void)
{
    uint8_t down[] = {2, 0x08, 1};
    ProtobufCMessageUnknownField field = {
        3, PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED, sizeof(down), down};
    Hardtack__Wire__Extension ext = HARDTACK__WIRE__EXTENSION__INIT;

    ext.base.n_unknown_fields = 1;
    ext.base.unknown_fields = &field;
    hti_link_push(TAILQ_FIRST(&b->cluster->links),
                  hti_frame_ext(&ext, HTI_PAIR_CONTROL));
}

TEST(test_the_first_release_is_refused_until_its_upgrade)
{
    /* b is the acceptor, whose link is attached before a can ask. */
    for (uint64_t seed = 2; seed <= 14; seed += 2) {
        start(seed);
        CHECK(pipe_until(w, b_has_a_link, NULL, 2000));
        answer_as_the_first_release();
        CHECK_OK(pipe_connect(b, "a:1", NULL, false, NULL, NULL));
        pipe_run(w, 120000);
        CHECK(watcher.authenticated == 1 && watcher.ups == 0);
        CHECK(pipe_dials(w) < 40);
        CHECK(ht_ref_is_none(ht_find(b->node, "watcher")));

        pipe_stop(b);
        b = pipe_start(w, "b", &older);
        CHECK_OK(probe_spawn(b, "named", false, &named));
        CHECK(pipe_until(w, know_each_other, NULL, 60000));
        pipe_free(w);
    }
}

CHECK_MAIN(NULL, NULL)
