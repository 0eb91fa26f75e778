/* SPDX-License-Identifier: Apache-2.0 */
/* Names here and on other nodes, and what peers are told. */
#include <sched.h>

#include "actor/groups/ends.h"
#include "actor/groups/groups.h"
#include "actor/state/state.h"
#include "tests/actor/recorder.h"

/* ---- names -------------------------------------------------------------- */

TEST(test_a_name_finds_its_actor_until_it_ends)
{
    ht_ref a = spawn();

    CHECK_OK(ht_register(node, "a", a));
    CHECK(ht_ref_equal(ht_whereis(node, "a"), a));
    CHECK_ERR(ht_register(node, "a", spawn()), HT_EEXIST);
    end(a);
    CHECK(ht_ref_is_none(ht_whereis(node, "a")));
    CHECK_ERR(ht_register(node, "a", a), HT_ENOPROC);
    CHECK_OK(ht_register(node, "a", actors[1]));
}

TEST(test_a_name_can_be_given_up)
{
    ht_ref a = spawn();

    CHECK_OK(ht_register(node, "a", a));
    CHECK_OK(ht_unregister(node, "a"));
    CHECK_ERR(ht_unregister(node, "a"), HT_ENOENT);
    CHECK(ht_ref_is_none(ht_whereis(node, "a")));
    CHECK_OK(ht_register(node, "b", a));
}

TEST(test_an_actor_may_have_two_names_and_shows_the_first)
{
    char buf[HTI_NAME_BYTES_MAX + 1];
    ht_ref a = spawn();

    CHECK_OK(ht_register(node, "first", a));
    CHECK_OK(ht_register(node, "second", a));
    CHECK(ht_ref_equal(ht_whereis(node, "second"), a));
    check_log(told, "advertise 1 'first'\n"
                    "named 1 'first'\n"
                    "named 1 'second'\n");
    CHECK_OK(ht_unregister(node, "first"));
    CHECK_OK(ht_group_join(node, NULL, "g", a));
    check_log(told, "named 0 'first'\n"
                    "joined __default_scope__/g 1 'second'\n");
    assert_string_equal(hti_directory_name(node->directory, a.pid, buf),
                        "second");
}

TEST(test_names_that_cannot_be_are_refused)
{
    ht_ref a = spawn(), remote = {PEER, 5};
    char longest[HTI_NAME_BYTES_MAX + 2];

    memset(longest, 'x', sizeof longest);
    longest[HTI_NAME_BYTES_MAX + 1] = '\0';
    CHECK_ERR(ht_register(node, longest, a), HT_EINVAL);
    longest[HTI_NAME_BYTES_MAX] = '\0';
    CHECK_OK(ht_register(node, longest, a));
    CHECK_ERR(ht_register(node, "", a), HT_EINVAL);
    CHECK_ERR(ht_register(node, NULL, a), HT_EINVAL);
    CHECK_ERR(ht_register(node, "\xff", a), HT_EINVAL);
    CHECK_ERR(ht_register(node, "x", remote), HT_EINVAL);
    CHECK_ERR(ht_group_join(node, NULL, "\xff", a), HT_EINVAL);
    CHECK_ERR(ht_group_join(node, NULL, "g", remote), HT_EINVAL);
    CHECK_ERR(ht_group_leave(node, NULL, "g", remote), HT_EINVAL);
}

TEST(test_a_private_name_is_the_owners_alone)
{
    char buf[HTI_NAME_BYTES_MAX + 1];
    struct hti_directory *dir = node->directory;
    ht_ref a = spawn(), b = spawn();

    CHECK_OK(hti_directory_register_child(dir, a.pid, "kid", b.pid));
    CHECK(hti_directory_find_child(dir, a.pid, "kid") == b.pid);
    CHECK(hti_directory_find_child(dir, b.pid, "kid") == 0);
    CHECK(ht_ref_is_none(ht_whereis(node, "kid")));
    assert_string_equal(hti_directory_name(dir, b.pid, buf), "");
    CHECK(hti_directory_find(dir, "\0kid", 4) == 0);
    check_log(told, "");
    end(b);
    CHECK(hti_directory_find_child(dir, a.pid, "kid") == 0);
}

/* ---- what peers are told ------------------------------------------------ */

TEST(test_an_actor_is_advertised_once_before_it_joins)
{
    ht_ref a = spawn();

    CHECK_OK(ht_group_join(node, NULL, "g", a));
    CHECK_OK(ht_group_join(node, NULL, "g", a));
    CHECK_OK(ht_register(node, "name", a));
    CHECK_OK(ht_group_join(node, "s", "h", a));
    CHECK_OK(ht_group_leave(node, NULL, "g", a));
    CHECK_ERR(ht_group_leave(node, NULL, "g", a), HT_ENOENT);
    check_log(told, "advertise 1 ''\n"
                    "joined __default_scope__/g 1 ''\n"
                    "named 1 'name'\n"
                    "joined s/h 1 'name'\n"
                    "left __default_scope__/g 1\n");
}

TEST(test_a_dead_actor_is_withdrawn_and_nothing_more)
{
    ht_ref a = spawn();

    CHECK_OK(ht_group_join(node, NULL, "g", a));
    CHECK_OK(ht_group_join(node, NULL, "h", a));
    told[0] = '\0';
    end(a);
    check_log(told, "withdraw 1 from groups\n");
    CHECK(ht_group_members(node, NULL, "g", NULL, 0) == 0);
    CHECK_ERR(ht_group_join(node, NULL, "g", a), HT_ENOPROC);
}

/* Peers close a link by which they are told of more. */
TEST(test_groups_of_an_actor_are_bounded)
{
    ht_ref a = spawn(), b = spawn();
    char name[16];

    for (int i = 0; i < HTI_GROUPS_OF_ACTOR_MAX; i++) {
        snprintf(name, sizeof(name), "%d", i);
        CHECK_OK(ht_group_join(node, NULL, name, a));
    }
    CHECK_ERR(ht_group_join(node, NULL, "more", a), HT_EBUSY);
    CHECK(ht_group_members(node, NULL, "more", NULL, 0) == 0);
    CHECK_OK(ht_group_join(node, NULL, "0", a)); /* it is in */
    CHECK_OK(ht_group_join(node, NULL, "more", b));
    CHECK_OK(ht_group_leave(node, NULL, "0", a));
    CHECK_OK(ht_group_join(node, NULL, "more", a));
}

TEST(test_an_actor_that_left_everything_stays_advertised)
{
    ht_ref a = spawn();

    CHECK_OK(ht_group_join(node, NULL, "g", a));
    CHECK_OK(ht_group_leave(node, NULL, "g", a));
    told[0] = '\0';
    CHECK_OK(ht_group_join(node, NULL, "g", a));
    check_log(told, "joined __default_scope__/g 1 ''\n");
    CHECK_OK(ht_group_leave(node, NULL, "g", a));
    told[0] = '\0';
    end(a);
    check_log(told, "withdraw 1\n");
}

TEST(test_local_only_and_unlisted_actors_are_never_told)
{
    const ht_actor_spec local = {
        .behavior = &plain, .local_only = true, .name = "local"};
    const ht_actor_spec hidden = {
        .behavior = &plain, .unlisted = true, .name = "hidden"};
    ht_ref a = spawn_spec(&local), b;

    CHECK_OK(ht_spawn(node, &hidden, &b));
    CHECK_OK(ht_group_join(node, NULL, "g", a));
    CHECK_OK(ht_group_join(node, NULL, "g", b));
    CHECK(ht_group_members(node, NULL, "g", NULL, 0) == 2);
    CHECK(ht_ref_equal(ht_whereis(node, "hidden"), b));
    CHECK_OK(ht_group_leave(node, NULL, "g", a));
    end(a);
    end(b);
    check_log(told, "");
}

static void snap_actor(void *, uint64_t pid, const char *name)
{
    note(heard, "actor %lu '%s'\n", label(pid), name);
}

static void snap_name(void *, const struct hti_told_name *name)
{
    note(heard, "name %lu '%s'\n", label(name->pid), name->text);
}

static void snap_group(void *,
                       const char *scope,
                       const char *group,
                       const uint64_t *pids,
                       const char *const *names,
                       size_t count)
{
    note(heard, "group %s/%s", scope, group);
    for (size_t i = 0; i < count; i++) {
        note(heard, " %lu '%s'", label(pids[i]), names[i]);
    }
    note(heard, "\n");
}

static void snap_done(void *)
{
    note(heard, "done\n");
}

TEST(test_a_snapshot_holds_what_is_advertised)
{
    static const struct hti_snapshot_ops ops = {NULL, snap_actor, snap_name,
                                                snap_group, snap_done};
    struct hti_snapshot snapshot;
    const ht_actor_spec local = {.behavior = &plain, .local_only = true};
    ht_ref a = spawn(), b = spawn(), c = spawn_spec(&local);
    ht_ref remote = {PEER, 500};

    spawn();
    CHECK_OK(ht_register(node, "a", a));
    CHECK_OK(ht_group_join(node, NULL, "g", b));
    CHECK_OK(ht_group_join(node, NULL, "g", c));
    CHECK_OK(ht_group_join(node, NULL, "only-local", c));
    CHECK_OK(by_peers(true, "s", "g", &remote, 1, false));
    hti_rt_snapshot_start(node, &snapshot, &ops, NULL);
    CHECK(!hti_rt_snapshot_slice(node, &snapshot, NULL));
    check_log(heard, "actor 2 ''\n"
                     "actor 1 'a'\n"
                     "name 1 'a'\n"
                     "group __default_scope__/g 2 ''\n"
                     "done\n");
    CHECK_OK(ht_group_join(node, "s", "h", b));
    CHECK_OK(ht_group_join(node, "ss", "g", b));
    hti_rt_snapshot_scope(node, "s", &ops, NULL);
    hti_rt_snapshot_scope(node, "r", &ops, NULL);
    check_log(heard, "group s/h 2 ''\ndone\ndone\n");
}

TEST(test_a_snapshot_leaves_out_what_has_changed_since_its_start)
{
    static const struct hti_snapshot_ops ops = {NULL, snap_actor, snap_name,
                                                snap_group, snap_done};
    ht_ref a = spawn(), b = spawn(), c = spawn(), d = spawn();
    struct hti_snapshot snapshot;

    /* The actor b is the first of the actors, the names and the members. */
    CHECK_OK(ht_register(node, "early", a));
    CHECK_OK(ht_unregister(node, "early"));
    CHECK_OK(ht_register(node, "b", b));
    CHECK_OK(ht_register(node, "a", a));
    CHECK_OK(ht_group_join(node, NULL, "g", b));
    CHECK_OK(ht_group_join(node, NULL, "g", a));
    hti_rt_snapshot_start(node, &snapshot, &ops, NULL);
    end(b);
    CHECK_OK(ht_group_join(node, NULL, "g", a));
    CHECK_OK(ht_group_join(node, NULL, "g", c));
    CHECK_OK(ht_register(node, "d", d));
    CHECK(!hti_rt_snapshot_slice(node, &snapshot, NULL));
    check_log(heard, "actor 1 'a'\n"
                     "name 1 'a'\n"
                     "group __default_scope__/g 1 'a'\n"
                     "done\n");
}

/* ---- names on other nodes ----------------------------------------------- */

static const struct hti_announcer node_a = {
    .node = PEER, .name = "a@host", .memberships_max = 100};
static const struct hti_announcer node_b = {
    .node = PEER + 1, .name = "b@host", .memberships_max = 100};
static const struct hti_announcer edge = {.node = PEER + 2,
                                          .name = "0@host",
                                          .limited = true,
                                          .memberships_max = 100};

static bool finds(const char *text, uint64_t handle, uint64_t pid)
{
    return ht_ref_equal(ht_find(node, text), (ht_ref){handle, pid});
}

TEST(test_a_name_is_found_wherever_it_is)
{
    ht_ref a = spawn();

    CHECK(finds("x", 0, 0));
    CHECK_OK(hti_rt_name_remote(node, &node_b, "x", 502));
    CHECK(finds("x", PEER + 1, 502));
    CHECK_OK(hti_rt_name_remote(node, &node_a, "x", 501));
    CHECK(finds("x", PEER, 501));
    CHECK(finds("b@host:x", PEER + 1, 502));
    CHECK(finds("c@host:x", 0, 0));
    CHECK(ht_ref_is_none(ht_whereis(node, "x")));
    CHECK_OK(ht_register(node, "x", a));
    CHECK(ht_ref_equal(ht_find(node, "x"), a));
    CHECK(finds("a@host:x", PEER, 501));
    CHECK_OK(ht_unregister(node, "x"));
    CHECK_OK(hti_rt_name_remote(node, &node_a, "x", 503));
    CHECK(finds("x", PEER, 503));
    CHECK_OK(hti_rt_name_remote(node, &node_a, "x", 0));
    CHECK_OK(hti_rt_name_remote(node, &node_a, "never", 0));
    CHECK(finds("x", PEER + 1, 502));
    CHECK(finds("a@host:x", 0, 0));
}

TEST(test_the_text_is_an_address)
{
    ht_ref a = spawn();
    char own[64];

    CHECK_OK(ht_register(node, "x", a));
    CHECK_OK(ht_group_join(node, NULL, "g", a));
    snprintf(own, sizeof own, "%s:x", ht_node_name(node));
    CHECK(ht_ref_equal(ht_find(node, own), a));
    CHECK(ht_ref_equal(ht_find(node, "group:g"), a));
    CHECK(finds("group:h", 0, 0) && finds("", 0, 0) && finds(NULL, 0, 0));
}

TEST(test_a_limited_node_takes_no_names)
{
    CHECK_OK(hti_rt_name_remote(node, &edge, "x", 500));
    CHECK(finds("x", 0, 0));
    CHECK(finds("0@host:x", PEER + 2, 500));
    CHECK_OK(hti_rt_name_remote(node, &node_b, "x", 502));
    CHECK(finds("x", PEER + 1, 502));
}

TEST(test_a_node_takes_its_names_with_it)
{
    ht_ref member = {PEER, 501};

    CHECK_OK(hti_rt_name_remote(node, &node_a, "x", 501));
    CHECK_OK(hti_rt_name_remote(node, &node_a, "y", 501));
    CHECK_OK(hti_rt_name_remote(node, &node_b, "x", 502));
    CHECK_OK(by_peers(true, "s", "g", &member, 1, false));
    hti_rt_node_down(node, PEER, HT_ENODEDOWN);
    CHECK(finds("x", PEER + 1, 502));
    CHECK(finds("y", 0, 0));
    hti_rt_node_down(node, PEER + 1, HT_ENODEDOWN);
    CHECK(finds("x", 0, 0));
}

/* By the same bound, so that nobody loses a link for what its actors do. */
TEST(test_names_of_a_node_are_bounded)
{
    const ht_actor_spec local = {.behavior = &plain, .local_only = true};
    ht_ref a = spawn(), hidden = spawn_spec(&local);
    char name[16];

    hti_rt_set_remote(node, NULL, NULL);
    for (unsigned i = 0; i < HTI_NAMES_MAX; i++) {
        snprintf(name, sizeof(name), "%u", i);
        CHECK_OK(ht_register(node, name, a));
        CHECK_OK(hti_rt_name_remote(node, &node_a, name, 501));
    }
    CHECK_ERR(ht_register(node, "more", a), HT_EBUSY);
    CHECK_ERR(hti_rt_name_remote(node, &node_a, "more", 501), HT_ETOOBIG);
    CHECK_OK(hti_rt_name_remote(node, &node_a, "1", 502));
    CHECK_OK(hti_rt_name_remote(node, &node_b, "more", 501));
    CHECK_OK(ht_register(node, "more", hidden));
    CHECK_OK(ht_unregister(node, "more"));
    CHECK_OK(ht_unregister(node, "1"));
    CHECK_OK(ht_register(node, "more", a));
}

/* ---- threads ------------------------------------------------------------ */

#define CROWD_THREADS 3
#define CROWD_ROUNDS  300

static ht_err crowd_event(ht_actor *, const ht_event *event)
{
    CHECK(event->kind == HT_EVENT_GROUP && event->u.group.count == 1);
    return HT_OK;
}

static ht_err crowd_init(ht_actor *self, void *)
{
    return ht_group_monitor(self, NULL, NULL);
}

static const ht_behavior crowd_watcher = {.init = crowd_init,
                                          .on_event = crowd_event};

/* Actors come, join, are found and end, while others do the same. */
static void *crowd(void *arg)
{
    const char *name = arg;

    for (unsigned i = 0; i < CROWD_ROUNDS; i++) {
        const ht_actor_spec spec = {.behavior = &crowd_watcher, .name = name};
        ht_ref ref, got;

        if (ht_spawn(node, &spec, &ref) != HT_OK ||
            ht_group_join(node, NULL, "crowd", ref) != HT_OK ||
            !ht_ref_equal(ht_whereis(node, name), ref) ||
            ht_group_pick(node, NULL, "crowd", false, &got) != HT_OK) {
            abort();
        }
        (void)ht_group_cast(node, NULL, "crowd", "x", NULL, 0);
        if (i % 2 == 0) {
            (void)ht_group_leave(node, NULL, "crowd", ref);
        }
        (void)ht_kill(node, ref);
        while (!ht_ref_is_none(ht_whereis(node, name))) {
            sched_yield();
        }
    }
    return NULL;
}

TEST_WITH(test_many_threads_share_the_directory, NULL, NULL)
{
    static char names[CROWD_THREADS][8];
    struct host_threads threads;
    pthread_t crowds[CROWD_THREADS];

    node = host_threads_new(&threads, 2);
    for (unsigned i = 0; i < CROWD_THREADS; i++) {
        snprintf(names[i], sizeof names[i], "n%u", i);
        CHECK(pthread_create(&crowds[i], NULL, crowd, names[i]) == 0);
    }
    for (unsigned i = 0; i < CROWD_THREADS; i++) {
        pthread_join(crowds[i], NULL);
    }
    assert_int_equal(ht_group_members(node, NULL, "crowd", NULL, 0), 0);
    host_threads_free(&threads);
}

CHECK_MAIN(setup, teardown)
