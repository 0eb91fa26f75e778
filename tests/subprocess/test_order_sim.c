/* SPDX-License-Identifier: Apache-2.0 */
/* test_order_sim.c - a seeded simulation of order and delivery.  Senders in
 * each place send numbered messages of all sizes to receivers in each place, by
 * ref, by name and by group.  Meanwhile receivers hold their messages so that
 * their mailboxes fill, the link stalls, and records move in pieces.
 *
 * Each receiver sees the numbers of each sender rise, sees the sender's end
 * last, and handles every cast that was accepted.  HT_SEEDS sets the number of
 * runs. */
#include "actor/sched/sched.h"
#include "tests/lib/splitmix.h"
#include "tests/subprocess/scene.h"

enum { STEPS = 500, ACTORS = 2 * PLACES, LARGE = 150000 };
enum way { BY_REF, BY_NAME, BY_GROUP, FORWARD, CALL, CALL_WITH_TRIES, WAYS };

struct head {
    uint32_t sender, number;
};

static struct sender {
    struct witness witness;
    ht_ref to[ACTORS];
    uint32_t number, accepted, handled;
} senders[ACTORS];

/* Every second receiver is unlisted. */
static struct receiver {
    struct witness witness; /* only its node and its ref are used */
    char name[8];
    uint32_t last[ACTORS];
    ht_monitor_id monitors[ACTORS];
    unsigned ends;
} receivers[ACTORS];

static uint64_t seed, dice;

static unsigned roll(unsigned sides)
{
    return (unsigned)(splitmix(dice++) % sides);
}

static void expect(bool condition, const char *what)
{
    if (!condition) {
        fail_msg("seed %llu: %s", (unsigned long long)seed, what);
    }
}

/* ---- receivers ---------------------------------------------------------- */

static ht_err handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    struct receiver *r = ht_state(self);
    struct head head;

    memcpy(&head, ht_msg_args(msg).data, sizeof(head));
    expect(head.number > r->last[head.sender], "a message is out of order");
    r->last[head.sender] = head.number;
    senders[head.sender].handled += call.id == 0;
    return ht_reply_ok(self, call, NULL, 0);
}

static ht_err on_down(ht_actor *self, const ht_event *event)
{
    struct receiver *r = ht_state(self);

    for (unsigned i = 0; i < ACTORS; i++) {
        if (r->monitors[i].id == event->u.down.monitor.id) {
            r->last[i] = UINT32_MAX;
            r->ends++;
        }
    }
    return HT_OK;
}

static void start_receiver(unsigned i)
{
    static const ht_behavior behavior = {.handle = handle, .on_event = on_down};
    struct receiver *r = &receivers[i];

    *r = (struct receiver){.witness.node = node_at(i / 2)};
    snprintf(r->name, sizeof(r->name), "r%u", i);
    CHECK_OK(ht_spawn(r->witness.node,
                      &(ht_actor_spec){.behavior = &behavior,
                                       .arg = r,
                                       .name = r->name,
                                       .unlisted = i % 2 == 1,
                                       .mailbox_messages_max = 2 + roll(20)},
                      &r->witness.ref));
    CHECK_OK(ht_group_join(r->witness.node, NULL, "all", r->witness.ref));
}

static void hold(const struct receiver *r, bool on)
{
    AS(&r->witness, CHECK_OK(ht_hold(self, on)); hti_actor_wake(self));
}

/* ---- senders ------------------------------------------------------------ */

static void ignore(ht_actor *, const ht_reply *, void *)
{
}

/* Returns how many casts were accepted. */
static size_t send_by(ht_actor *self, enum way way, unsigned to, ht_bytes args)
{
    const struct sender *s = ht_state(self);
    ht_node *node = s->witness.node;
    const ht_dest by_name = {.name = receivers[to].name,
                             .node = hti_rt_name(receivers[to].witness.node)};
    ht_dest dest = roll(2) == 0 ? by_name : (ht_dest){.ref = s->to[to]};
    ht_err err;

    if (way == BY_GROUP) {
        return ht_group_cast(node, NULL, "all", "N", args.data, args.len);
    }
    /* A second try may be overtaken, so its pause outlasts the call. */
    if (way == CALL_WITH_TRIES) {
        dest.tries = 2;
        dest.pause_ms = dest.pause_max_ms = 60000;
    }
    if (way == BY_REF) {
        err = ht_cast(node, s->to[to], "N", args.data, args.len);
    } else if (way == BY_NAME) {
        err = ht_cast_name(node, by_name.node, by_name.name, "N", args.data,
                           args.len);
    } else if (way == FORWARD) {
        err = ht_forward(self, (ht_call){}, &dest, "N", args.data, args.len);
    } else {
        err = ht_ask_async(self, &dest, "N", args.data, args.len, ignore, NULL,
                           NULL);
    }
    expect(err == HT_OK || err == HT_EBUSY, ht_errname(err));
    return err == HT_OK && way < CALL;
}

static void send_burst(unsigned from)
{
    static char bytes[LARGE];
    struct sender *s = &senders[from];
    unsigned to = roll(ACTORS);

    for (unsigned left = 1 + roll(8); left > 0; left--) {
        const struct head head = {from, ++s->number};
        const ht_bytes args = {bytes, roll(6) == 0 ? LARGE : sizeof(head)};

        memcpy(bytes, &head, sizeof(head));
        AS(&s->witness,
           s->accepted += (uint32_t)send_by(self, roll(WAYS), to, args));
    }
}

/* ---- a run -------------------------------------------------------------- */

static void step(void)
{
    struct pipe_process *p = scene.processes[roll(2) == 0 ? SHOP : BANK];
    unsigned what = roll(100);

    if (what < 35) {
        send_burst(roll(ACTORS));
    } else if (what < 42) {
        hold(&receivers[roll(ACTORS)], roll(2) == 0);
    } else if (what < 46) {
        pipe_stall(scene.parent, scene.remote, roll(3) != 0);
    } else if (what < 48) {
        pipe_stall(scene.remote, scene.parent, roll(2) == 0);
    } else if (what < 60) {
        pipe_run(scene.world, roll(3));
    } else if (what < 78) {
        (void)pipe_process_up(p, roll(8 * LARGE));
    } else if (what < 90) {
        (void)pipe_process_down(p, roll(8 * LARGE));
    } else {
        (void)pipe_process_turn(p, 1 + roll(64));
    }
}

static void start_actors(void)
{
    for (unsigned i = 0; i < ACTORS; i++) {
        senders[i] = (struct sender){};
        (void)witness_at(&senders[i].witness, i / 2, NULL);
        start_receiver(i);
    }
    for (unsigned i = 0; i < ACTORS * ACTORS; i++) {
        struct sender *s = &senders[i / ACTORS];
        struct receiver *r = &receivers[i % ACTORS];
        ht_ref watched = ref_for(r->witness.node, &s->witness);

        s->to[i % ACTORS] = ref_for(s->witness.node, &r->witness);
        AS(&r->witness,
           CHECK_OK(ht_monitor(self, watched, &r->monitors[i / ACTORS])));
    }
    settle();
}

static void simulate(void)
{
    dice = seed << 32;
    scene_start_with(
        seed, &(struct pipe_opts){.outbox_bytes_max = 1u << (20 + seed % 3)});
    start_actors();
    for (unsigned i = 0; i < STEPS; i++) {
        step();
    }
    for (struct sender *s = senders; s < senders + ACTORS; s++) {
        CHECK_OK(ht_stop(s->witness.node, s->witness.ref, NULL));
    }
    run(5);
    pipe_stall(scene.parent, scene.remote, false);
    pipe_stall(scene.remote, scene.parent, false);
    for (unsigned i = 0; i < ACTORS; i++) {
        hold(&receivers[i], false);
    }
    run(300);
    for (unsigned i = 0; i < ACTORS; i++) {
        expect(senders[i].handled > 0, "nothing was handled");
        expect(senders[i].handled == senders[i].accepted, "a cast is lost");
        expect(receivers[i].ends == ACTORS, "an end is not reported");
    }
    scene_stop();
}

TEST(test_each_sender_keeps_its_order_and_loses_nothing)
{
    const char *text = getenv("HT_SEEDS");
    uint64_t seeds = text != NULL ? strtoull(text, NULL, 10) : 9;

    for (seed = 0; seed < seeds; seed++) {
        simulate();
    }
}

CHECK_MAIN(NULL, NULL)
