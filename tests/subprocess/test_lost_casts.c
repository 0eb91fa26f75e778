/* SPDX-License-Identifier: Apache-2.0 */
/* test_lost_casts.c - the casts that are lost on their way from or to a
 * subprocess are logged. */
#include "tests/lib/transcript.h"
#include "tests/subprocess/places.h"

enum { CASTS = 20 };

static void record_all_places(void)
{
    for (enum place place = PARENT; place < PLACES; place++) {
        transcript_start(node_at(place));
    }
}

EVERYWHERE(a_cast_that_misses_its_receiver_is_info)
{
    ht_ref to_c;

    (void)witness_at(&c, place_b, NULL);
    to_c = ref_for(a.node, &c);
    record_all_places();
    AS(&a, CHECK_OK(ht_cast(a.node, to_c, "Save", NULL, 0)));
    CHECK_OK(ht_stop(c.node, c.ref, NULL));
    settle();
    SAW(&c, "");
    transcript_expect(1, "info HT-CAST-LOST", "method=\"Save\"");
    transcript_expect_no_warning();
}

/* The subprocess sends more than the link takes, so the rest waits in the
 * parent. */
static void fill_the_link(void)
{
    static const char payload[4096];

    scene_start_with(1, &(struct pipe_opts){.outbox_bytes_max = 32 * 1024});
    (void)witness_at(&a, SHOP, NULL);
    (void)witness_at(&b, REMOTE, "b");
    to_b = ref_for(a.node, &b);
    record_all_places();
    pipe_stall(scene.parent, scene.remote, true);
    for (unsigned i = 0; i < CASTS; i++) {
        AS(&a, CHECK_OK(ht_cast(a.node, to_b, "J", payload, sizeof(payload))));
    }
    settle();
    transcript_expect(0, "HT-CAST-LOST", "");
}

TEST(test_casts_that_wait_for_a_full_link_warn_when_their_process_ends)
{
    fill_the_link();
    pipe_process_stop(scene.processes[SHOP]);
    scene.processes[SHOP] = NULL;
    transcript_expect(5, "warn HT-CAST-LOST method=\"J\"",
                      "node=b@test text=\"the sending subprocess");
    scene_stop();
}

TEST(test_casts_that_wait_for_a_full_link_warn_when_the_link_ends)
{
    fill_the_link();
    pipe_cut(scene.parent, scene.remote);
    run(100);
    transcript_expect(5, "warn HT-CAST-LOST method=\"J\"",
                      "the sending subprocess");
    scene_stop();
}

TEST(test_casts_that_arrive_after_a_wait_are_not_logged)
{
    fill_the_link();
    pipe_stall(scene.parent, scene.remote, false);
    run(100);
    assert_int_equal(b.count, CASTS);
    scene_stop();
    transcript_expect(0, "HT-CAST-LOST", "");
}

CHECK_MAIN(NULL, NULL)
