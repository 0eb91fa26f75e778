/* SPDX-License-Identifier: Apache-2.0 */
/* link_scenes.c - has the scenes in which the link between two nodes begins,
 * breaks or ends. */
#include <sys/socket.h>

#include "tests/threads/scene.h"
#include <hardtack/layer.h>

#define TASKS 3

static void play_any_traffic(void)
{
    static void (*const plays[])(void) = {play_casts, play_casts, play_calls,
                                          play_ends, play_bundles};

    plays[shuffle_random(sizeof(plays) / sizeof(*plays))]();
}

/* TLS has its own buffers, in which no message may be left behind. */
SCENE(encrypted_traffic, .nodes = TWO_NODES, .is_encrypted = true)
{
    play_any_traffic();
}

/* ---- broken connections ------------------------------------------------- */

/* Shuts the first connected socket of this process down, which is the link's.
 */
static void *break_connection(void *arg)
{
    usleep(between(0, one_in(2) ? 300 : 5000));
    for (int fd = STDERR_FILENO + 1; fd < 300; fd++) {
        struct sockaddr peer;
        socklen_t len = sizeof(peer);

        if (getpeername(fd, &peer, &len) == 0) {
            MUST(shutdown(fd, SHUT_RDWR) == 0);
            return NULL;
        }
    }
    scene_fail(__FILE__, __LINE__, "the nodes have no connection");
}

/* The link resumes on a new connection, and no message is lost. */
SCENE(plain_link_resumes, .nodes = TWO_NODES, .patience_ms = 900)
{
    start_thread(break_connection, NULL);
    play_any_traffic();
}

SCENE(encrypted_link_resumes,
      .nodes = TWO_NODES,
      .patience_ms = 900,
      .is_encrypted = true)
{
    start_thread(break_connection, NULL);
    play_any_traffic();
}

/* ---- the end of a link -------------------------------------------------- */

static void call_and_monitor(ht_actor *self, unsigned index)
{
    ht_err err = HT_OK;

    while (err == HT_OK && !one_in(8)) {
        err = ONE_OF(call_echo(target, HT_INFINITE), HT_OK, HT_ENOCONN,
                     HT_ENODEDOWN, HT_ENOPROC);
    }
    OK(ht_monitor(self, target, NULL));
    MUST(receive_event(self)->kind == HT_EVENT_DOWN);
}

/* Each call and each monitor ends with its link. */
SCENE(disconnects, .nodes = TWO_NODES, .patience_ms = 3000)
{
    spawn_target((ht_actor_spec){.behavior = &echo});
    start_actors(call_and_monitor, TASKS);
    usleep(between(0, 500));
    if (one_in(3)) {
        ht_node_free(far);
        far = near;
    } else if (one_in(2)) {
        OK(ht_disconnect(near, "far@h"));
    } else {
        OK(ht_disconnect(far, "near@h"));
    }
    await_finished(TASKS);
}

/* ---- the beginning of a link -------------------------------------------- */

static const char *const names[TASKS] = {"a", "b", "c"};

static ht_ref spawn_member(const char *name)
{
    ht_ref ref = spawn(near, (ht_actor_spec){.behavior = &echo, .name = name});

    OK(ht_group_join(near, NULL, "group", ref));
    return ref;
}

static void replace_members(ht_actor *self, unsigned index)
{
    ht_ref member = spawn_member(names[index]);

    for (int i = 0; i < 4; i++) {
        if (one_in(2)) {
            OK(ht_stop_wait(near, member, NULL, HT_INFINITE));
        } else {
            OK(ht_group_leave(near, NULL, "group", member));
            OK(ht_unregister(near, names[index]));
        }
        usleep(between(0, one_in(2) ? 50 : 1000));
        member = spawn_member(names[index]);
    }
}

/* Names and members change while the nodes dial each other, and afterwards both
 * nodes agree. */
SCENE(groups, .nodes = TWO_UNCONNECTED_NODES, .patience_ms = 3000)
{
    const unsigned number = 0;

    OK(ht_connect(near, far_address, NULL));
    start_senders(replace_members, TASKS);
    OK(ht_connect_wait(far, near_address, NULL));
    await_finished(TASKS);
    usleep(3000000);
    for (unsigned i = 0; i < TASKS; i++) {
        MUST(ht_find(far, names[i]).pid == ht_whereis(near, names[i]).pid);
    }
    MUST(ht_group_cast(far, NULL, "group", "Number", &number, sizeof(number)) ==
         TASKS);
    usleep(2000000);
    MUST(echoed == TASKS);
}
