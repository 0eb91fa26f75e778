/* SPDX-License-Identifier: Apache-2.0 */
/* mesh.c - groups, and many nodes.
 *
 *   mesh join COUNT              seconds until another node has seen COUNT
 *                                actors join a group
 *   mesh group MEMBERS SECONDS [ENC]
 *                                casts to a group with its members on another
 *                                node: deliveries/s
 *   mesh kill                    ms until a killed node is down at one that it
 *                                has dialled
 *   mesh idle NODES SECONDS ENC  all connected, nothing to do: the part of a
 *                                processor that each takes, in percent
 */
#include <pthread.h>
#include <signal.h>

#include "bench/node.h"

/* ---- the server's process ----------------------------------------------- */

static size_t members;
static ht_ref *refs;
static uint64_t delivered;

static ht_err handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    if (call.id == 0) {
        delivered++;
        return HT_OK;
    }
    for (size_t i = 0; strcmp(ht_msg_variant(msg), "join") == 0 && i < members;
         i++) {
        must(ht_group_join(ht_actor_node(self), NULL, "members", refs[i]),
             "join");
    }
    return ht_reply_ok(self, call, &delivered, sizeof(delivered));
}

/* The members are spawned for the scheduler, so no two count at once. */
static void serve(ht_node *node)
{
    static const ht_behavior behavior = {.handle = handle};
    ht_ref ref;

    refs = calloc(members, sizeof(*refs));
    for (size_t i = 0; i < members; i++) {
        must(ht_spawn(node,
                      &(ht_actor_spec){.behavior = &behavior, .scheduler = 1},
                      &refs[i]),
             "spawn");
    }
    must(ht_spawn(node,
                  &(ht_actor_spec){.behavior = &behavior, .name = "server"},
                  &ref),
         "spawn");
}

/* ---- groups ------------------------------------------------------------- */

static void nap(void)
{
    nanosleep(&(struct timespec){.tv_nsec = 200000}, NULL);
}

/* Returns how many casts the members have handled. */
static uint64_t ask(ht_node *node, const char *what)
{
    uint64_t count;
    ht_reply reply;

    must(ht_call_wait(node, ht_find(node, "server"), what, NULL, 0, 60000,
                      &reply),
         what);
    memcpy(&count, reply.data, sizeof(count));
    ht_reply_fini(&reply);
    return count;
}

static void cast_to_all(ht_node *node, double seconds)
{
    uint8_t payload[64] = {};
    uint64_t accepted = 0, began = now_ns();

    while ((double)(now_ns() - began) < seconds * 1e9) {
        size_t sent = ht_group_cast(node, NULL, "members", "data", payload,
                                    sizeof(payload));

        accepted += sent;
        if (sent < members) {
            nap();
        }
    }
    while (ask(node, "count") != accepted) {
        must((double)(now_ns() - began) < (seconds + 30) * 1e9 ? HT_OK
                                                               : HT_ETIMEDOUT,
             "casts are missing");
    }
    printf("deliveries_s=%.0f\n",
           (double)accepted / ((double)(now_ns() - began) / 1e9));
}

/* seconds 0: the members only join. */
static int run_group(size_t count, double seconds)
{
    struct server server;
    ht_node *node;
    uint64_t began;

    members = count;
    server = server_start(serve, -1);
    node = client_of(&server);
    began = now_ns();
    (void)ask(node, "join");
    while (ht_group_members(node, NULL, "members", NULL, 0) < count) {
        nap();
    }
    printf("seen_s=%.4f\n", (double)(now_ns() - began) / 1e9);
    if (seconds > 0) {
        cast_to_all(node, seconds);
    }
    ht_node_free(node);
    server_stop(&server);
    return 0;
}

/* ---- many nodes, in one process ----------------------------------------- */

static void count_ready(const ht_peer_info *info, void *arg)
{
    *(size_t *)arg += strcmp(info->state, "ready") == 0;
}

static int run_idle(size_t count, double seconds)
{
    ht_node **nodes = calloc(count, sizeof(*nodes));
    double before;

    for (size_t i = 0; i < count; i++) {
        char name[32];

        snprintf(name, sizeof(name), "n%zu", i);
        nodes[i] = start(name, HT_PORT_ANY, 1);
        if (i > 0) {
            connect_to(nodes[i], ht_node_port(nodes[0]));
        }
    }
    for (size_t i = 0; i < count; i++) {
        size_t ready;

        do {
            nap();
            ready = 0;
            ht_peer_each(nodes[i], count_ready, &ready);
        } while (ready < count - 1);
    }
    sleep(1);
    before = cpu_ns();
    usleep((useconds_t)(seconds * 1e6));
    printf("percent=%.3f\n",
           (cpu_ns() - before) / (seconds * 1e9) / (double)count * 100);
    for (size_t i = 0; i < count; i++) {
        ht_node_free(nodes[i]);
    }
    free(nodes);
    return 0;
}

/* ---- a killed peer ------------------------------------------------------ */

static int port_pipe[2];

static void *dial_parent(void *node)
{
    int port = 0;

    (void)!read(port_pipe[0], &port, sizeof(port));
    connect_to(node, port);
    return NULL;
}

static void serve_and_dial(ht_node *node)
{
    pthread_t thread;

    serve(node);
    pthread_create(&thread, NULL, dial_parent, node);
}

static void await_server(ht_node *node, bool is_up)
{
    while (ht_ref_is_none(ht_find(node, "server")) == is_up) {
        nap();
    }
}

static int run_kill(void)
{
    struct server server;
    ht_node *node;
    uint64_t began;

    must(pipe(port_pipe) == 0 ? HT_OK : HT_EIO, "pipe");
    server = server_start(serve_and_dial, -1);
    node = start("client", HT_PORT_ANY, 1);
    (void)!write(port_pipe[1], &(int){ht_node_port(node)}, sizeof(int));
    await_server(node, true);
    usleep(100000);
    began = now_ns();
    kill(server.pid, SIGKILL);
    await_server(node, false);
    printf("down_ms=%.2f\n", (double)(now_ns() - began) / 1e6);
    server_stop(&server);
    ht_node_free(node);
    return 0;
}

int main(int argc, char **argv)
{
    spin_us = 0; /* the default */
    if (argc == 2 && strcmp(argv[1], "kill") == 0) {
        return run_kill();
    }
    if (argc == 3 && strcmp(argv[1], "join") == 0) {
        return run_group((size_t)atol(argv[2]), 0);
    }
    if ((argc == 4 || (argc == 5 && set_encryption(argv[4]))) &&
        strcmp(argv[1], "group") == 0) {
        return run_group((size_t)atol(argv[2]), atof(argv[3]));
    }
    if (argc == 5 && strcmp(argv[1], "idle") == 0 && set_encryption(argv[4])) {
        transitive = true;
        return run_idle((size_t)atol(argv[2]), atof(argv[3]));
    }
    fprintf(stderr,
            "usage: mesh join COUNT | group MEMBERS SECONDS [none|cookie] | "
            "kill | idle NODES SECONDS none|cookie\n");
    return 2;
}
