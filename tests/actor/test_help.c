/* SPDX-License-Identifier: Apache-2.0 */
/* When an idle scheduler is woken for actors that a connection has made
 * runnable.  The test's thread plays the loop of scheduler 0. */
#include "actor/sched/slice.h"
#include "tests/lib/check.h"
#include "tests/lib/host.h"

#define ACTORS 20

static struct host host;
static ht_ref actors[ACTORS];
static uint64_t callback_ns;
static unsigned handled, handled_before_wake;

static ht_err work(ht_actor *, const ht_msg *, ht_call)
{
    host.now_ns += callback_ns;
    handled++;
    handled_before_wake += host.wakes == 0;
    return HT_OK;
}

/* Delivers a message to each actor between two turns, as a connection does.
 * Returns how many were handled before the other scheduler was woken. */
static unsigned burst(uint64_t each_ns)
{
    callback_ns = each_ns;
    handled = handled_before_wake = 0;
    CHECK(!hti_sched_steal(host.node, 1));
    /* It rests if the last burst has woken it in vain. */
    host.now_ns += HTI_ROUND_NS;
    CHECK(!hti_sched_steal(host.node, 1));
    host.wakes = 0;
    for (unsigned i = 0; i < ACTORS; i++) {
        CHECK_OK(ht_cast(host.node, actors[i], "work", NULL, 0));
    }
    while (hti_sched_round(host.node, 0, 4096).more) {
    }
    assert_int_equal(handled, ACTORS);
    return handled_before_wake;
}

TEST(test_only_slow_callbacks_get_help)
{
    static const ht_behavior behavior = {.handle = work};
    struct hti_rt_config config = host_config(&host, "a@test");
    unsigned bursts = 0;

    config.scheds = 2;
    config.single_threaded = false;
    CHECK_OK(host_start(&host, &config));
    for (unsigned i = 0; i < ACTORS; i++) {
        CHECK_OK(ht_spawn(host.node, &(ht_actor_spec){.behavior = &behavior},
                          &actors[i]));
    }
    assert_int_equal(burst(300), ACTORS);
    /* The first slow callback shows it.  Actors that were slow before get
     * help at once. */
    assert_int_equal(burst(100000), 1);
    assert_int_equal(burst(100000), 0);
    while (burst(300) != ACTORS) {
        CHECK(++bursts < 100);
    }
    host_free(&host);
}

CHECK_MAIN(NULL, NULL)
