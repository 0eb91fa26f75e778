/* SPDX-License-Identifier: Apache-2.0 */
/* groups.c - measures a hub whose peers have many users in rooms of ten.
 *
 * - `groups PEERS USERS_OF_EACH_NODE` lets the hub meet the peers, and then
 *   cast to one large group that has all users.
 * - `groups death USERS` kills the hub's only peer.  Each of its users has a
 *   name, and is in no other group than its room.
 *
 * The pause is the longest call from a client to an actor of the hub that looks
 * up a room, until the hub knows all users or has forgotten them. */
#include <hardtack/wait.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/prctl.h>

#include "bench/node.h"

#define PEERS_MAX   32
#define CASTS       5
#define PATIENCE_MS 60000

static size_t peers, users;
static _Atomic size_t heard;

static ht_err hear(ht_actor *, const ht_msg *, ht_call)
{
    heard++;
    return HT_OK;
}

static ht_err look(ht_actor *self, const ht_msg *, ht_call call)
{
    size_t count = heard;

    (void)ht_group_members(ht_actor_node(self), NULL, "room-0", NULL, 0);
    ht_reply_ok(self, call, &count, sizeof(count));
    return HT_OK;
}

static const ht_behavior user = {.handle = hear};

static ht_node *start_empty(size_t number)
{
    static const ht_behavior clerk = {.handle = look};
    char name[32];
    ht_node *node;

    snprintf(name, sizeof(name), "n%zu", number);
    node = start(name, HT_PORT_ANY, 2);
    must(ht_spawn(node, &(ht_actor_spec){.name = name, .behavior = &clerk},
                  NULL),
         "spawn");
    return node;
}

static ht_node *start_filled(size_t number)
{
    ht_node *node = start_empty(number);
    size_t rooms = (peers + 1) * users / 10 + 1;
    char text[32];
    ht_ref ref;

    for (size_t i = 0; i < users; i++) {
        snprintf(text, sizeof(text), "room-%zu", (number * users + i) % rooms);
        must(ht_spawn(node, &(ht_actor_spec){.behavior = &user}, &ref),
             "spawn");
        must(ht_group_join(node, NULL, text, ref), "join");
        must(ht_group_join(node, NULL, "all", ref), "join");
    }
    return node;
}

static ht_node *start_named(size_t number)
{
    ht_node *node = start_empty(number);
    char text[32];
    ht_actor_spec spec = {.name = text, .behavior = &user};
    ht_ref ref;

    for (size_t i = 0; i < users; i++) {
        snprintf(text, sizeof(text), "user-%zu", i);
        must(ht_spawn(node, &spec, &ref), "spawn");
        snprintf(text, sizeof(text), "room-%zu", i / 10);
        must(ht_group_join(node, NULL, text, ref), "join");
    }
    return node;
}

struct peer {
    pid_t pid;
    int port;
};

/* The peer's process ends with this one. */
static struct peer fork_peer(ht_node *(*start_node)(size_t), size_t number)
{
    struct peer peer;
    int up[2];

    must(pipe(up) == 0 ? HT_OK : HT_EIO, "pipe");
    peer.pid = fork();
    must(peer.pid >= 0 ? HT_OK : HT_EIO, "fork");
    if (peer.pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        peer.port = ht_node_port(start_node(number));
        (void)!write(up[1], &peer.port, sizeof(peer.port));
        pause();
        _exit(0);
    }
    close(up[1]);
    must(read(up[0], &peer.port, sizeof(peer.port)) > 0 ? HT_OK : HT_EIO,
         "peer");
    close(up[0]);
    return peer;
}

/* Returns how many casts the users of that node have got. */
static size_t ask(ht_node *from, size_t number)
{
    char name[32];
    ht_reply reply = {};
    size_t count;

    snprintf(name, sizeof(name), "n%zu", number);
    must(ht_call_wait(from, ht_find(from, name), "Look", NULL, 0, PATIENCE_MS,
                      &reply),
         "call");
    memcpy(&count, reply.data, sizeof(count));
    ht_reply_fini(&reply);
    return count;
}

static _Atomic bool is_over;
static uint64_t longest_ns;

static void time_call(ht_node *client)
{
    uint64_t began = now_ns(), took;

    (void)ask(client, 0);
    took = now_ns() - began;
    longest_ns = took > longest_ns ? took : longest_ns;
}

static void *probe(void *client)
{
    while (!is_over) {
        time_call(client);
        usleep(1000);
    }
    return NULL;
}

static void wait_a_little(uint64_t began, const char *what)
{
    must((now_ns() - began) / 1000000 < PATIENCE_MS ? HT_OK : HT_ETIMEDOUT,
         what);
    usleep(1000);
}

static void join(ht_node *hub, ht_node *client, const int *ports)
{
    uint64_t began = now_ns();
    pthread_t prober;

    pthread_create(&prober, NULL, probe, client);
    for (size_t i = 0; i < peers; i++) {
        char address[32];

        snprintf(address, sizeof(address), "127.0.0.1:%d", ports[i]);
        must(ht_connect(hub, address, NULL), "connect");
    }
    /* A call travels behind the hub's directory, and its reply behind the
     * peer's. */
    while (ht_group_members(hub, NULL, "all", NULL, 0) < (peers + 1) * users) {
        wait_a_little(began, "join");
    }
    for (size_t i = 1; i <= peers; i++) {
        (void)ask(hub, i);
    }
    is_over = true;
    pthread_join(prober, NULL);
    printf("join_ms=%.1f pause_ms=%.1f\n", (double)(now_ns() - began) / 1e6,
           (double)longest_ns / 1e6);
}

static void add_sent(const ht_peer_info *peer, void *sum)
{
    *(uint64_t *)sum += peer->sent_bytes;
}

static void broadcast(ht_node *hub)
{
    static const char news[500];
    uint64_t began = now_ns(), before = 0, after = 0;

    ht_peer_each(hub, add_sent, &before);
    for (size_t round = 1; round <= CASTS; round++) {
        must(ht_cast_to(hub, &(ht_dest){.group = "all", .all = true}, "News",
                        news, sizeof(news)),
             "cast");
        for (size_t i = 0; i <= peers; i++) {
            while (ask(hub, i) < round * users) {
                wait_a_little(began, "broadcast");
            }
        }
    }
    ht_peer_each(hub, add_sent, &after);
    printf("cast_ms=%.1f cast_kB=%.1f\n",
           (double)(now_ns() - began) / 1e6 / CASTS,
           (double)(after - before) / 1e3 / CASTS);
}

static void measure_meeting(void)
{
    int ports[PEERS_MAX] = {};
    ht_node *hub, *client;

    for (size_t i = 0; i < peers; i++) {
        ports[i] = fork_peer(start_filled, i + 1).port;
    }
    hub = start_filled(0);
    client = start("client", 0, 1);
    connect_to(client, ht_node_port(hub));
    join(hub, client, ports);
    broadcast(hub);
    ht_node_free(client);
    ht_node_free(hub);
}

/* Waits until the hub has members in all rooms of start_named(), or in none. */
static void await_rooms(ht_node *hub, bool are_in_use)
{
    uint64_t began = now_ns();
    char room[32];

    for (size_t i = 0; i < users; i += 10) {
        snprintf(room, sizeof(room), "room-%zu", i / 10);
        while ((ht_group_members(hub, NULL, room, NULL, 0) > 0) != are_in_use) {
            wait_a_little(began, room);
        }
    }
}

static void measure_death(void)
{
    struct peer peer = fork_peer(start_named, 1);
    ht_node *hub = start_empty(0), *client = start("client", 0, 1);
    pthread_t prober;
    uint64_t began;

    connect_to(client, ht_node_port(hub));
    connect_to(hub, peer.port);
    await_rooms(hub, true);
    (void)ask(hub, 1); /* The reply travels behind the peer's directory. */
    (void)ask(client, 0);
    pthread_create(&prober, NULL, probe, client);
    began = now_ns();
    kill(peer.pid, SIGKILL);
    await_rooms(hub, false);
    is_over = true;
    pthread_join(prober, NULL);
    time_call(client); /* The hub may still be freeing what it has removed. */
    printf("gone_ms=%.1f pause_ms=%.1f\n", (double)(now_ns() - began) / 1e6,
           (double)longest_ns / 1e6);
    waitpid(peer.pid, NULL, 0);
    ht_node_free(client);
    ht_node_free(hub);
}

int main(int argc, char **argv)
{
    peers = argc == 3 ? strtoul(argv[1], NULL, 10) : 0;
    users = argc == 3 ? strtoul(argv[2], NULL, 10) : 0;
    if (users > 0 && strcmp(argv[1], "death") == 0) {
        measure_death();
    } else if (users > 0 && peers > 0 && peers <= PEERS_MAX) {
        measure_meeting();
    } else {
        fprintf(stderr, "usage: groups PEERS|death USERS_OF_EACH_NODE\n");
        return 2;
    }
    return 0;
}
