/* SPDX-License-Identifier: Apache-2.0 */
/* test_spawn_sim.c - spawning and supervising across nodes that crash, stop,
 * pause and lose their connections.
 *
 * Every node offers a kind, supervises children of it, and has a boss that
 * spawns more with short timeouts.  Each child reads its owner from its
 * arguments, and enters itself in a table.  When the faults have ended, the
 * table must hold exactly the children that their owners know of. */
#include <hardtack/test.h>

#include "tests/lib/check.h"

#define NODES      4
#define SUPERVISED 3
#define SPAWNS_MAX 4096
#define STEPS      25
/* More than any timeout, a supervisor's pause, and the wait for a
 * confirmation. */
#define CALM_MS 45000

enum role { SUPERVISED_CHILD, LINKED, BRIEF, FREE, ROLES };

/* The arguments of a child. */
struct papers {
    enum role role;
    unsigned owner, life; /* the spawner's node, and which run of that */
    unsigned number;      /* of the spawn, or of the supervised child */
};

struct spawn {
    struct papers papers;
    bool is_answered, has_succeeded, has_exited;
    ht_ref ref;
    unsigned living; /* its children, on all nodes */
};

static struct {
    ht_sim *sim;
    unsigned lives[NODES];
    ht_ref supervisors[NODES];
    unsigned supervised[NODES][SUPERVISED]; /* of the owner's present run */
    unsigned orphans; /* supervised by an earlier run of their owner */
    struct spawn spawns[SPAWNS_MAX];
    unsigned spawns_count;
    bool is_calm;
} world;

/* Over all seeds, to show that the faults have hit something. */
static unsigned failed_spawns, undone_children, restarts;

/* ---- children ----------------------------------------------------------- */

static unsigned *counter_of(const struct papers *p)
{
    if (p->role != SUPERVISED_CHILD) {
        return &world.spawns[p->number].living;
    }
    return p->life == world.lives[p->owner]
               ? &world.supervised[p->owner][p->number]
               : &world.orphans;
}

static ht_err child_init(ht_actor *self, void *)
{
    const struct papers *p = ht_spawn_args(self).data;

    ++*counter_of(p);
    restarts += p->role == SUPERVISED_CHILD;
    ht_trap_exit(self, p->role == SUPERVISED_CHILD);
    if (p->role == BRIEF) {
        (void)ht_stop(ht_actor_node(self), ht_self(self), NULL);
    }
    return HT_OK;
}

static ht_err child_handle(ht_actor *self, const ht_msg *, ht_call call)
{
    (void)ht_reply_ok(self, call, NULL, 0);
    return call.id != 0 ? HT_OK : HT_EIO; /* a cast is a bug */
}

static void child_end(ht_actor *self, const ht_exit *why)
{
    --*counter_of(ht_spawn_args(self).data);
    undone_children += why->kind == HT_EXIT_KILLED;
}

static const ht_behavior child = {
    .init = child_init, .handle = child_handle, .terminate = child_end};

/* ---- bosses ------------------------------------------------------------- */

static void on_spawned(ht_actor *self, const ht_spawned *spawned, void *arg)
{
    struct spawn *s = arg;

    HT_SIM_CHECK(ht_sim_of(ht_actor_node(self)), !s->is_answered);
    s->is_answered = true;
    s->has_succeeded = spawned->err == HT_OK;
    s->ref = spawned->ref;
    failed_spawns += !s->has_succeeded;
}

static void spawn_one(ht_actor *self, ht_sim *sim, unsigned owner)
{
    struct spawn *s = &world.spawns[world.spawns_count];
    ht_remote_spec spec = {.kind = "child",
                           .args = &s->papers,
                           .args_len = sizeof(s->papers),
                           .timeout_ms = 1u << ht_sim_random(sim, 13)};
    ht_call_id call;

    s->papers =
        (struct papers){LINKED + ht_sim_random(sim, ROLES - LINKED), owner,
                        world.lives[owner], world.spawns_count++};
    spec.link = s->papers.role != FREE;
    if (ht_spawn_on_async(self, &spec, on_spawned, s, &call) != HT_OK) {
        s->is_answered = true;
    } else if (ht_sim_random(sim, 10) == 0) {
        HT_SIM_OK(sim, ht_call_cancel(self, call));
        s->is_answered = true;
    }
}

/* An exit must be that of a spawn whose answer has come. */
static void on_exit_of(ht_sim *sim, unsigned owner, const ht_event *event)
{
    for (unsigned i = 0; i < world.spawns_count; i++) {
        struct spawn *s = &world.spawns[i];

        if (s->papers.owner == owner && s->papers.life == world.lives[owner] &&
            s->has_succeeded && ht_ref_equal(s->ref, event->u.exit.from)) {
            HT_SIM_CHECK(sim, !s->has_exited);
            s->has_exited = true;
            return;
        }
    }
    ht_sim_fail(sim, "an exit has come before its answer");
}

static ht_err boss_event(ht_actor *self, const ht_event *event)
{
    ht_node *node = ht_actor_node(self);

    if (event->kind == HT_EVENT_EXIT) {
        on_exit_of(ht_sim_of(node), ht_sim_number(node), event);
    } else if (!world.is_calm && world.spawns_count < SPAWNS_MAX) {
        spawn_one(self, ht_sim_of(node), ht_sim_number(node));
    }
    return HT_OK;
}

static ht_err boss_init(ht_actor *self, void *)
{
    ht_timer_id timer;

    return ht_timer_start(self, 1, 211, NULL, &timer);
}

/* ---- nodes -------------------------------------------------------------- */

static const char *const ids[SUPERVISED] = {"0", "1", "2"};

static ht_err supervise(ht_node *node, unsigned owner)
{
    struct papers papers[SUPERVISED];
    ht_remote_spec far[SUPERVISED];
    ht_child_spec specs[SUPERVISED];
    const ht_supervisor_spec spec = {.strategy = (ht_strategy)(owner % 3),
                                     .children = specs,
                                     .children_count = SUPERVISED};

    for (unsigned i = 0; i < SUPERVISED; i++) {
        papers[i] =
            (struct papers){SUPERVISED_CHILD, owner, world.lives[owner], i};
        far[i] = (ht_remote_spec){
            .kind = "child", .args = &papers[i], .args_len = sizeof(papers[i])};
        specs[i] =
            (ht_child_spec){.id = ids[i],
                            .remote = &far[i],
                            .restart = i == 0 ? HT_TRANSIENT : HT_PERMANENT};
    }
    return ht_supervisor_start(node, &spec, &world.supervisors[owner]);
}

static ht_err start(ht_node *node, void *)
{
    static const ht_behavior boss = {.init = boss_init, .on_event = boss_event};
    unsigned owner = ht_sim_number(node);
    ht_err err;

    if (world.sim != ht_sim_of(node)) {
        memset(&world, 0, sizeof(world));
        world.sim = ht_sim_of(node);
    }
    world.lives[owner]++;
    for (unsigned i = 0; i < SUPERVISED; i++) {
        world.orphans += world.supervised[owner][i];
        world.supervised[owner][i] = 0;
    }
    err = ht_kind_add(
        node, &(ht_kind_spec){.name = "child", .actor.behavior = &child});
    if (err == HT_OK) {
        err = ht_spawn(
            node, &(ht_actor_spec){.behavior = &boss, .trap_exit = true}, NULL);
    }
    return err == HT_OK ? supervise(node, owner) : err;
}

/* ---- the run ------------------------------------------------------------ */

static ht_ref supervised_child(ht_sim *sim, unsigned owner, unsigned i)
{
    return ht_supervisor_child(ht_sim_node(sim, owner),
                               world.supervisors[owner], ids[i]);
}

static void fail_a_child(ht_sim *sim)
{
    unsigned owner = ht_sim_random(sim, NODES);

    if (ht_sim_node(sim, owner) != NULL) {
        (void)!ht_cast(
            ht_sim_node(sim, owner),
            supervised_child(sim, owner, ht_sim_random(sim, SUPERVISED)),
            "Fail", NULL, 0);
    }
}

static void check_supervised(ht_sim *sim)
{
    HT_SIM_CHECK(sim, world.orphans == 0);
    for (unsigned owner = 0; owner < NODES; owner++) {
        for (unsigned i = 0; i < SUPERVISED; i++) {
            ht_reply reply;

            HT_SIM_CHECK(sim, world.supervised[owner][i] == 1);
            HT_SIM_OK(sim, ht_call_wait(ht_sim_node(sim, owner),
                                        supervised_child(sim, owner, i), "Ping",
                                        NULL, 0, 0, &reply));
            ht_reply_fini(&reply);
        }
    }
}

/* A child without a link may outlive its spawner, and may be lost with its
 * node.  Any other lives exactly as long as its spawner believes. */
static void check_spawn(ht_sim *sim, const struct spawn *s)
{
    bool has_owner = s->papers.life == world.lives[s->papers.owner];
    bool may_live = s->has_succeeded && !s->has_exited;

    HT_SIM_CHECK(sim, s->is_answered || !has_owner);
    if (s->papers.role == FREE) {
        HT_SIM_CHECK(sim, s->living <= may_live);
    } else {
        HT_SIM_CHECK(sim, s->living == (may_live && has_owner));
    }
}

static void shake(ht_sim *sim, void *)
{
    for (unsigned step = 0; step < STEPS; step++) {
        ht_sim_fault(sim, HT_FAULT_ANY & ~HT_FAULT_SLOW_DISK);
        fail_a_child(sim);
        ht_sim_run(sim, 1u << ht_sim_random(sim, 14));
    }
    ht_sim_heal(sim);
    world.is_calm = true;
    ht_sim_run(sim, CALM_MS);
    check_supervised(sim);
    for (unsigned i = 0; i < world.spawns_count; i++) {
        check_spawn(sim, &world.spawns[i]);
    }
    world.sim = NULL;
}

TEST(test_no_child_is_orphaned_and_no_restart_is_missed)
{
    ht_sim_test(&(ht_sim_config){.nodes = NODES, .start = start}, 6, shake);
    CHECK(failed_spawns > 0 && undone_children > 0);
    CHECK(restarts > NODES * SUPERVISED);
}

/* ---- waiting ------------------------------------------------------------ */

static ht_err loop_init(ht_actor *self, void *arg)
{
    ht_err err;

    ++*(unsigned *)arg;
    err = ht_sleep(self, HT_INFINITE);
    --*(unsigned *)arg;
    return err;
}

static ht_err waiter_init(ht_actor *self, void *)
{
    ht_err err = ht_spawn_on_wait(
        ht_actor_node(self),
        &(ht_remote_spec){.kind = "loop", .node = "n1@sim", .link = true},
        NULL);

    return err == HT_OK ? ht_sleep(self, HT_INFINITE) : err;
}

static void wait_at_both_ends(ht_sim *sim, void *)
{
    static const ht_behavior loop = {.init = loop_init};
    static const ht_behavior waiter = {.init = waiter_init};
    static unsigned looping;
    const ht_remote_spec far = {.kind = "loop", .timeout_ms = 500};
    ht_node *node = ht_sim_node(sim, 0);
    ht_ref ref;

    HT_SIM_OK(sim, ht_kind_add(ht_sim_node(sim, 1),
                               &(ht_kind_spec){.name = "loop",
                                               .actor = {.behavior = &loop,
                                                         .arg = &looping,
                                                         .waits = true}}));
    HT_SIM_OK(sim,
              ht_spawn(node,
                       &(ht_actor_spec){.behavior = &waiter, .waits = true},
                       &ref));
    ht_sim_run(sim, 1000);
    HT_SIM_OK(sim, ht_spawn_on_wait(node, &far, NULL));
    HT_SIM_CHECK(sim, looping == 2);
    HT_SIM_OK(sim, ht_kill(node, ref));
    ht_sim_run(sim, 1000);
    HT_SIM_CHECK(sim, looping == 1);

    ht_sim_pause(sim, 1, HT_INFINITE);
    HT_SIM_CHECK(sim, ht_spawn_on_wait(node, &far, NULL) == HT_ETIMEDOUT);
    ht_sim_heal(sim);
    ht_sim_run(sim, 1000);
    HT_SIM_CHECK(sim, looping == 1);
}

TEST(test_threads_and_waiting_actors_spawn_children_that_wait)
{
    ht_sim_test(&(ht_sim_config){.nodes = 2}, 2, wait_at_both_ends);
}

CHECK_MAIN(NULL, NULL)
