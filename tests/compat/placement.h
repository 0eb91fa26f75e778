/* SPDX-License-Identifier: Apache-2.0 */
/* placement.h - runs the node of a program in the way that its first argument
 * names.  A `plain` node has two threads.  A `polled` one is single-threaded,
 * and a `busy` one also has actors whose callbacks block for 50 ms.  The two
 * last words may be combined.  The last argument is the cookie file. */
#ifndef TESTS_COMPAT_PLACEMENT_H
#define TESTS_COMPAT_PLACEMENT_H

#include <hardtack.h>

#include <pthread.h>
#include <string.h>

#include "must.h"

static inline ht_node *
start(const char *name, const char *placement, const char *cookie)
{
    ht_listener_config at = {.address = "127.0.0.1", .port = HT_PORT_ANY};
    bool is_polled = strstr(placement, "polled") != NULL;
    ht_config config = {.name = name,
                        .cookie_file = cookie,
                        .fast_kdf = true,
                        .no_shared_memory = true,
                        .log_level = HT_LOG_ERROR,
                        .single_threaded = is_polled,
                        .threads = is_polled ? 0 : 2,
                        .listeners = &at,
                        .listeners_count = 1};
    ht_node *node;

    MUST(!ht_node_start(&config, &node));
    return node;
}

static inline ht_ref spawn(ht_node *node, ht_actor_spec spec)
{
    ht_ref ref;

    MUST(!ht_spawn(node, &spec, &ref));
    return ref;
}

static inline ht_err block(ht_actor *self, const ht_msg *, ht_call)
{
    usleep(50000);
    (void)!ht_cast(ht_actor_node(self), ht_self(self), "Next", NULL, 0);
    return HT_OK;
}

static inline void *poll_for_ever(void *node)
{
    while (ht_node_poll(node, 100) == HT_OK) {
    }
    return NULL;
}

/* Call it when the node has its actors.  A busy node gets so many more. */
static inline void place(ht_node *node, const char *placement, int blockers)
{
    static const ht_behavior blocker = {.handle = block};
    pthread_t thread;

    for (int i = 0; strstr(placement, "busy") != NULL && i < blockers; i++) {
        ht_ref ref = spawn(node, (ht_actor_spec){.behavior = &blocker});

        MUST(!ht_cast(node, ref, "Next", NULL, 0));
    }
    if (strstr(placement, "polled") != NULL) {
        MUST(!pthread_create(&thread, NULL, poll_for_ever, node));
    }
}

static inline ht_err dial(ht_node *from, ht_node *to)
{
    char address[32];

    snprintf(address, sizeof address, "127.0.0.1:%d", ht_node_port(to));
    return ht_connect_wait(from, address, NULL);
}

/* Prints the result, and does not wait for the actors that are still at work.
 */
static inline void end_with(int count, const char *what)
{
    dprintf(STDOUT_FILENO, "%d %s\n", count, what);
    _exit(0);
}

#endif /* TESTS_COMPAT_PLACEMENT_H */
