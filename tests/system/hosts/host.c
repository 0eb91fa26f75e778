/* SPDX-License-Identifier: Apache-2.0 */
/* host.c - a program that does to its node what real hosts do: it exits, forks,
 * and keeps a message.  host_scenarios.py builds it, and names one of its acts.
 * A failed check ends it with the status 1. */
#include <hardtack.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "must.h"

static ht_config config = {.name = "host",
                           .port = HT_PORT_ANY,
                           .cookie_file = "cookie",
                           .fast_kdf = true};
static ht_node *node;
static ht_ref ref;
static ht_reply reply;
static _Atomic unsigned handled;

static void free_node(void)
{
    ht_node_free(node);
}

static void start(ht_err (*handle)(ht_actor *, const ht_msg *, ht_call))
{
    static ht_behavior behavior;

    behavior.handle = handle;
    MUST(!ht_node_start(&config, &node));
    MUST(!ht_spawn(node, &(ht_actor_spec){.behavior = &behavior}, &ref));
}

static ht_err count(ht_actor *self, const ht_msg *, ht_call call)
{
    handled++;
    ht_reply_ok(self, call, NULL, 0);
    return HT_OK;
}

/* ---- exit --------------------------------------------------------------- */

/* It stands for a handshake, which uses OpenSSL's tables in the same way. */
static ht_err use_openssl(ht_actor *self, const ht_msg *, ht_call)
{
    SSL_CTX *context = SSL_CTX_new(TLS_method());

    SSL_CTX_free(context);
    handled++;
    return ht_cast(ht_actor_node(self), ht_self(self), "Again", NULL, 0);
}

/* This runs last, and gives a thread that still runs the time to crash. */
static void linger(void)
{
    usleep(50000);
}

static void exit_while_busy(const char *order)
{
    atexit(linger);
    atexit(free_node);
    if (strcmp(order, "openssl-first") == 0) {
        SSL_CTX_free(SSL_CTX_new(TLS_method()));
    }
    start(use_openssl);
    MUST(!ht_cast(node, ref, "Go", NULL, 0));
    while (handled < 3) {
        usleep(100);
    }
}

static ht_err call_exit(ht_actor *, const ht_msg *, ht_call)
{
    exit(0);
}

static void exit_in_a_callback(void)
{
    start(call_exit);
    atexit(free_node);
    MUST(!ht_call_wait(node, ref, "Exit", NULL, 0, HT_INFINITE, &reply));
}

/* ---- fork --------------------------------------------------------------- */

static void await_child(void)
{
    int status;

    MUST(wait(&status) > 0 && status == 0);
}

static void fork_with_threads(void)
{
    ht_actor *self;

    start(count);
    MUST(!ht_attach(node, NULL, &self));
    if (fork() == 0) {
        MUST(ht_cast(node, ref, "Note", NULL, 0) == HT_ECLOSED);
        MUST(ht_call_wait(node, ref, "Ask", NULL, 0, 0, &reply) == HT_ECLOSED);
        MUST(strstr(reply.reason, "fork()") != NULL);
        MUST(ht_connect_wait(node, "127.0.0.1:1", NULL) == HT_ECLOSED);
        MUST(ht_node_run(node) == HT_ECLOSED);
        MUST(ht_receive_any(self, HT_INFINITE, &(ht_received){}) ==
             HT_ECANCELLED);
        ht_detach(self);
        ht_node_free(node);
        start(count);
        MUST(!ht_call_wait(node, ref, "Ask", NULL, 0, HT_INFINITE, &reply));
        ht_node_free(node);
        _exit(0);
    }
    await_child();
    MUST(!ht_call_wait(node, ref, "Ask", NULL, 0, HT_INFINITE, &reply));
    ht_node_free(node);
}

static void cast_and_poll(void)
{
    unsigned before = handled;

    MUST(!ht_cast(node, ref, "Note", NULL, 0));
    while (handled == before) {
        MUST(poll(&(struct pollfd){ht_node_fd(node), POLLIN, 0}, 1, -1) == 1);
        MUST(!ht_node_poll(node, 0));
    }
}

/* One child only frees the node, and a later one goes on with it. */
static void fork_without_threads(void)
{
    config.single_threaded = true;
    start(count);
    cast_and_poll();
    if (fork() == 0) {
        ht_node_free(node);
        _exit(0);
    }
    await_child();
    cast_and_poll();
    cast_and_poll();
    if (fork() == 0) {
        cast_and_poll();
        MUST(!ht_node_drain(node, 60000));
        ht_node_free(node);
        _exit(0);
    }
    await_child();
}

/* ---- a kept message ----------------------------------------------------- */

static ht_err keep(ht_actor *self, const ht_msg *msg, ht_call call)
{
    static const char *kept;

    if (kept != NULL) {
        printf("%d\n", kept[0]);
    }
    kept = ht_msg_args(msg).data;
    return count(self, msg, call);
}

static void keep_a_message(void)
{
    start(keep);
    for (int i = 0; i < 2; i++) {
        MUST(!ht_call_wait(node, ref, "Keep", "x", 1, HT_INFINITE, &reply));
    }
    ht_node_free(node);
}

/* ---- a build without libcurl -------------------------------------------- */

static void lack_libcurl(void)
{
    start(count);
    MUST(!ht_call_wait(node, ref, "Ask", NULL, 0, HT_INFINITE, &reply));
    ht_node_free(node);
    config.trace_collector = "http://collector.invalid";
    MUST(ht_node_start(&config, &node) == HT_ECONFIG);
}

int main(int argc, char **argv)
{
    if (strcmp(argv[1], "exit-while-busy") == 0) {
        exit_while_busy(argv[argc - 1]);
    } else if (strcmp(argv[1], "exit-in-a-callback") == 0) {
        exit_in_a_callback();
    } else if (strcmp(argv[1], "fork-with-threads") == 0) {
        fork_with_threads();
    } else if (strcmp(argv[1], "fork-without-threads") == 0) {
        fork_without_threads();
    } else if (strcmp(argv[1], "lack-libcurl") == 0) {
        lack_libcurl();
    } else {
        keep_a_message();
    }
    return 0;
}
