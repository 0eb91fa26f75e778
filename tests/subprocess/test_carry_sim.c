/* SPDX-License-Identifier: Apache-2.0 */
/* test_carry_sim.c - a seeded simulation of upgrades that carry actors. Senders
 * in the parent, in another subprocess and on another node send numbered casts
 * and calls to a named and an unnamed cell, of which the first also sends to
 * the second.  Bytes move in pieces of any size, and new processes crash before
 * their promotion.
 *
 * No message may be lost or out of order, and no call may fail.  In the runs
 * with odd seeds, any process may crash, and on probation it is rolled back.
 * Each call must then still be answered once, and the cells of the last process
 * must run.
 *
 * A supervisor in each of the senders' places has a further cell as its child.
 * With even seeds, no child may be restarted.  With odd seeds, children are
 * also killed, removed and added, and the nodes are cut apart.  In the end,
 * exactly the children of the supervisors must run.  HT_SEEDS sets the number
 * of runs. */
#include <limits.h>

#include "actor/state/spawn_info.h"
#include "tests/lib/splitmix.h"
#include "tests/subprocess/cell.h"

#define STEPS         3000
#define PROCESSES_MAX 3

static struct sender {
    struct witness witness;
    ht_ref refs[2]; /* of the first named cell, and of the first unnamed one */
    uint32_t sent[2], calls, answers;
    ht_ref supervisor;
    bool has_child;
    char id[16]; /* of the latest child */
} senders[PLACES];

static struct pipe_process *processes[PROCESSES_MAX];
static struct pipe_process *starting, *serving; /* each may be NULL */
static bool on_probation, is_cut;
static unsigned promotions;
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

static void on_answer(ht_actor *, const ht_reply *reply, void *arg)
{
    struct sender *s = arg;

    s->answers++;
    expect(reply->err == HT_OK || cells.may_lose, ht_errname(reply->err));
}

static void send_one(enum place place, unsigned to)
{
    static const char *const methods[] = {"N", "Tell", "Ask"};
    struct sender *s = &senders[place];
    const uint32_t args[2] = {place, s->sent[to] + 1};
    const char *method = methods[to == 0 ? roll(3) : 0];
    bool by_name = to == 0 && (cells.may_lose || roll(2) == 0);
    bool is_call = roll(3) == 0;
    const ht_dest dest = {.ref = by_name ? (ht_ref){} : s->refs[to],
                          .name = by_name ? "x" : NULL,
                          .node = by_name ? hti_rt_name(node_at(PARENT)) : NULL,
                          .timeout_ms = HT_INFINITE};
    ht_node *node = s->witness.node;
    ht_err err;

    AS(&s->witness,
       err = is_call   ? ht_ask_async(self, &dest, method, args, sizeof(args),
                                      on_answer, s, NULL)
             : by_name ? ht_cast_name(node, dest.node, "x", method, args,
                                      sizeof(args))
                       : ht_cast(node, dest.ref, method, args, sizeof(args)));
    expect(err == HT_OK || cells.may_lose, ht_errname(err));
    s->sent[to] += err == HT_OK;
    s->calls += err == HT_OK && is_call;
}

/* The child of the other node has a name.  Each child has a new id, because the
 * removal of the last one may be under way. */
static void toggle_child(enum place place)
{
    struct sender *s = &senders[place];
    const ht_remote_spec far = {.kind = "cell",
                                .name = place == REMOTE ? "y" : NULL,
                                .timeout_ms = 100};
    const ht_child_spec child = {.id = s->id, .remote = &far};
    ht_node *node = s->witness.node;

    if (!s->has_child) {
        (void)snprintf(s->id, sizeof(s->id), "%u", roll(UINT_MAX));
    }
    AS(&s->witness,
       CHECK_OK(s->has_child
                    ? ht_supervisor_remove(node, s->supervisor, child.id)
                    : ht_supervisor_add(node, s->supervisor, &child)));
    s->has_child = !s->has_child;
}

static ht_ref child_of(enum place place)
{
    return ht_supervisor_child(node_at(place), senders[place].supervisor,
                               senders[place].id);
}

static void disturb(enum place place)
{
    unsigned what = roll(32);

    if (what == 0) {
        pipe_cut(scene.parent, scene.remote);
        is_cut = true;
    } else if (what < 16) {
        (void)ht_kill(node_at(place), child_of(place));
    } else {
        toggle_child(place);
    }
}

static void start_process(void)
{
    for (unsigned i = 0; starting == NULL && i < PROCESSES_MAX; i++) {
        if (processes[i] == NULL) {
            starting = processes[i] = cell_process();
            hti_uplink_ready(starting->node);
        }
    }
}

/* Does what the code that supervises the processes would do. */
static void supervise(void)
{
    if (starting != NULL && starting->promoted) {
        on_probation = serving != NULL;
        serving = starting;
        starting = NULL;
        promotions++;
    } else if (starting != NULL && starting->ready) {
        hti_child_process_promote(starting->child);
    }
    for (unsigned i = 0; i < PROCESSES_MAX; i++) {
        expect(processes[i] == NULL || processes[i]->broken == HT_OK,
               processes[i] != NULL ? processes[i]->why : "");
        if (processes[i] != NULL && processes[i]->drained) {
            pipe_process_stop(processes[i]);
            processes[i] = NULL;
        }
    }
}

static void crash(unsigned i)
{
    struct pipe_process *p = processes[i];

    pipe_process_crash(p, &(struct hti_child_process_end){
                              .why = {HT_EXIT_FAILED, "crash"},
                              .restarts = true,
                              .on_probation = p == serving && on_probation});
    starting = starting == p ? NULL : starting;
    serving = serving == p ? NULL : serving;
    processes[i] = NULL;
}

static void step(void)
{
    static const enum place places[] = {PARENT, BANK, REMOTE};
    unsigned i = roll(PROCESSES_MAX + 1), what = roll(100);
    struct pipe_process *p;

    supervise();
    p = i < PROCESSES_MAX ? processes[i] : scene.processes[BANK];
    if (what < 10) {
        send_one(places[roll(3)], roll(2));
    } else if (what < 20) {
        pipe_run(scene.world, roll(3));
    } else if (what < 21 && starting == NULL) {
        if (serving != NULL) {
            on_probation = false;
            hti_configured_subprocess_drop_states(scene.subprocesses[SHOP]);
        }
        start_process();
    } else if (what == 22 && cells.may_lose) {
        disturb(places[roll(3)]);
    } else if (p == NULL) {
        return;
    } else if (what == 21 && p != scene.processes[BANK] &&
               (cells.may_lose || p == starting)) {
        crash(i);
    } else if (what < 48) {
        (void)pipe_process_up(p, roll(3000));
    } else if (what < 74) {
        (void)pipe_process_down(p, roll(3000));
    } else {
        (void)pipe_process_turn(p, 1 + roll(8));
    }
}

static void come_to_rest(void)
{
    for (unsigned i = 0; i < 10; i++) {
        run(10);
        supervise();
        if (serving == NULL) {
            start_process();
        }
    }
}

/* The kind first gets the time to end the spawns that the cut has left open. */
static void heal(void)
{
    run(250);
    CHECK_OK(pipe_connect(scene.remote, "a:1", NULL, true, NULL, NULL));
    come_to_rest();
    is_cut = false;
}

static struct cell *named(void)
{
    return cell_of(serving->node, ht_find(serving->node, "x"));
}

/* Returns whether the serving process runs the child of each supervisor, and no
 * other supervised actor.  A child that its kind still holds is not idle. */
static bool are_children_right(void)
{
    unsigned wanted = 0, running = 0;
    const ht_actor *a;

    for (enum place place = 0; place < PLACES; place++) {
        if (senders[place].has_child) {
            a = hti_actor_find(serving->node, child_of(place).pid);
            if (a == NULL || a->behavior != &cell ||
                a->run_state != HTI_RUN_IDLE) {
                return false;
            }
            wanted++;
        }
    }
    for (uint32_t i = 1; (a = hti_slot_at(serving->node, i)) != NULL; i++) {
        running +=
            a->pid != 0 && a->spawn_info != NULL && a->spawn_info->supervised;
    }
    return running == wanted;
}

static void begin(void)
{
    struct witness friend;

    scene_start(seed);
    dice = seed << 32;
    memset(&cells, 0, sizeof(cells));
    cells.may_lose = seed % 2 == 1;
    cells.waits = seed % 3 == 2;
    starting = serving = NULL;
    come_to_rest();
    friend.node = serving->node;
    CHECK_OK(ht_spawn(friend.node, &(ht_actor_spec){.behavior = &cell},
                      &friend.ref));
    named()->friend = friend.ref;
    for (enum place place = 0; place < PLACES; place++) {
        senders[place] = (struct sender){};
        if (place != SHOP) {
            (void)witness_at(&senders[place].witness, place, NULL);
            senders[place].refs[0] = ht_find(node_at(place), "x");
            senders[place].refs[1] = ref_for(node_at(place), &friend);
            CHECK_OK(ht_supervisor_start(node_at(place),
                                         &(ht_supervisor_spec){.period_ms = 20},
                                         &senders[place].supervisor));
            toggle_child(place);
        }
    }
    run(5);
}

static void check_cells(void)
{
    const struct cell *x = named(), *friend = cell_of(serving->node, x->friend);

    for (enum place place = 0; place < PLACES; place++) {
        expect(x->last[place] == senders[place].sent[0] &&
                   friend->last[place] == senders[place].sent[1],
               "a message is lost");
    }
    expect(friend->last[SENDERS - 1] == x->sent, "a cell's message is lost");
    expect(cells.inits == 5, "a state is lost");
}

static void simulate(void)
{
    begin();
    for (unsigned i = 0; i < STEPS; i++) {
        step();
    }
    come_to_rest();
    if (is_cut) {
        heal();
    }
    for (unsigned i = 0; i < 10 && !are_children_right(); i++) {
        come_to_rest();
    }
    expect(are_children_right(), "a child is missing, or is an orphan");
    send_one(REMOTE, 0);
    settle();
    expect(named()->last[REMOTE] == senders[REMOTE].sent[0], "a cell sleeps");
    for (const struct sender *s = senders; s < senders + PLACES; s++) {
        expect(s->answers == s->calls, "a call is not answered");
    }
    if (!cells.may_lose) {
        check_cells();
    }
    for (unsigned i = 0; i < PROCESSES_MAX; i++) {
        if (processes[i] != NULL) {
            pipe_process_stop(processes[i]);
            processes[i] = NULL;
        }
    }
    scene_stop();
}

TEST(test_upgrades_and_crashes_at_any_byte)
{
    const char *text = getenv("HT_SEEDS");
    uint64_t seeds = text != NULL ? strtoull(text, NULL, 10) : 20;

    for (seed = 0; seed < seeds; seed++) {
        simulate();
    }
    print_message("%u promotions\n", promotions);
    CHECK(promotions > 2 * seeds);
}

CHECK_MAIN(NULL, NULL)
