/* SPDX-License-Identifier: Apache-2.0 */
/* bundle_scenes.c - has the scenes of casts to changing receivers on another
 * node, which travel in bundles (cluster/outbox/bundle.h). */
#include <pthread.h>

#include <hardtack/layer.h>

#include "base/data/mem.h"
#include "tests/threads/scene.h"

/* It needs MUST(). */
#include "tests/cluster/changing.h"

/* ---- each sender's order ------------------------------------------------ */

static atomic_uint downs;
static bool has_stuck_receiver;
/* It runs once, when all senders have begun. */
static _Atomic(void (*)(void)) fault;

static unsigned random_below(unsigned n)
{
    return shuffle_random(n);
}

/* The stuck receiver goes on only when all others have got everything. */
static void on_progress(ht_actor *self)
{
    void (*cause)(void) =
        changing.started == SENDERS ? atomic_exchange(&fault, NULL) : NULL;

    if (cause != NULL) {
        cause();
    }
    while (has_stuck_receiver && ht_state(self) == changing.receivers &&
           downs < SENDERS * (RECEIVERS - 1)) {
        OK(ht_sleep(self, 2));
    }
    work();
}

static void on_down(void)
{
    downs++;
    work();
    finish();
}

void play_bundles(void)
{
    ht_ref receivers[RECEIVERS];
    char text[300];

    changing.turns = between(1, 3);
    changing.burst = 24;
    changing.far_name = "far@h";
    changing.has_backlog = one_in(2);
    has_stuck_receiver = !changing.may_fail && one_in(3);
    shuffle_add_patience(has_stuck_receiver ? 100 : 0);
    for (struct sender *s = changing.senders; s < changing.senders + SENDERS;
         s++) {
        ht_ref ref =
            spawn(near, (ht_actor_spec){.behavior = &sending, .arg = s});

        OK(ht_ref_parse(far, ht_ref_format(near, ref, text, sizeof(text)),
                        &s->ref));
    }
    for (unsigned i = 0; i < RECEIVERS; i++) {
        receivers[i] =
            spawn(far, (ht_actor_spec){.behavior = &receiving,
                                       .name = receiver_names[i],
                                       .arg = &changing.receivers[i],
                                       .waits = i == 0,
                                       .mailbox_messages_max =
                                           i == 0 && one_in(2) ? 2 : 0});
        changing.receivers[i].ref = seen_from_near(receivers[i]);
    }
    for (unsigned i = 0; i < RECEIVERS; i++) {
        OK(ht_cast(far, receivers[i], "Go", NULL, 0));
    }
    await_finished(SENDERS * RECEIVERS);
}

SCENE(bundles, .nodes = TWO_NODES)
{
    play_bundles();
}

static void fail_an_allocation(void)
{
    hti_alloc_fail_after(between(1, 30));
}

static void disconnect(void)
{
    OK(ht_disconnect(near, "far@h"));
}

/* With frees_near, no thread reads the metrics, which might lack memory too. */
SCENE(bundles_fail,
      .nodes = TWO_NODES,
      .patience_ms = 30000,
      .frees_near = true)
{
    changing.may_fail = true;
    fault = one_in(2) ? fail_an_allocation : disconnect;
    play_bundles();
    hti_alloc_fail_after(0);
    /* The nodes are idle only when a lost link has been dialled again. */
    usleep(3000000);
}

/* ---- the common order of two schedulers --------------------------------- */

#define ROUNDS 24

static struct {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    unsigned round;
    ht_ref receivers[2];
    uint32_t id; /* for ht_send_as(); with 0, each actor sends as itself */
} duet = {.lock = PTHREAD_MUTEX_INITIALIZER,
          .changed = PTHREAD_COND_INITIALIZER};

static ht_err check_round(ht_actor *self, const ht_msg *msg, ht_call call)
{
    unsigned *next = ht_state(self);

    work();
    MUST(number_of(msg) == (*next)++);
    finish();
    return HT_OK;
}

/* Two actors take the rounds in turn, and each stays in one callback. */
static ht_err cast_in_turn(ht_actor *self, const ht_msg *msg, ht_call call)
{
    static const char backlog[BACKLOG_BYTES];
    uint32_t own;

    pthread_mutex_lock(&duet.lock);
    if (duet.id != 0 && number_of(msg) == 0) {
        OK(ht_cast(near, target, "Number", backlog, sizeof(backlog)));
    }
    own = ht_send_as(duet.id != 0 ? duet.id : ht_sender_id(ht_self(self).pid));
    for (unsigned round = number_of(msg); round < ROUNDS; round += 2) {
        while (duet.round != round) {
            pthread_cond_wait(&duet.changed, &duet.lock);
        }
        OK(cast_number(duet.receivers[0], round));
        OK(cast_number(duet.receivers[1], round));
        duet.round++;
        pthread_cond_signal(&duet.changed);
    }
    (void)ht_send_as(own);
    pthread_mutex_unlock(&duet.lock);
    return HT_OK;
}

/* Actors that send under one id keep their order even behind a backlog.  That
 * id is a client's, or the first actor's own.  While little waits, so do actors
 * that send as themselves. */
SCENE(bundles_of_two_schedulers, .nodes = TWO_NODES, .patience_ms = 100)
{
    static const ht_behavior checking = {.handle = check_round};
    static const ht_behavior casting = {.handle = cast_in_turn};
    static unsigned next[2];
    ht_ref senders[2];

    for (unsigned i = 0; i < 2; i++) {
        duet.receivers[i] = seen_from_near(spawn(
            far, (ht_actor_spec){.behavior = &checking, .arg = &next[i]}));
        senders[i] = spawn(
            near, (ht_actor_spec){.behavior = &casting, .scheduler = 1 + i});
    }
    duet.id = one_in(3) ? 0 : ht_sender_id(one_in(2) ? senders[0].pid : 1);
    /* Senders take turns until the link has sent its snapshot. */
    spawn_target((ht_actor_spec){.behavior = &echo});
    OK(call_echo(target, HT_INFINITE));
    OK(cast_number(senders[0], 0));
    OK(cast_number(senders[1], 1));
    await_finished(2 * ROUNDS);
}
