/* SPDX-License-Identifier: Apache-2.0 */
/* test_restarts_sim.c - a seeded simulation of a subprocess under load. Senders
 * in the parent, in another subprocess and on another node send numbered casts
 * and calls, while bytes move in pieces of any size, and the subprocess is
 * upgraded or crashes between any two of them.
 *
 * In every run, each sender's messages are handled in order and at most once,
 * and each call is answered exactly once.  In the runs without crashes, no
 * message is lost and no call fails.  HT_SEEDS sets the number of runs. */
#include "tests/lib/splitmix.h"
#include "tests/subprocess/scene.h"

#define STEPS         1500
#define PROCESSES_MAX 6

static struct sender {
    struct witness witness;
    ht_ref kept; /* the first ref that it has found */
    uint32_t sent, handled, last, calls, answers;
} senders[PLACES];

static struct pipe_process *processes[PROCESSES_MAX];
static struct pipe_process *starting; /* or NULL */
static bool crashes;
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

static ht_err handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    uint32_t args[2];

    memcpy(args, ht_msg_args(msg).data, sizeof(args));
    expect(args[1] > senders[args[0]].last, "a message is out of order");
    senders[args[0]].last = args[1];
    senders[args[0]].handled++;
    return ht_reply_ok(self, call, NULL, 0);
}

static void on_answer(ht_actor *, const ht_reply *reply, void *arg)
{
    struct sender *s = arg;

    s->answers++;
    expect(reply->err == HT_OK || (crashes && reply->err == HT_ENOPROC),
           ht_errname(reply->err));
}

static void send_one(enum place place)
{
    struct sender *s = &senders[place];
    ht_node *node = s->witness.node;
    const char *parent = hti_rt_name(node_at(PARENT));
    const uint32_t args[2] = {place, s->sent + 1};
    bool by_ref = !crashes && roll(2) == 0;
    bool is_call = roll(3) == 0;
    ht_err err;

    AS(&s->witness,
       err = is_call
                 ? ht_ask_async(self,
                                &(ht_dest){.ref = by_ref ? s->kept : (ht_ref){},
                                           .name = by_ref ? NULL : "x",
                                           .node = by_ref ? NULL : parent,
                                           .timeout_ms = HT_INFINITE},
                                "N", args, sizeof(args), on_answer, s, NULL)
             : by_ref
                 ? ht_cast(node, s->kept, "N", args, sizeof(args))
                 : ht_cast_name(node, parent, "x", "N", args, sizeof(args)));
    expect(err == HT_OK || err == HT_EBUSY, ht_errname(err));
    s->sent += err == HT_OK;
    s->calls += err == HT_OK && is_call;
}

static void start_process(void)
{
    static const ht_behavior behavior = {.handle = handle};
    const ht_actor_spec spec = {
        .behavior = &behavior, .name = "x", .mailbox_messages_max = 32};

    for (unsigned i = 0; starting == NULL && i < PROCESSES_MAX; i++) {
        if (processes[i] == NULL) {
            starting = processes[i] =
                pipe_process_start(scene.parent, scene.subprocesses[SHOP]);
            CHECK_OK(ht_spawn(starting->node, &spec, NULL));
            hti_uplink_ready(starting->node);
        }
    }
}

/* Does what the code that supervises the processes would do. */
static void supervise(void)
{
    if (starting != NULL && starting->promoted) {
        starting = NULL;
    } else if (starting != NULL && starting->ready) {
        hti_child_process_promote(starting->child);
    }
    for (unsigned i = 0; i < PROCESSES_MAX; i++) {
        if (processes[i] != NULL && processes[i]->drained) {
            pipe_process_stop(processes[i]);
            processes[i] = NULL;
        }
    }
}

static void crash(unsigned i)
{
    starting = starting == processes[i] ? NULL : starting;
    pipe_process_crash(processes[i],
                       &(struct hti_child_process_end){
                           .why = {HT_EXIT_FAILED, "crash"}, .restarts = true});
    processes[i] = NULL;
    supervise();
    start_process();
}

static void step(void)
{
    static const enum place places[] = {PARENT, BANK, REMOTE};
    unsigned i = roll(PROCESSES_MAX + 1), what = roll(100);
    struct pipe_process *p =
        i < PROCESSES_MAX ? processes[i] : scene.processes[BANK];

    if (what < 25) {
        send_one(places[roll(3)]);
    } else if (what < 35) {
        pipe_run(scene.world, roll(8));
    } else if (what < 36) {
        start_process();
    } else if (p == NULL) {
        supervise();
    } else if (what < 38 && crashes && i < PROCESSES_MAX) {
        crash(i);
    } else if (what < 60) {
        (void)pipe_process_up(p, roll(2000));
    } else if (what < 80) {
        (void)pipe_process_down(p, roll(2000));
    } else {
        (void)pipe_process_turn(p, 1 + roll(8));
    }
}

static void come_to_rest(void)
{
    for (unsigned i = 0; i < 8; i++) {
        run(15);
        supervise();
    }
}

static void simulate(void)
{
    scene_start(seed);
    dice = seed << 32;
    crashes = seed % 2 == 1;
    processes[0] = scene.processes[SHOP];
    scene.processes[SHOP] = NULL;
    start_process();
    come_to_rest();
    for (enum place place = 0; place < PLACES; place++) {
        senders[place] = (struct sender){};
        if (place != SHOP) {
            (void)witness_at(&senders[place].witness, place, NULL);
            senders[place].kept = ht_find(node_at(place), "x");
        }
    }
    for (unsigned i = 0; i < STEPS; i++) {
        step();
    }
    come_to_rest();
    for (const struct sender *s = senders; s < senders + PLACES; s++) {
        expect(s->answers == s->calls, "a call is not answered");
        expect(crashes || s->handled == s->sent, "a message is lost");
    }
    expect(senders[REMOTE].handled > 0, "nothing was handled");
    for (unsigned i = 0; i < PROCESSES_MAX; i++) {
        if (processes[i] != NULL) {
            pipe_process_stop(processes[i]);
            processes[i] = NULL;
        }
    }
    starting = NULL;
    scene_stop();
}

TEST(test_upgrades_and_crashes_at_any_byte)
{
    const char *text = getenv("HT_SEEDS");
    uint64_t seeds = text != NULL ? strtoull(text, NULL, 10) : 40;

    for (seed = 0; seed < seeds; seed++) {
        simulate();
    }
}

CHECK_MAIN(NULL, NULL)
