/* SPDX-License-Identifier: Apache-2.0 */
/* cast_scenes.c - has the scenes of casts and of full mailboxes. */
#include "tests/threads/scene.h"

#define SENDERS_MAX 4

static unsigned casts_per_sender;
static size_t cast_bytes = sizeof(unsigned);

static void cast_when_writable(ht_actor *self, const void *data)
{
    while (ONE_OF(ht_cast(near, target, "Number", data, cast_bytes), HT_OK,
                  HT_EBUSY) != HT_OK) {
        OK(ht_notify_writable(self, target));
        MUST(receive_event(self)->kind == HT_EVENT_WRITABLE);
    }
}

/* The number of a cast tells its sender, and its place among that one's casts.
 */
static void cast_all(ht_actor *self, unsigned sender)
{
    const ht_dest dest = {.ref = target, .timeout_ms = HT_INFINITE};
    unsigned *data = calloc(1, cast_bytes);

    for (unsigned i = 0; i < casts_per_sender; i++) {
        data[0] = i * SENDERS_MAX + sender;
        if (self != NULL && sender % 2 == 0) {
            cast_when_writable(self, data);
        } else {
            OK(ht_cast_wait(near, &dest, "Number", data, cast_bytes));
        }
        work();
    }
    free(data);
}

/* ---- casts -------------------------------------------------------------- */

static ht_err check_order(ht_actor *self, const ht_msg *msg, ht_call call)
{
    static unsigned received[SENDERS_MAX];
    unsigned sender = number_of(msg) % SENDERS_MAX;

    work();
    MUST(number_of(msg) / SENDERS_MAX == received[sender]);
    if (++received[sender] == casts_per_sender) {
        finish();
    }
    return HT_OK;
}

static ht_err forward(ht_actor *self, const ht_msg *msg, ht_call call)
{
    ht_bytes args = ht_msg_args(msg);

    return ht_forward(self, call, ht_state(self), "Number", args.data,
                      args.len);
}

static void put_forwarder_before_target(void)
{
    static const ht_behavior forwarder = {.handle = forward};
    static ht_dest dest = {.timeout_ms = HT_INFINITE};

    dest.ref = target;
    target =
        spawn(near, (ht_actor_spec){.behavior = &forwarder,
                                    .arg = &dest,
                                    .mailbox_messages_max = between(0, 3)});
}

void play_casts(void)
{
    static const ht_behavior receiver = {.handle = check_order};
    unsigned senders = between(1, SENDERS_MAX);
    bool is_long = one_in(8);

    casts_per_sender = between(1, is_long ? 150 : 12);
    if (!is_long && one_in(4)) {
        /* Two forwarded casts must fit into six outboxes of 64 KiB, or the
         * second may be dropped (docs/limits.md). */
        cast_bytes += between(0, 190000);
    }
    /* Such casts can fill the room above a small outbox too.  ht_cast_wait()
     * then tries again after up to 50 ms, which is no lost wake. */
    if (far != near && cast_bytes > 65536) {
        shuffle_add_patience(100);
    }
    /* A cast that nearly fills a small outbox may not fit until the next
     * heartbeat acknowledges the bytes before it. */
    if (far != near && cast_bytes > 57000 && cast_bytes <= 65536) {
        shuffle_add_patience(1100);
    }
    spawn_target((ht_actor_spec){.behavior = &receiver,
                                 .mailbox_messages_max = between(0, 4)});
    if (one_in(3)) {
        put_forwarder_before_target();
    }
    start_senders(cast_all, senders);
    /* Each sender finishes, and so does the receiver for each sender. */
    await_finished(2 * senders);
}

/* All casts arrive in order, through small mailboxes. */
SCENE(casts, .nodes = ONE_OR_TWO_NODES)
{
    play_casts();
}

/* ---- bursts ------------------------------------------------------------- */

static ht_err finish_each(ht_actor *self, const ht_msg *msg, ht_call call)
{
    work();
    finish();
    return HT_OK;
}

static void play_bursts(void)
{
    static const ht_behavior receiver = {.handle = finish_each};

    spawn_target((ht_actor_spec){.behavior = &receiver,
                                 .mailbox_messages_max = between(0, 1)});
    for (int burst = 0; burst < 20; burst++) {
        unsigned count = between(2, 3);

        for (unsigned i = 0; i < count; i++) {
            OK(cast_number_wait(target, i));
            if (!one_in(4)) {
                usleep(shuffle_random(1u << between(1, 6)));
            }
        }
        await_finished(count);
    }
}

/* A cast arrives just when its receiver or the link goes to sleep.  Silence
 * follows, so no later message heals a lost wake. */
SCENE(local_bursts, .nodes = ONE_NODE)
{
    play_bursts();
}

SCENE(remote_bursts, .nodes = TWO_NODES)
{
    play_bursts();
}

/* ---- drops -------------------------------------------------------------- */

static uint64_t handled, dropped;

static void finish_if_all_are_counted(void)
{
    if (handled + dropped == SENDERS_MAX * casts_per_sender) {
        finish();
    }
}

static ht_err monitor_drops(ht_actor *self, void *arg)
{
    return ht_monitor_drops(self);
}

static ht_err count_handled(ht_actor *self, const ht_msg *msg, ht_call call)
{
    work();
    handled++;
    finish_if_all_are_counted();
    return HT_OK;
}

static ht_err count_dropped(ht_actor *self, const ht_event *event)
{
    dropped = event->u.dropped.count;
    finish_if_all_are_counted();
    return HT_OK;
}

/* Each cast is either handled, or reported as dropped. */
SCENE(drops, .nodes = ONE_OR_TWO_NODES)
{
    static const ht_behavior receiver = {.init = monitor_drops,
                                         .handle = count_handled,
                                         .on_event = count_dropped};

    casts_per_sender = between(1, 10);
    spawn_target((ht_actor_spec){.behavior = &receiver,
                                 .mailbox_messages_max = between(1, 3),
                                 .when_full = one_in(3) ? HT_DROP_NEWEST
                                                        : HT_DROP_OLDEST});
    start_senders(cast_all, SENDERS_MAX);
    await_finished(SENDERS_MAX + 1);
}
