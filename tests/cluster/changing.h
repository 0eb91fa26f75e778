/* SPDX-License-Identifier: Apache-2.0 */
/* changing.h - a workload that tests the ordering of bundled casts.  Senders
 * cast to randomly chosen receivers on another node, so that their casts travel
 * in bundles.  In between, they make calls, send large casts, register names
 * and join groups, and finally they stop.  Each receiver checks that no cast is
 * lost or reordered relative to those other actions.
 *
 * A simulation and the scenes of tests/threads both run this workload.  They
 * must define MUST() before including this file, and implement the three
 * functions declared below. */
#ifndef TESTS_CLUSTER_CHANGING_H
#define TESTS_CLUSTER_CHANGING_H

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include <hardtack.h>

#define SENDERS   3
#define RECEIVERS 4
/* With a backlog this large, a cast may overtake the bundles of other
 * schedulers. */
#define BACKLOG_BYTES 300000

static unsigned random_below(unsigned n);
/* Called by a receiver for each message, and occasionally by a sender. */
static void on_progress(ht_actor *self);
/* Called when a receiver learns that a sender has ended. */
static void on_down(void);

/* The header of every message.  It counts the casts that the sender has already
 * sent to this receiver, and the names that it has registered. */
struct item {
    unsigned sender, casts, names;
};

struct sender {
    ht_ref ref; /* as the receivers' node sees it */
    unsigned greetings, turns, names;
    atomic_uint casts[RECEIVERS];
};

struct receiver {
    ht_ref ref; /* as the senders' node sees it */
    unsigned next[SENDERS], casts[SENDERS];
};

static struct {
    unsigned turns, burst; /* turns per sender; most messages per turn */
    const char *far_name;  /* the name of the receivers' node */
    bool has_backlog;
    bool may_fail; /* The link may go down, and allocations may fail. */
    atomic_uint started;
    struct sender senders[SENDERS];
    struct receiver receivers[RECEIVERS];
} changing;

static const char *const receiver_names[RECEIVERS] = {"r0", "r1", "r2", "r3"};

/* ---- the receivers ------------------------------------------------------ */

static void format_name(char name[32], unsigned sender, unsigned number)
{
    (void)snprintf(name, 32, "member-%u-%u", sender, number);
}

static ht_err greet_senders(ht_actor *self)
{
    for (unsigned i = 0; i < SENDERS; i++) {
        MUST(ht_monitor(self, changing.senders[i].ref, NULL) == HT_OK);
        MUST(ht_cast(ht_actor_node(self), changing.senders[i].ref, "Hello",
                     NULL, 0) == HT_OK);
    }
    return HT_OK;
}

static ht_err check_item(ht_actor *self, const ht_msg *msg, ht_call call)
{
    struct receiver *r = ht_state(self);
    struct item item;
    char name[32];

    if (ht_msg_args(msg).len == 0) {
        return greet_senders(self);
    }
    on_progress(self);
    memcpy(&item, ht_msg_args(msg).data, sizeof(item));
    MUST(item.casts == r->next[item.sender] ||
         (changing.may_fail && item.casts > r->next[item.sender]));
    if (item.names > 0) {
        format_name(name, item.sender, item.names);
        MUST(ht_find(ht_actor_node(self), name).pid != 0);
        MUST(ht_group_members(ht_actor_node(self), NULL, name, NULL, 0) == 1);
    }
    if (call.id != 0) {
        (void)ht_reply_ok(self, call, NULL, 0);
    } else {
        r->next[item.sender] = item.casts + 1;
        r->casts[item.sender]++;
    }
    return HT_OK;
}

static ht_err check_down(ht_actor *self, const ht_event *event)
{
    const struct receiver *r = ht_state(self);
    unsigned i = 0;

    MUST(event->kind == HT_EVENT_DOWN);
    while (changing.senders[i].ref.pid != event->u.down.ref.pid) {
        MUST(++i < SENDERS);
    }
    MUST(event->u.down.why.kind == HT_EXIT_NOCONNECTION
             ? changing.may_fail
             : r->casts[i] ==
                   changing.senders[i].casts[r - changing.receivers]);
    on_down();
    return HT_OK;
}

/* A receiver.  An empty cast tells it to monitor and greet each sender. */
static const ht_behavior receiving = {.handle = check_item,
                                      .on_event = check_down};

/* ---- the senders -------------------------------------------------------- */

static bool is_accepted(ht_err err)
{
    MUST(err == HT_OK || err == HT_EBUSY ||
         (changing.may_fail && (err == HT_ENOMEM || err == HT_ENOCONN)));
    return err == HT_OK;
}

static struct item next_item(const struct sender *s, unsigned to)
{
    return (struct item){(unsigned)(s - changing.senders), s->casts[to],
                         s->names};
}

static void
cast_item(ht_actor *self, struct sender *s, unsigned to, size_t more)
{
    static struct item buffers[SENDERS]
                              [BACKLOG_BYTES / sizeof(struct item) + 2];
    struct item *item = buffers[s - changing.senders];
    const ht_dest by_ref = {.ref = changing.receivers[to].ref};
    const ht_dest by_name = {.name = receiver_names[to],
                             .node = changing.far_name};
    bool has_name = !changing.may_fail && random_below(8) == 0;

    *item = next_item(s, to);
    s->casts[to] += is_accepted(ht_cast_to(ht_actor_node(self),
                                           has_name ? &by_name : &by_ref,
                                           "Item", item, sizeof(*item) + more));
}

static void ignore_reply(ht_actor *, const ht_reply *, void *)
{
}

static void announce_member(ht_node *node, struct sender *s)
{
    char name[32];
    ht_ref ref;

    format_name(name, (unsigned)(s - changing.senders), ++s->names);
    MUST(ht_spawn(node, &(ht_actor_spec){.behavior = &receiving, .name = name},
                  &ref) == HT_OK);
    MUST(ht_group_join(node, NULL, name, ref) == HT_OK);
}

static void send_something(ht_actor *self, struct sender *s)
{
    unsigned to = random_below(RECEIVERS), choice = random_below(24);
    const struct item item = next_item(s, to);

    if (choice == 0) {
        (void)is_accepted(ht_call_async(self, changing.receivers[to].ref,
                                        "Item", &item, sizeof(item),
                                        HT_INFINITE, ignore_reply, NULL, NULL));
    } else if (choice == 1 && !changing.may_fail) {
        announce_member(ht_actor_node(self), s);
    } else {
        cast_item(self, s, to, choice == 2 ? 400 : random_below(100));
    }
}

/* Sends one burst of messages.  A sender does not start until every receiver
 * has greeted it, and so is monitoring it. */
static ht_err take_turn(ht_actor *self, const ht_msg *, ht_call)
{
    struct sender *s = ht_state(self);
    ht_node *node = ht_actor_node(self);

    if (++s->greetings < RECEIVERS) {
        return HT_OK;
    }
    changing.started += s->turns == 0;
    if (s->turns == 0 && changing.has_backlog && s == changing.senders) {
        cast_item(self, s, 1, BACKLOG_BYTES);
    }
    for (unsigned left = 1 + random_below(changing.burst); left > 0; left--) {
        send_something(self, s);
        if (left % 8 == 0) {
            on_progress(self);
        }
    }
    return ++s->turns < changing.turns
               ? ht_cast(node, ht_self(self), "Next", NULL, 0)
               : ht_stop(node, ht_self(self), NULL);
}

/* The state of a sender is its struct sender. */
static const ht_behavior sending = {.handle = take_turn};

#endif /* TESTS_CLUSTER_CHANGING_H */
