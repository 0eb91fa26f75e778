/* SPDX-License-Identifier: Apache-2.0 */
/* test_gaps.c - publishers outpace their links and their subscribers on other
 * simulated nodes.  A subscriber is told before any publisher's numbers skip,
 * and again if it has missed the last ones.  Nobody else is told.  The same
 * goes for what is lost with a link or with the publisher's node. */
#include <hardtack/gateway.h>
#include <hardtack/test.h>
#include <hardtack/wait.h>

#include "actor/event/private.h"
#include "actor/state/state.h"
#include "proto/admin/admin.pb-c.h"
#include "tests/lib/check.h"

enum { PUBLISHERS_MAX = 3, SUBSCRIBERS = 4, CASTS = 400, BYTES_MAX = 40000 };

struct publication {
    unsigned publisher, number;
    char padding[BYTES_MAX];
};

static struct subscriber {
    uint32_t work_ms;
    unsigned got, gaps, got_before_gap;
    unsigned next[PUBLISHERS_MAX];
} subscribers[SUBSCRIBERS];

static const ht_dest news = {.scope = HT_GATEWAY_SCOPE,
                             .group = "news",
                             .all = true,
                             .timeout_ms = HT_INFINITE};
static ht_sim *sim;
static unsigned publishers, finished, all_gaps;
static bool waits;

static ht_err monitor_drops(ht_actor *self, void *arg)
{
    ht_set_state(self, arg);
    return ht_monitor_drops(self);
}

static ht_err hear(ht_actor *self, const ht_msg *msg, ht_call)
{
    struct subscriber *s = ht_state(self);
    unsigned head[2];

    memcpy(head, ht_msg_args(msg).data, sizeof(head));
    HT_SIM_CHECK(sim, head[1] == s->next[head[0]] ||
                          (head[1] > s->next[head[0]] && s->gaps > 0));
    s->next[head[0]] = head[1] + 1;
    s->got++;
    return s->work_ms != 0 ? ht_sleep(self, s->work_ms) : HT_OK;
}

static ht_err note_gap(ht_actor *self, const ht_event *event)
{
    struct subscriber *s = ht_state(self);

    HT_SIM_CHECK(sim, event->kind == HT_EVENT_DROPPED);
    s->gaps++;
    s->got_before_gap = s->got;
    return HT_OK;
}

static ht_err publish(ht_actor *self, void *arg)
{
    struct publication *p = arg;

    for (p->number = 0; p->number < CASTS; p->number++) {
        size_t bytes = offsetof(struct publication, padding) +
                       ht_sim_random(sim, BYTES_MAX) / (1 + p->number % 3 * 50);
        ht_err err = (waits ? ht_cast_wait : ht_cast_to)(ht_actor_node(self),
                                                         &news, "", p, bytes);

        HT_SIM_CHECK(sim, err == HT_OK || (!waits && (err == HT_EBUSY ||
                                                      err == HT_EPARTIAL)));
        if (ht_sim_random(sim, 20) == 0) {
            HT_SIM_OK(sim, ht_sleep(self, 1 + ht_sim_random(sim, 20)));
        }
    }
    finished++;
    return HT_OK;
}

static bool knows_all(void *)
{
    return ht_group_members(ht_sim_node(sim, 0), HT_GATEWAY_SCOPE, "news", NULL,
                            0) == SUBSCRIBERS;
}

static bool has_finished(void *)
{
    return finished == publishers;
}

/* Runs publishers on node 0 to their end.  Nodes 1 and 2 each have a quick and
 * a slow subscriber. */
static void run_publishers(unsigned count)
{
    static const ht_behavior subscriber = {
        .init = monitor_drops, .handle = hear, .on_event = note_gap};
    static const ht_behavior publisher = {.init = publish};
    static struct publication publications[PUBLISHERS_MAX];

    publishers = count;
    finished = 0;
    for (unsigned i = 0; i < SUBSCRIBERS; i++) {
        ht_node *node = ht_sim_node(sim, 1 + i / 2);
        const ht_actor_spec spec = {.behavior = &subscriber,
                                    .arg = &subscribers[i],
                                    .waits = true,
                                    .mailbox_messages_max = i % 2 ? 8 : 0};
        ht_ref ref;

        subscribers[i] =
            (struct subscriber){.work_ms = i % 2 * (1 + ht_sim_random(sim, 5))};
        HT_SIM_OK(sim, ht_spawn(node, &spec, &ref));
        HT_SIM_OK(sim, ht_group_join(node, HT_GATEWAY_SCOPE, "news", ref));
    }
    HT_SIM_CHECK(sim, ht_sim_until(sim, knows_all, NULL, 60000));
    for (unsigned i = 0; i < count; i++) {
        const ht_actor_spec spec = {
            .behavior = &publisher, .arg = &publications[i], .waits = true};

        publications[i].publisher = i;
        HT_SIM_OK(sim, ht_spawn(ht_sim_node(sim, 0), &spec, NULL));
    }
    ht_sim_run(sim, ht_sim_random(sim, 100));
    if (ht_sim_random(sim, 2) == 0) {
        ht_sim_cut(sim, 0, 1);
    } else {
        ht_sim_pause(sim, 1, ht_sim_random(sim, 500));
    }
    HT_SIM_CHECK(sim, ht_sim_until(sim, has_finished, NULL, 60000));
}

static void check_subscribers(void)
{
    ht_sim_run(sim, 8000);
    for (unsigned i = 0; i < SUBSCRIBERS; i++) {
        const struct subscriber *s = &subscribers[i];
        unsigned missed = publishers * CASTS - s->got;

        HT_SIM_CHECK(sim, (s->gaps > 0) == (missed > 0));
        HT_SIM_CHECK(sim, s->gaps <= missed);
        if (publishers == 1 && s->next[0] < CASTS) {
            HT_SIM_CHECK(sim, s->got_before_gap == s->got);
        }
        all_gaps += s->gaps;
    }
}

static void flood(ht_sim *given, void *)
{
    sim = given;
    run_publishers(ht_sim_random(sim, 2) == 0 ? 1 : PUBLISHERS_MAX);
    check_subscribers();
    HT_SIM_CHECK(sim, ht_sim_node(sim, 0)->relations->count == 0);
}

static void flood_and_stop(ht_sim *given, void *)
{
    sim = given;
    run_publishers(1);
    ht_sim_stop(sim, 0);
    check_subscribers();
}

static void simulate(void (*test)(ht_sim *sim, void *arg), unsigned seeds)
{
    all_gaps = 0;
    ht_sim_test(&(ht_sim_config){.nodes = 3,
                                 .settings = "[limits]\noutbox_bytes = 1MiB\n"},
                seeds, test);
}

TEST(test_exactly_the_subscribers_that_miss_publications_are_told)
{
    waits = false;
    simulate(flood, 20);
    CHECK(all_gaps > 0);
}

TEST(test_publishers_that_wait_leave_no_gap)
{
    waits = true;
    simulate(flood, 5);
    assert_int_equal(all_gaps, 0);
}

TEST(test_a_node_reports_its_gaps_before_it_stops)
{
    waits = false;
    simulate(flood_and_stop, 10);
    CHECK(all_gaps > 0);
}

/* Sends what `hardtack cast --all` sends, until the subscriber is full. */
static void cast_as_an_operator(ht_sim *given, void *)
{
    static const ht_behavior behavior = {
        .init = monitor_drops, .handle = hear, .on_event = note_gap};
    const ht_actor_spec spec = {.behavior = &behavior,
                                .arg = subscribers,
                                .waits = true,
                                .mailbox_messages_max = 2};
    Hardtack__Admin__Target target = HARDTACK__ADMIN__TARGET__INIT;
    Hardtack__Admin__CallRequest request = HARDTACK__ADMIN__CALL_REQUEST__INIT;
    unsigned head[2] = {};
    ht_ref ref;

    sim = given;
    subscribers[0] = (struct subscriber){.work_ms = 1000};
    HT_SIM_OK(sim, ht_spawn(ht_sim_node(sim, 1), &spec, &ref));
    HT_SIM_OK(
        sim, ht_group_join(ht_sim_node(sim, 1), HT_GATEWAY_SCOPE, "news", ref));
    target.scope = (char *)HT_GATEWAY_SCOPE;
    target.group = (char *)"news";
    request.target = &target;
    request.args = (ProtobufCBinaryData){sizeof(head), (uint8_t *)head};
    request.all = true;
    for (; head[1] < 8; head[1]++) {
        ht_args args = HT_ARGS_INIT;
        ht_reply reply;

        ht_sim_run(sim, 100);
        ht_args_message(&args, &request.base);
        HT_SIM_OK(sim,
                  ht_call_name_wait(ht_sim_node(sim, 0), NULL, "hardtack.admin",
                                    "Cast", args.data, args.len, 1000, &reply));
        ht_reply_fini(&reply);
        ht_args_fini(&args);
    }
    ht_sim_run(sim, 10000);
    HT_SIM_CHECK(sim, subscribers[0].got < 8 && subscribers[0].gaps == 1);
}

TEST(test_the_cast_of_an_operator_is_a_publication)
{
    simulate(cast_as_an_operator, 1);
}

/* ---- lost links and publishers ------------------------------------------- */

enum { OUTAGE_MS = 60000 }; /* long enough to end a link */

/* The subscribers on nodes 1 and 2, which get node 0's numbered ticks. */
static struct listener {
    unsigned next;   /* the number after the latest tick */
    unsigned missed; /* the number after the latest tick that was skipped */
    unsigned gaps;
    unsigned ticks_at_gap; /* the value of `ticks` at the latest report */
    bool is_warned;        /* a report has followed the latest tick */
} listeners[2];
static unsigned ticks, losses;

static ht_err hear_tick(ht_actor *self, const ht_msg *msg, ht_call)
{
    struct listener *l = ht_state(self);
    unsigned number;

    memcpy(&number, ht_msg_args(msg).data, sizeof(number));
    HT_SIM_CHECK(sim, number == l->next || (number > l->next && l->is_warned));
    l->missed = number > l->next ? number : l->missed;
    l->next = number + 1;
    l->is_warned = false;
    return HT_OK;
}

static ht_err note_loss(ht_actor *self, const ht_event *)
{
    struct listener *l = ht_state(self);

    l->gaps++;
    l->ticks_at_gap = ticks;
    l->is_warned = true;
    return HT_OK;
}

static void listen_for_ticks(ht_sim *given)
{
    static const ht_behavior behavior = {
        .init = monitor_drops, .handle = hear_tick, .on_event = note_loss};

    sim = given;
    ticks = 0;
    for (unsigned i = 0; i < 2; i++) {
        const ht_actor_spec spec = {.behavior = &behavior,
                                    .arg = &listeners[i]};
        ht_node *node = ht_sim_node(sim, 1 + i);
        ht_ref ref;

        listeners[i] = (struct listener){};
        HT_SIM_OK(sim, ht_spawn(node, &spec, &ref));
        HT_SIM_OK(sim, ht_group_join(node, HT_GATEWAY_SCOPE, "news", ref));
    }
    ht_sim_run(sim, 1000);
}

/* Publishes on node 0, through either of the functions that can. */
static void tick(size_t bytes)
{
    static unsigned data[BYTES_MAX / sizeof(unsigned)];
    ht_node *node = ht_sim_node(sim, 0);

    data[0] = ticks++;
    if (ht_sim_random(sim, 2) == 0) {
        (void)ht_group_cast(node, news.scope, news.group, "", data, bytes);
    } else {
        (void)!ht_cast_to(node, &news, "", data, bytes);
    }
}

static void tick_for(unsigned ms)
{
    for (unsigned i = 0; i < 10; i++) {
        tick(sizeof(unsigned));
        ht_sim_run(sim, ht_sim_random(sim, 1 + ms / 5));
    }
}

/* A subscriber rereads the state when it is told, so the report must be later
 * than the last tick that it has missed. */
static void check_listeners(void)
{
    ht_sim_run(sim, OUTAGE_MS);
    for (unsigned i = 0; i < 2; i++) {
        const struct listener *l = &listeners[i];
        unsigned missed = l->next < ticks ? ticks : l->missed;

        HT_SIM_CHECK(sim, l->ticks_at_gap >= missed);
        losses += missed > 0;
    }
}

static void disturb(unsigned node, unsigned pause_ms)
{
    switch (ht_sim_random(sim, 4)) {
    case 0:
        ht_sim_cut(sim, 0, node);
        break;
    case 1:
        ht_sim_pause(sim, node, pause_ms);
        break;
    default:
        ht_sim_partition(sim, 0, node, true);
    }
}

static void lose_links_and_publisher(ht_sim *given, void *)
{
    static void (*const ends[])(ht_sim *, unsigned) = {
        ht_sim_kill, ht_sim_power_off, ht_sim_stop};

    listen_for_ticks(given);
    tick(sizeof(unsigned));
    ht_sim_run(sim, 1000);
    for (unsigned round = 0; round < 3; round++) {
        unsigned ms = ht_sim_random(sim, 2) == 0 ? 1000 : OUTAGE_MS;

        disturb(1 + ht_sim_random(sim, 2), ms);
        tick_for(ms);
        ht_sim_heal(sim);
        if (ht_sim_random(sim, 2) == 0) {
            tick_for(100);
        }
        check_listeners();
    }
    disturb(1, ht_sim_random(sim, 15000));
    for (unsigned i = ht_sim_random(sim, 20); i > 0; i--) {
        tick(BYTES_MAX);
    }
    ends[ht_sim_random(sim, 3)](sim, 0);
    check_listeners();
}

TEST(test_a_subscriber_is_told_of_what_a_lost_link_or_publisher_loses)
{
    losses = 0;
    simulate(lose_links_and_publisher, 40);
    CHECK(losses > 0);
}

static void come_and_go(ht_sim *given, void *)
{
    listen_for_ticks(given);
    tick_for(100);
    ht_sim_cut(sim, 0, 1); /* The link resumes. */
    tick_for(1000);
    ht_sim_kill(sim, 2); /* This node has published nothing. */
    ht_sim_run(sim, OUTAGE_MS);
    ht_sim_heal(sim);
    tick_for(100);
    ht_sim_stop(sim, 0);
    ht_sim_run(sim, OUTAGE_MS);
    ht_sim_heal(sim);
    tick_for(100);
    ht_sim_run(sim, 1000);
    HT_SIM_CHECK(sim, listeners[0].next == ticks && listeners[0].gaps == 0);
}

TEST(test_a_resumed_link_a_bystander_and_a_restart_cause_no_gap)
{
    simulate(come_and_go, 5);
}

static void stop_after_an_outage(ht_sim *given, void *)
{
    listen_for_ticks(given);
    ht_sim_isolate(sim, 0, true);
    ht_sim_run(sim, OUTAGE_MS);
    tick(sizeof(unsigned)); /* The first tick finds no subscriber. */
    ht_sim_heal(sim);
    check_listeners();
    ht_sim_stop(sim, 0);
    ht_sim_run(sim, OUTAGE_MS);
    HT_SIM_CHECK(sim, listeners[0].gaps == 1);
}

TEST(test_an_outage_is_a_gap_but_the_stop_that_follows_is_not)
{
    simulate(stop_after_an_outage, 6);
}

CHECK_MAIN(NULL, NULL)
