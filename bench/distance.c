/* SPDX-License-Identifier: Apache-2.0 */
/* distance.c - measures two nodes with the default settings, which encrypt, at
 * a distance and with large groups.
 *
 *   distance tcp|cast|stream SIZE TRIP_MS direct|relay SECONDS
 *       MB/s once the rate is steady.  With `relay`, each host has a TCP relay,
 *       as it has a sidecar in a service mesh.
 *   distance group MEMBERS local|remote
 *       Of 50 casts in a row, how many reach all members; deliveries a second;
 *       and the bytes on the link for each cast.  This uses loopback.
 */
#include <stdatomic.h>

#include "bench/network.h"
#include "bench/node.h"

#define BURST 50

static char payload[1024 * 1024];
static size_t size, members;
static _Atomic uint64_t moved; /* bytes that were read, or accepted as casts */
static _Atomic uint64_t heard; /* casts */

/* ---- the server --------------------------------------------------------- */

static void write_on(ht_actor *self, ht_call call, ht_err state, void *)
{
    while (state == HT_OK) {
        state = ht_reply_more(self, call, payload, size);
    }
}

static ht_err serve_one(ht_actor *self, const ht_msg *msg, ht_call call)
{
    uint64_t count;

    if (call.id == 0) {
        atomic_fetch_add_explicit(&heard, 1, memory_order_relaxed);
        return HT_OK;
    }
    if (strcmp(ht_msg_variant(msg), "heard") == 0) {
        count = heard;
        return ht_reply_ok(self, call, &count, sizeof(count));
    }
    must(ht_call_watch(self, call, write_on, NULL, NULL), "watch");
    write_on(self, call, HT_OK, NULL);
    return HT_OK;
}

static void serve(ht_node *node)
{
    static const ht_behavior behavior = {.handle = serve_one};
    ht_ref ref;

    must(ht_spawn(node,
                  &(ht_actor_spec){.behavior = &behavior, .name = "server"},
                  NULL),
         "spawn");
    for (size_t i = 0; i < members; i++) {
        must(ht_spawn(node, &(ht_actor_spec){.behavior = &behavior}, &ref),
             "spawn");
        must(ht_group_join(node, NULL, "crowd", ref), "join");
    }
}

static int serve_tcp(void)
{
    int port, listener = listen_anywhere(&port);

    if (fork_helper()) {
        int fd = accept(listener, NULL, NULL);

        while (send(fd, payload, size, MSG_NOSIGNAL) > 0) {
        }
        _exit(0);
    }
    return port;
}

/* ---- the clients -------------------------------------------------------- */

static ht_ref server_ref;
static ht_stream stream;

static void *read_tcp(void *fd)
{
    for (ssize_t n; (n = read(*(int *)fd, payload, sizeof(payload))) > 0;) {
        moved += (size_t)n;
    }
    return NULL;
}

static void on_item(ht_actor *self, const ht_reply *item, void *arg)
{
    must(item->err, "item");
    moved += item->len;
    must(ht_stream_next_async(self, stream, 0, on_item, arg, NULL), "next");
}

static ht_err read_stream(ht_actor *self, void *arg)
{
    must(ht_stream_open(ht_actor_node(self), &(ht_dest){.ref = server_ref},
                        "items", NULL, 0, &stream),
         "open");
    return ht_stream_next_async(self, stream, 0, on_item, arg, NULL);
}

static ht_err cast_on(ht_actor *self, const ht_event *)
{
    ht_err err;

    while ((err = ht_cast(ht_actor_node(self), server_ref, "data", payload,
                          size)) == HT_OK) {
        moved += size;
    }
    must(err == HT_EBUSY ? HT_OK : err, "cast");
    return ht_notify_writable(self, server_ref);
}

static ht_err begin_casts(ht_actor *self, void *)
{
    return ht_notify_writable(self, server_ref);
}

static void start_client(const char *what, const char *host, int port)
{
    static const ht_behavior reader = {.init = read_stream};
    static const ht_behavior caster = {.init = begin_casts,
                                       .on_event = cast_on};
    static int fd;
    char address[32];
    pthread_t thread;
    ht_node *node;

    if (strcmp(what, "tcp") == 0) {
        fd = dial(host, port);
        need(pthread_create(&thread, NULL, read_tcp, &fd) == 0, "a thread");
        return;
    }
    node = start("client", 0, schedulers);
    snprintf(address, sizeof(address), "%s:%d", host, port);
    must(ht_connect_wait(node, address, NULL), "connect");
    server_ref = ht_find(node, "server");
    must(ht_spawn(node,
                  &(ht_actor_spec){.behavior = strcmp(what, "cast") == 0
                                                   ? &caster
                                                   : &reader},
                  NULL),
         "spawn");
}

static void
run_far(const char *what, double trip_ms, bool is_relayed, double seconds)
{
    int far = become_host(FAR_HOST);
    int port =
        strcmp(what, "tcp") == 0 ? serve_tcp() : server_start(serve, -1).port;
    uint64_t began_ns, before;

    port = is_relayed ? start_relay("127.0.0.1", port) : port;
    join_hosts(become_host(NEAR_HOST), far, (uint64_t)(trip_ms * 1e6));
    port = is_relayed ? start_relay(FAR_HOST, port) : port;
    start_client(what, is_relayed ? "127.0.0.1" : FAR_HOST, port);
    usleep((useconds_t)(300000 + 30000 * trip_ms)); /* all windows grow */
    began_ns = now_ns();
    before = moved;
    usleep((useconds_t)(seconds * 1e6));
    printf("mb_s=%.1f\n",
           (double)(moved - before) * 1e3 / (double)(now_ns() - began_ns));
}

/* ---- groups ------------------------------------------------------------- */

static uint64_t heard_by(ht_node *node)
{
    uint64_t count;
    ht_reply reply;

    must(ht_call_wait(node, ht_find(node, "server"), "heard", NULL, 0, 60000,
                      &reply),
         "heard");
    memcpy(&count, reply.data, sizeof(count));
    ht_reply_fini(&reply);
    return count;
}

static void add_sent_bytes(const ht_peer_info *peer, void *sum)
{
    *(uint64_t *)sum += peer->sent_bytes;
}

static void run_group(bool is_remote)
{
    uint64_t accepted = 0, whole = 0, before = 0, after = 0, began_ns;
    ht_node *node;

    if (is_remote) {
        struct server server = server_start(serve, -1);

        node = client_of(&server);
    } else {
        serve(node = start("client", 0, schedulers));
    }
    while (ht_group_members(node, NULL, "crowd", NULL, 0) < members) {
        usleep(10000);
    }
    ht_peer_each(node, add_sent_bytes, &before);
    began_ns = now_ns();
    for (int i = 0; i < BURST; i++) {
        size_t count = ht_group_cast(node, NULL, "crowd", "news", payload, 64);

        accepted += count;
        whole += count == members;
    }
    while (heard_by(node) < accepted) {
        usleep(1000);
    }
    ht_peer_each(node, add_sent_bytes, &after);
    printf("casts=%.0f deliveries_s=%.0f bytes_cast=%.0f\n", (double)whole,
           (double)accepted * 1e9 / (double)(now_ns() - began_ns),
           (double)(after - before) / BURST);
}

int main(int argc, char **argv)
{
    encryption = HT_ENCRYPT_COOKIE;
    schedulers = spin_us = 0;
    if (argc == 4 && strcmp(argv[1], "group") == 0) {
        members = (size_t)atol(argv[2]);
        run_group(strcmp(argv[3], "remote") == 0);
    } else if (argc == 6 && (size = (size_t)atol(argv[2])) <= sizeof(payload)) {
        run_far(argv[1], atof(argv[3]), strcmp(argv[4], "relay") == 0,
                atof(argv[5]));
    } else {
        fprintf(stderr,
                "usage: distance tcp|cast|stream SIZE TRIP_MS direct|relay "
                "SECONDS\n       distance group MEMBERS local|remote\n");
        return 2;
    }
    /* The other processes end with this one. */
    fflush(stdout);
    _exit(0);
}
