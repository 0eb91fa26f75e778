/* SPDX-License-Identifier: Apache-2.0 */
/* node.h - how the benchmarks of nodes start one. */
#ifndef BENCH_NODE_H
#define BENCH_NODE_H

#include <string.h>
#include <sys/wait.h>

#include <hardtack.h>
#include <hardtack/layer.h>

#include "bench/measure.h"

static ht_encryption encryption = HT_ENCRYPT_NONE;
static bool transitive, no_shared_memory;
static uint32_t spin_us = HT_INFINITE;
static unsigned schedulers = 1; /* of a server and its client; 0: the default */
static char unix_socket[64];    /* the server's address; "": it uses TCP */

static inline void must(ht_err err, const char *what)
{
    if (err != HT_OK) {
        fprintf(stderr, "%s: %s %s\n", what, ht_strerror(err),
                ht_start_error());
        exit(1);
    }
}

static inline ht_node *start(const char *name, int port, unsigned threads)
{
    ht_node *node = NULL;
    ht_config config = {.name = name,
                        .hostname = "localhost",
                        .port = port,
                        .cookie = "5f1d0c7f3b0f4e0ca1f0b6d2f4f6b0c8a9e3d7c1",
                        .weak_cookie = true,
                        .fast_kdf = true,
                        .encryption = encryption,
                        .threads = threads,
                        .spin_us = spin_us,
                        .transitive = transitive,
                        .no_shared_memory = no_shared_memory,
                        .pending_max = 4096,
                        .pending_per_address_max = 4096};

    if (unix_socket[0] != '\0' && port != 0) {
        config.port = 0;
        config.listeners = &(ht_listener_config){.address = unix_socket};
        config.listeners_count = 1;
        must(ht_node_start(&config, &node), name);
        return node;
    }
    must(ht_node_start(&config, &node), name);
    return node;
}

static inline void connect_to(ht_node *node, int port)
{
    char address[32];

    snprintf(address, sizeof(address), "127.0.0.1:%d", port);
    must(ht_connect_wait(node, unix_socket[0] != '\0' ? unix_socket : address,
                         NULL),
         "connect");
}

/* A node in another process. */
struct server {
    pid_t pid;
    int port;
    int stop; /* it ends when this is closed */
};

/* fill() gives the node its actors.  cpu -1: on any processor. */
static inline struct server server_start(void (*fill)(ht_node *node), int cpu)
{
    struct server server;
    int up[2], down[2];

    must(pipe(up) == 0 && pipe(down) == 0 ? HT_OK : HT_EIO, "pipe");
    server.pid = fork();
    if (server.pid == 0) {
        ht_node *node;

        close(down[1]);
        if (cpu >= 0) {
            pin(cpu);
        }
        node = start("server", HT_PORT_ANY, schedulers);
        fill(node);
        server.port = ht_node_port(node);
        (void)!write(up[1], &server.port, sizeof(server.port));
        (void)!read(down[0], &server.stop, 1);
        ht_node_free(node);
        exit(0);
    }
    close(up[1]);
    close(down[0]);
    server.stop = down[1];
    must(read(up[0], &server.port, sizeof(server.port)) > 0 ? HT_OK : HT_EIO,
         "server");
    return server;
}

static inline ht_node *client_of(const struct server *server)
{
    ht_node *node = start("client", 0, schedulers);

    connect_to(node, server->port);
    return node;
}

static inline void server_stop(const struct server *server)
{
    close(server->stop);
    waitpid(server->pid, NULL, 0);
}

static inline bool set_encryption(const char *name)
{
    encryption = strcmp(name, "cookie") == 0 || strcmp(name, "unix-cookie") == 0
                     ? HT_ENCRYPT_COOKIE
                     : HT_ENCRYPT_NONE;
    no_shared_memory = strcmp(name, "socket") == 0;
    if (no_shared_memory || strcmp(name, "unix") == 0 ||
        strcmp(name, "unix-cookie") == 0) {
        snprintf(unix_socket, sizeof(unix_socket),
                 "unix:/tmp/hardtack-bench-%ld", (long)getpid());
        return true;
    }
    return encryption == HT_ENCRYPT_COOKIE || strcmp(name, "none") == 0;
}

#endif /* BENCH_NODE_H */
