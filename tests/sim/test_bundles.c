/* SPDX-License-Identifier: Apache-2.0 */
/* test_bundles.c - runs casts to changing receivers between simulated nodes.
 * Such a node has one scheduler; tests/cluster/test_packers.c has several. */
#include "tests/lib/check.h"

#include <hardtack/metrics.h>
#include <hardtack/wait.h>

#include "actor/event/sender.h"
#include "cluster/state/state.h"
#include "sim/cluster.h"

#define MUST(condition) HT_SIM_CHECK(sim, condition)

static ht_sim *sim;

#include "tests/cluster/changing.h"

#define SEEDS       12
#define PATIENCE_MS 600000

static ht_node *near, *far;
static unsigned downs, bundles_seen;
static bool is_stuck; /* The first receiver handles nothing. */

static unsigned random_below(unsigned n)
{
    return ht_sim_random(sim, n);
}

static bool has_open_bundle(ht_ref to)
{
    const struct hti_frame *frame =
        hti_packer_frame(hti_packers_of(sim->sim.nodes[0].cluster, to.node));

    return frame != NULL && frame->bundled != 0;
}

static void on_progress(ht_actor *self)
{
    bundles_seen += has_open_bundle(changing.receivers[0].ref);
    while (is_stuck && ht_state(self) == changing.receivers) {
        MUST(ht_sleep(self, 500) == HT_OK);
    }
}

static void on_down(void)
{
    downs++;
}

static void begin(uint64_t seed, unsigned nodes)
{
    CHECK_OK(ht_sim_new(
        &(ht_sim_config){.seed = seed, .nodes = nodes, .apart = true}, &sim));
    near = ht_sim_node(sim, 0);
    far = ht_sim_node(sim, 1);
    memset(&changing, 0, sizeof(changing));
    changing.far_name = "n1@sim";
    downs = bundles_seen = 0;
    for (unsigned i = 0; i < RECEIVERS; i++) {
        const ht_actor_spec spec = {.behavior = &receiving,
                                    .name = receiver_names[i],
                                    .arg = &changing.receivers[i],
                                    .waits = i == 0,
                                    .mailbox_messages_max =
                                        i == 0 && is_stuck ? 4 : 0};

        CHECK_OK(ht_spawn(far, &spec, NULL));
    }
    CHECK_OK(ht_connect_wait(near, "sim:2", NULL));
    ht_sim_run(sim, 2000);
    for (unsigned i = 0; i < RECEIVERS; i++) {
        changing.receivers[i].ref = ht_find(near, receiver_names[i]);
    }
}

static void set_rate(unsigned kbit)
{
    sim->sim.byte_ns = 8000000 / kbit;
}

/* Returns the link of the near node, or NULL once its first link has ended. */
static struct hti_link *first_link(void)
{
    struct hti_link *link;

    TAILQ_FOREACH (link, &sim->sim.nodes[0].cluster->links, entry) {
        if (link->is_ready && link->stream.generation == 1) {
            break;
        }
    }
    return link;
}

/* ---- beside other messages ---------------------------------------------- */

static void start_traffic(void)
{
    changing.turns = 6;
    changing.burst = 200;
    changing.has_backlog = random_below(2) == 0;
    for (struct sender *s = changing.senders; s < changing.senders + SENDERS;
         s++) {
        const ht_actor_spec spec = {
            .behavior = &sending, .arg = s, .waits = random_below(3) == 0};
        char text[300];
        ht_ref ref;

        CHECK_OK(ht_spawn(near, &spec, &ref));
        CHECK_OK(ht_ref_parse(far, ht_ref_format(near, ref, text, sizeof(text)),
                              &s->ref));
    }
    for (unsigned i = 0; i < RECEIVERS; i++) {
        CHECK_OK(ht_cast(far, ht_find(far, receiver_names[i]), "Go", NULL, 0));
    }
}

static bool has_ended(void *)
{
    return downs == SENDERS * (is_stuck ? RECEIVERS - 1 : RECEIVERS);
}

static void finish_traffic(void)
{
    MUST(ht_sim_until(sim, has_ended, NULL, PATIENCE_MS));
    is_stuck = false;
    MUST(ht_sim_until(sim, has_ended, NULL, PATIENCE_MS));
    MUST(bundles_seen > 0);
    ht_sim_free(sim);
}

TEST(test_no_cast_passes_anything_of_its_sender)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        begin(seed, 2);
        start_traffic();
        finish_traffic();
    }
}

TEST(test_bundles_survive_cuts_of_a_slow_line)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        is_stuck = seed % 2 == 0;
        begin(seed, 2);
        set_rate(256);
        start_traffic();
        for (unsigned i = 0; i < 3; i++) {
            ht_sim_run(sim, 500 + random_below(500));
            MUST(!has_ended(NULL));
            ht_sim_cut(sim, 0, 1);
        }
        finish_traffic();
    }
}

/* ---- one long burst ----------------------------------------------------- */

#define BURST_ROUNDS 1000

static void note_accepted(const ht_sample *sample, void *accepted)
{
    if (strcmp(sample->name, "hardtack_remote_casts_accepted_total") == 0) {
        *(uint64_t *)accepted = (uint64_t)sample->value;
    }
}

static uint64_t casts_accepted(void)
{
    uint64_t accepted = 0;

    CHECK_OK(ht_metric_each(near, note_accepted, &accepted));
    return accepted;
}

static ht_err cast_burst(ht_actor *self, void *)
{
    uint64_t before = casts_accepted();

    for (unsigned i = 0; i < BURST_ROUNDS * RECEIVERS; i++) {
        cast_item(self, changing.senders, i % RECEIVERS, 40);
        on_progress(self);
    }
    MUST(bundles_seen > BURST_ROUNDS * (RECEIVERS - 1));
    MUST(casts_accepted() - before == (uint64_t)BURST_ROUNDS * RECEIVERS);
    return HT_OK;
}

static bool has_burst_arrived(void *)
{
    for (unsigned i = is_stuck ? 1 : 0; i < RECEIVERS; i++) {
        if (changing.receivers[i].casts[0] != BURST_ROUNDS) {
            return false;
        }
    }
    return true;
}

static ht_err cast_burst_and_drain(ht_actor *self, void *arg)
{
    MUST(cast_burst(self, arg) == HT_OK);
    return ht_drain(near, changing.receivers[1].ref);
}

TEST(test_the_slowest_link_carries_the_longest_bundles_before_a_drain)
{
    begin(1, 2);
    set_rate(32);
    CHECK_OK(
        ht_probe_run(ht_probe_new(sim, 0, NULL), cast_burst_and_drain, NULL));
    MUST(ht_sim_until(sim, has_burst_arrived, NULL, PATIENCE_MS));
    assert_int_equal(hti_slow_link_step(&first_link()->stream.window.slow_link),
                     1024);
    ht_sim_free(sim);
}

static bool has_parked(void *)
{
    return first_link()->flow.parked_bytes > 1000;
}

static void begin_burst_to_stuck_receiver(uint64_t seed)
{
    is_stuck = true;
    begin(seed, 2);
    set_rate(1000);
    CHECK_OK(ht_probe_run(ht_probe_new(sim, 0, NULL), cast_burst, NULL));
    MUST(ht_sim_until(sim, has_parked, NULL, PATIENCE_MS));
}

TEST(test_only_the_casts_to_a_stuck_receiver_are_parked)
{
    begin_burst_to_stuck_receiver(1);
    MUST(ht_sim_until(sim, has_burst_arrived, NULL, PATIENCE_MS));
    MUST(first_link()->flow.parked_bytes > UINT64_C(40) * BURST_ROUNDS);
    is_stuck = false;
    MUST(ht_sim_until(sim, has_burst_arrived, NULL, PATIENCE_MS));
    ht_sim_free(sim);
}

/* A failure may also hit the receiving node, which then ends the link.  Either
 * way, the receivers see no gap. */
TEST(test_a_bundle_that_cannot_be_taken_apart_keeps_its_order)
{
    unsigned survived = 0;

    for (uint64_t seed = 1; seed <= UINT64_C(2) * SEEDS; seed++) {
        begin_burst_to_stuck_receiver(seed);
        hti_alloc_fail_after(1 + (long)random_below(1000));
        ht_sim_run(sim, 30000);
        hti_alloc_fail_after(0);
        MUST(first_link() == NULL || has_burst_arrived(NULL));
        is_stuck = false;
        ht_sim_run(sim, 30000);
        MUST(first_link() == NULL || has_burst_arrived(NULL));
        survived += first_link() != NULL;
        ht_sim_free(sim);
    }
    CHECK(survived > 3);
}

/* ---- more nodes than packers -------------------------------------------- */

#define PEERS (HTI_PACKERS + 2)

static ht_ref pairs[PEERS][2];
static unsigned sent[PEERS][2];

static ht_err cast_to_all_peers(ht_actor *, void *)
{
    unsigned peer = 0;

    for (unsigned i = 0; i < 4000; i++) {
        const unsigned args[] = {peer, sent[peer][i % 2]++};

        CHECK_OK(ht_cast(near, pairs[peer][i % 2], "Item", args, sizeof(args)));
        bundles_seen += has_open_bundle(pairs[peer][0]);
        peer = random_below(4) == 0 ? random_below(PEERS) : peer;
    }
    return HT_OK;
}

TEST(test_nodes_that_share_a_packer_get_their_own_casts)
{
    ht_probe *probes[PEERS][2];

    begin(1, 1 + PEERS);
    for (unsigned i = 0; i < 2 * PEERS; i++) {
        char name[32];

        (void)snprintf(name, sizeof(name), "sim:%u", 2 + i / 2);
        CHECK_OK(ht_connect_wait(near, name, NULL));
        format_name(name, i / 2, i % 2);
        probes[i / 2][i % 2] = ht_probe_new(sim, 1 + i / 2, name);
        ht_sim_run(sim, 100);
        pairs[i / 2][i % 2] = ht_find(near, name);
    }
    CHECK_OK(ht_probe_run(ht_probe_new(sim, 0, NULL), cast_to_all_peers, NULL));
    CHECK(bundles_seen > 2000);
    for (unsigned i = 0; i < 2 * PEERS; i++) {
        for (unsigned number = 0; number < sent[i / 2][i % 2]; number++) {
            const unsigned args[] = {i / 2, number};
            const ht_probe_event *event =
                ht_probe_expect(probes[i / 2][i % 2], "Item", PATIENCE_MS);

            assert_memory_equal(event->data.data, args, sizeof(args));
        }
    }
    ht_sim_free(sim);
}

/* ---- the number of a callback ------------------------------------------- */

static ht_err note_callback(ht_actor *self, const ht_msg *, ht_call)
{
    uint64_t *numbers = ht_state(self);
    uint32_t own = ht_send_as(ht_sender_id(1));

    MUST(hti_sender_callback(near) == 0);
    (void)ht_send_as(own);
    numbers[1] = numbers[0];
    numbers[0] = hti_sender_callback(near);
    return HT_OK;
}

TEST(test_only_a_callback_that_cannot_wait_has_a_number_under_its_own_id)
{
    static const ht_behavior noting = {.handle = note_callback};

    begin(1, 2);
    for (unsigned waits = 0; waits < 2; waits++) {
        uint64_t numbers[2] = {1, 1};
        ht_ref ref;

        CHECK_OK(ht_spawn(near,
                          &(ht_actor_spec){.behavior = &noting,
                                           .arg = numbers,
                                           .waits = waits},
                          &ref));
        CHECK_OK(ht_cast(near, ref, "First", NULL, 0));
        CHECK_OK(ht_cast(near, ref, "Second", NULL, 0));
        ht_sim_run(sim, 0);
        CHECK(waits ? numbers[0] == 0 && numbers[1] == 0
                    : numbers[0] > 1 && numbers[1] > 1 &&
                          numbers[0] != numbers[1]);
    }
    ht_sim_free(sim);
}

/* ---- scheduling ---------------------------------------------------------- */

static ht_err ignore(ht_actor *, const ht_msg *, ht_call)
{
    return HT_OK;
}

/* Casts to two actors in turn until the scheduler wants to write. */
static ht_err fan_out(ht_actor *self, const ht_msg *, ht_call)
{
    static const char args[64];
    const ht_ref to[] = {ht_find(near, "left"), ht_find(near, "right")};
    unsigned *casts = ht_state(self);

    for (*casts = 0; !hti_thread.round_ends; ++*casts) {
        MUST(ht_cast(near, to[*casts % 2], "X", args, sizeof(args)) == HT_OK);
    }
    return HT_OK;
}

TEST(test_bundles_are_written_early)
{
    static const ht_behavior sender = {.handle = fan_out};
    static const ht_behavior sink = {.handle = ignore};
    unsigned casts = 0;
    ht_ref ref;

    begin(1, 2);
    CHECK_OK(ht_spawn(far, &(ht_actor_spec){.behavior = &sink, .name = "left"},
                      NULL));
    CHECK_OK(ht_spawn(far, &(ht_actor_spec){.behavior = &sink, .name = "right"},
                      NULL));
    CHECK_OK(ht_spawn(
        near, &(ht_actor_spec){.behavior = &sender, .arg = &casts}, &ref));
    ht_sim_run(sim, 2000);
    CHECK_OK(ht_cast(near, ref, "Go", NULL, 0));
    ht_sim_run(sim, 2000);
    CHECK(casts > 100 && casts < HTI_OUTBOX_BUNDLED_BATCH_BYTES / 64);
    ht_sim_free(sim);
}

CHECK_MAIN(NULL, NULL)
