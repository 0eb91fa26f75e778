/* SPDX-License-Identifier: Apache-2.0 */
/* late_handler.c - frees a connected node in an exit handler that runs after
 * OpenSSL's.  Its supervised actors a, b and c print their names as they end.
 *
 *   late_handler threads|single|remote-child|fork|watch [in-order] */
#include <hardtack.h>
#include <hardtack/kind.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "must.h"

static ht_node *node, *peer;
static const char *act;

static bool is(const char *name)
{
    return strcmp(act, name) == 0;
}

static void free_nodes(void)
{
    ht_node_free(node);
    ht_node_free(peer);
    node = peer = NULL;
}

static ht_node *start(const char *name, bool single_threaded)
{
    const ht_config config = {.name = name,
                              .port = HT_PORT_ANY,
                              .cookie_file = "cookie",
                              .fast_kdf = true,
                              .single_threaded = single_threaded};
    ht_node *started;

    MUST(!ht_node_start(&config, &started));
    return started;
}

static ht_err on_ready(ht_actor *, int, int, void *)
{
    return HT_OK;
}

static ht_err init(ht_actor *self, void *name)
{
    ht_set_state(self, name);
    return is("watch") ? ht_watch(self, eventfd(0, 0), HT_READ, on_ready, NULL)
                       : HT_OK;
}

static void terminate(ht_actor *self, const ht_exit *)
{
    /* This must not reach OpenSSL. */
    (void)!ht_cast_to(node, &(ht_dest){.name = "far"}, "Bye", NULL, 0);
    fputs(ht_state(self), stdout);
}

static ht_err answer(ht_actor *self, const ht_msg *, ht_call call)
{
    ht_reply_ok(self, call, NULL, 0);
    return HT_OK;
}

static void await(const char *name)
{
    ht_reply reply;

    while (
        ht_ask_wait(node, &(ht_dest){.name = name}, "Ask", NULL, 0, &reply)) {
        usleep(1000);
    }
}

static void start_actors(void)
{
    static const ht_behavior saver = {.init = init, .terminate = terminate};
    static const ht_behavior far = {.handle = answer};
    const ht_remote_spec remote = {.kind = "far", .name = "child"};
    const ht_child_spec children[] = {
        {.id = "a", .actor = {.behavior = &saver, .arg = "a"}},
        {.id = "b", .actor = {.behavior = &saver, .arg = "b"}},
        {.id = "c", .actor = {.behavior = &saver, .arg = "c"}},
        {.remote = &remote}};
    const ht_supervisor_spec tree = {
        .children = children, .children_count = is("remote-child") ? 4 : 3};
    char address[32];

    MUST(!ht_spawn(peer, &(ht_actor_spec){.name = "far", .behavior = &far},
                   NULL));
    MUST(!ht_kind_add(peer,
                      &(ht_kind_spec){.name = "far", .actor.behavior = &far}));
    snprintf(address, sizeof address, "127.0.0.1:%d", ht_node_port(peer));
    MUST(!ht_connect_wait(node, address, NULL));
    MUST(!ht_supervisor_start(node, &tree, NULL));
    if (is("remote-child")) {
        await("child");
    }
}

int main(int argc, char **argv)
{
    int status;

    act = argv[1];
    atexit(free_nodes);
    MUST(OPENSSL_init_ssl(0, NULL));
    node = start("host", is("single"));
    peer = start("peer", false);
    if (argc > 2) {
        atexit(free_nodes);
    }
    start_actors();
    if (is("fork") && fork() != 0) {
        MUST(wait(&status) > 0 && status == 0);
    }
    return 0;
}
