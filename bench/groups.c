/* SPDX-License-Identifier: Apache-2.0 */
/* groups.c - measures a hub that meets peers with many users, and then casts to
 * all of them.  Each user is in one large group, and in a room of ten.
 *
 *   groups PEERS USERS_OF_EACH_NODE
 *
 * The pause is the longest call from a client to an actor of the hub that looks
 * up a room, until the hub knows all users. */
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

static ht_err hear(ht_actor *self, const ht_msg *msg, ht_call call)
{
    (void)self;
    (void)msg;
    (void)call;
    heard++;
    return HT_OK;
}

static ht_err look(ht_actor *self, const ht_msg *msg, ht_call call)
{
    size_t count = heard;

    (void)msg;
    (void)ht_group_members(ht_actor_node(self), NULL, "room-0", NULL, 0);
    ht_reply_ok(self, call, &count, sizeof(count));
    return HT_OK;
}

static ht_node *start_filled(size_t number)
{
    static const ht_behavior user = {.handle = hear}, clerk = {.handle = look};
    size_t rooms = (peers + 1) * users / 10 + 1;
    char text[32];
    ht_node *node;
    ht_ref ref;

    snprintf(text, sizeof(text), "n%zu", number);
    node = start(text, HT_PORT_ANY, 2);
    must(ht_spawn(node, &(ht_actor_spec){.name = text, .behavior = &clerk},
                  &ref),
         "spawn");
    for (size_t i = 0; i < users; i++) {
        snprintf(text, sizeof(text), "room-%zu", (number * users + i) % rooms);
        must(ht_spawn(node, &(ht_actor_spec){.behavior = &user}, &ref),
             "spawn");
        must(ht_group_join(node, NULL, text, ref), "join");
        must(ht_group_join(node, NULL, "all", ref), "join");
    }
    return node;
}

/* Returns the port of a peer whose process ends with this one. */
static int fork_peer(size_t number)
{
    int up[2], port;

    must(pipe(up) == 0 ? HT_OK : HT_EIO, "pipe");
    if (fork() == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        port = ht_node_port(start_filled(number));
        (void)!write(up[1], &port, sizeof(port));
        pause();
        _exit(0);
    }
    close(up[1]);
    must(read(up[0], &port, sizeof(port)) > 0 ? HT_OK : HT_EIO, "peer");
    close(up[0]);
    return port;
}

/* Returns how many casts the users of that node have got. */
static size_t ask(ht_node *from, size_t number)
{
    char name[32];
    ht_reply reply = {0};
    size_t count;

    snprintf(name, sizeof(name), "n%zu", number);
    must(ht_call_wait(from, ht_find(from, name), "Look", NULL, 0, PATIENCE_MS,
                      &reply),
         "call");
    memcpy(&count, reply.data, sizeof(count));
    ht_reply_fini(&reply);
    return count;
}

static _Atomic bool is_joined;
static uint64_t longest_ns;

static void *probe(void *client)
{
    while (!is_joined) {
        uint64_t began = now_ns(), took;

        (void)ask(client, 0);
        took = now_ns() - began;
        longest_ns = took > longest_ns ? took : longest_ns;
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
    is_joined = true;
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

int main(int argc, char **argv)
{
    int ports[PEERS_MAX] = {0};
    ht_node *hub, *client;

    peers = argc == 3 ? strtoul(argv[1], NULL, 10) : 0;
    users = argc == 3 ? strtoul(argv[2], NULL, 10) : 0;
    if (peers == 0 || peers > PEERS_MAX || users == 0) {
        fprintf(stderr, "usage: groups PEERS USERS_OF_EACH_NODE\n");
        return 2;
    }
    for (size_t i = 0; i < peers; i++) {
        ports[i] = fork_peer(i + 1);
    }
    hub = start_filled(0);
    client = start("client", 0, 1);
    connect_to(client, ht_node_port(hub));
    join(hub, client, ports);
    broadcast(hub);
    ht_node_free(client);
    ht_node_free(hub);
    return 0;
}
