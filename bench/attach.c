/* SPDX-License-Identifier: Apache-2.0 */
/* attach.c - a thread calls an actor in another process, over loopback.  Three
 * ways take turns, each with 1000 calls at a time: ht_ask_wait() on a plain
 * thread, the same on an attached thread, and ht_ask_async() with a poll() of
 * the attached thread's descriptor.
 *
 *   attach ROUNDS    the median time of a call in each way, in us */
#include <poll.h>

#include "bench/node.h"

#define CALLS 1000

enum way { PLAIN, ATTACHED, BY_DESCRIPTOR, WAYS };

static const ht_dest to = {.name = "server"};
static const char request[64];

static ht_err answer(ht_actor *self, const ht_msg *, ht_call call)
{
    (void)ht_reply_ok(self, call, request, sizeof(request));
    return HT_OK;
}

static void serve(ht_node *node)
{
    static const ht_behavior behavior = {.handle = answer};

    must(ht_spawn(node,
                  &(ht_actor_spec){.name = "server", .behavior = &behavior},
                  NULL),
         "spawn");
}

static void on_reply(ht_actor *, const ht_reply *reply, void *)
{
    must(reply->err, "reply");
}

static void call(ht_node *node, ht_actor *self, enum way way)
{
    ht_reply reply;

    if (way != BY_DESCRIPTOR) {
        must(ht_ask_wait(node, &to, "m", request, sizeof(request), &reply),
             "call");
        ht_reply_fini(&reply);
        return;
    }
    must(ht_ask_async(self, &to, "m", request, sizeof(request), on_reply, NULL,
                      NULL),
         "call");
    do {
        (void)poll(&(struct pollfd){ht_attach_fd(self), POLLIN, 0}, 1, -1);
    } while (ht_receive_any(self, 0, &(ht_received){}) != HT_OK);
}

static void measure(ht_node *node, enum way way, uint32_t *samples)
{
    ht_actor *self = NULL;

    must(way != PLAIN ? ht_attach(node, NULL, &self) : HT_OK, "attach");
    for (size_t i = 0; i < CALLS; i++) {
        uint64_t began_ns = now_ns();

        call(node, self, way);
        samples[i] = (uint32_t)(now_ns() - began_ns);
    }
    ht_detach(self);
}

int main(int argc, char **argv)
{
    static const char *const names[] = {"plain", "attached", "polled"};
    size_t count = argc == 2 ? strtoul(argv[1], NULL, 10) * CALLS : 0;
    uint32_t *samples =
        count > 0 ? calloc(WAYS * count, sizeof(*samples)) : NULL;
    struct server server;
    ht_node *node;

    must(samples != NULL ? HT_OK : HT_EINVAL, "usage: attach ROUNDS");
    encryption = HT_ENCRYPT_COOKIE;
    spin_us = 0;
    server = server_start(serve, -1);
    node = client_of(&server);
    for (size_t at = 0; at < count; at += CALLS) {
        for (enum way way = PLAIN; way < WAYS; way++) {
            measure(node, way, samples + way * count + at);
        }
    }
    for (enum way way = PLAIN; way < WAYS; way++) {
        printf("%s_us=%.2f\n", names[way],
               percentile(samples + way * count, count, 0.5));
    }
    ht_node_free(node);
    server_stop(&server);
    free(samples);
    return 0;
}
