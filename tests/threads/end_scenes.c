/* SPDX-License-Identifier: Apache-2.0 */
/* end_scenes.c - has the scenes in which actors end while others use them. */
#include <hardtack/pool.h>

#include "tests/threads/scene.h"

#define SENDERS 3

/* ---- monitors, links and names ------------------------------------------ */

static void receive_end_of(ht_actor *self, ht_ref ref)
{
    const ht_event *event = receive_event(self);

    MUST(ht_ref_equal(ref, event->kind == HT_EVENT_DOWN ? event->u.down.ref
                                                        : event->u.exit.from));
}

static void spawn_and_end(ht_actor *self, const char *name)
{
    bool is_named = one_in(2), ends_early = one_in(2), is_linked = one_in(2);
    ht_ref there = spawn(far, (ht_actor_spec){.behavior = &echo,
                                              .name = is_named ? name : NULL});
    ht_ref ref = seen_from_near(there);

    OK(cast_number(ref, 0));
    if (ends_early) {
        end_somehow(far, there);
    }
    if (one_in(2)) {
        ONE_OF(ht_group_join(far, NULL, name, there), HT_OK, HT_ENOPROC);
    }
    if (!is_named && one_in(2)) {
        ONE_OF(ht_register(far, name, there), HT_OK, HT_ENOPROC);
    }
    OK(ht_monitor(self, ref, NULL));
    if (is_linked) {
        OK(ht_link(self, ref));
    }
    if (!ends_early && one_in(2)) {
        OK(ht_stop_wait(near, ref, NULL, HT_INFINITE));
    } else if (!ends_early) {
        end_somehow(near, ref);
    }
    receive_end_of(self, ref);
    if (is_linked) {
        receive_end_of(self, ref);
    }
}

static void end_actors(ht_actor *self, unsigned index)
{
    const char name[] = {(char)('a' + index), '\0'};

    ht_trap_exit(self, true);
    for (int i = 0; i < 5; i++) {
        spawn_and_end(self, name);
        MUST(ht_ref_is_none(ht_whereis(far, name)));
        MUST(ht_group_local_members(far, NULL, name, NULL, 0) == 0);
    }
}

void play_ends(void)
{
    start_actors(end_actors, 3);
    await_finished(3);
}

/* A monitor and a link each report an end once.  By then the actor's name is
 * free, and its group is empty. */
SCENE(ends, .nodes = ONE_OR_TWO_NODES)
{
    play_ends();
}

/* ---- drains ------------------------------------------------------------- */

static atomic_uint accepted;

static void spawn_target_pool(unsigned mailbox_messages_max)
{
    static ht_pool_spec pool = {.worker.behavior = &echo, .workers_max = 4};

    pool.worker.waits = one_in(2);
    pool.workers = between(1, 2);
    if (one_in(2)) {
        pool.by = HT_BY_LOAD;
    }
    spawn_target((ht_actor_spec){.behavior = &ht_pool,
                                 .arg = &pool,
                                 .mailbox_messages_max = mailbox_messages_max});
}

static void cast_and_count(ht_actor *self, unsigned index)
{
    for (unsigned i = 0; i < 8; i++) {
        ht_err err =
            one_in(2) ? cast_number(target, i) : cast_number_wait(target, i);

        if (ONE_OF(err, HT_OK, HT_EBUSY, HT_ENOPROC) == HT_OK) {
            count_up(&accepted);
        }
        work();
    }
}

static void drain_target(ht_actor *self, unsigned index)
{
    unsigned accepted_before;

    usleep(between(0, 100));
    OK(ht_monitor(self, target, NULL));
    accepted_before = accepted;
    OK(ht_drain(near, target));
    MUST(receive_event(self)->u.down.why.kind == HT_EXIT_DRAINED);
    MUST(echoed >= accepted_before);
}

/* An actor or a pool that drains handles each cast that it has accepted. */
SCENE(actor_drains, .nodes = ONE_NODE)
{
    if (one_in(2)) {
        spawn_target_pool(between(0, 3));
    } else {
        spawn_target((ht_actor_spec){.behavior = &echo,
                                     .mailbox_messages_max = between(0, 3)});
    }
    start_senders(cast_and_count, SENDERS);
    start_actors(drain_target, 1);
    await_finished(SENDERS + 1);
    MUST(echoed == accepted);
}

/* ---- senders that wait for an actor that ends --------------------------- */

static void cast_and_wait_for_room(ht_actor *self, unsigned index)
{
    for (unsigned i = 0; i < 12; i++) {
        ONE_OF(cast_number_wait(target, i), HT_OK, HT_ENOPROC);
        work();
    }
}

static void end_target_under_senders(void)
{
    start_senders(cast_and_wait_for_room, SENDERS);
    usleep(between(0, 300));
    end_somehow(near, target);
    await_finished(SENDERS);
}

/* A pool's end is complete only after that of its workers.  The senders that
 * wait for room in it go on all the same. */
SCENE(full_pool_ends, .nodes = ONE_OR_TWO_NODES)
{
    spawn_target_pool(between(1, 2));
    end_target_under_senders();
}

static ht_err start_supervisor(ht_actor *self, void *arg)
{
    const ht_child_spec child = {.id = "child", .actor.behavior = &echo};
    ht_ref ref;

    return ht_supervisor_start(
        far, &(ht_supervisor_spec){.children = &child, .children_count = 1},
        &ref);
}

/* The same holds for an actor whose end waits for its supervisor. */
SCENE(full_branch_ends, .nodes = ONE_OR_TWO_NODES)
{
    static ht_behavior parent = {.init = start_supervisor};

    parent.handle = echo.handle;
    spawn_target((ht_actor_spec){.behavior = &parent,
                                 .mailbox_messages_max = between(1, 2)});
    end_target_under_senders();
}

/* ---- trees -------------------------------------------------------------- */

static atomic_uint started, terminated;

static ht_err supervise_two(const ht_behavior *behavior)
{
    const ht_child_spec children[] = {{.id = "a", .actor.behavior = behavior},
                                      {.id = "b", .actor.behavior = behavior}};
    ht_ref ref;

    return ht_supervisor_start(near,
                               &(ht_supervisor_spec){.strategy = between(0, 2),
                                                     .children = children,
                                                     .children_count = 2},
                               &ref);
}

static ht_err start_leaf(ht_actor *self, void *arg)
{
    work();
    if (one_in(4)) {
        ONE_OF(cast_number(ht_self(self), 0), HT_OK, HT_ENOPROC);
    }
    count_up(&started);
    return HT_OK;
}

static ht_err fail(ht_actor *self, const ht_msg *msg, ht_call call)
{
    return HT_EFAILED;
}

static void count_end(ht_actor *self, const ht_exit *why)
{
    work();
    count_up(&terminated);
}

static ht_err start_branch(ht_actor *self, void *arg)
{
    static const ht_behavior leaf = {
        .init = start_leaf, .handle = fail, .terminate = count_end};
    ht_err err = supervise_two(&leaf);

    return err == HT_OK ? start_leaf(self, arg) : err;
}

static void check_that_all_have_terminated(void)
{
    MUST(terminated == started);
}

/* The node is freed while children fail and restart.  Each child that has
 * started is terminated. */
SCENE(trees,
      .nodes = ONE_NODE,
      .patience_ms = 200,
      .stays_busy = true,
      .check_at_end = check_that_all_have_terminated)
{
    static const ht_behavior branch = {
        .init = start_branch, .handle = fail, .terminate = count_end};

    OK(supervise_two(&branch));
    usleep(between(0, one_in(2) ? 4000 : 100));
}
