/* SPDX-License-Identifier: Apache-2.0 */
/* stopping_plugin.c - both sides of a stop under traffic.  With the argument
 * "work", it starts a worker that has a name and is in a group.  With "send",
 * it keeps casting jobs to that name and to that group.  Each side prints its
 * count of jobs when it ends. */
#include <hardtack/plugin.h>

#include <stdio.h>
#include <string.h>
#include <unistd.h>

static unsigned handled, accepted;

static ht_err join(ht_actor *self, void *)
{
    return ht_group_join(ht_actor_node(self), NULL, "workers", ht_self(self));
}

static ht_err work(ht_actor *, const ht_msg *, ht_call)
{
    if (++handled == 100) {
        fputs("the traffic flows\n", stderr);
    }
    return HT_OK;
}

/* The delay widens the time in which a sender that still sees the worker would
 * lose its jobs. */
static void end_slowly(ht_actor *, const ht_exit *)
{
    usleep(100000);
    fprintf(stderr, "handled %u jobs\n", handled);
}

static ht_err start_timer(ht_actor *self, void *arg)
{
    return ht_timer_start(self, 1, 1, arg, NULL);
}

static ht_err send_jobs(ht_actor *self, const ht_event *)
{
    static const ht_dest to[] = {{.name = "worker"}, {.group = "workers"}};

    for (size_t i = 0; i < 2; i++) {
        accepted +=
            ht_cast_to(ht_actor_node(self), &to[i], "Job", NULL, 0) == HT_OK;
    }
    return HT_OK;
}

static void report(ht_actor *, const ht_exit *)
{
    fprintf(stderr, "sent %u jobs\n", accepted);
}

static ht_err start(ht_node *node, const char *side)
{
    static const ht_behavior worker = {
        .init = join, .handle = work, .terminate = end_slowly};
    static const ht_behavior sender = {
        .init = start_timer, .on_event = send_jobs, .terminate = report};
    const ht_actor_spec specs[] = {{.name = "worker", .behavior = &worker},
                                   {.behavior = &sender}};

    return ht_spawn(node, &specs[strcmp(side, "send") == 0], NULL);
}

HT_PLUGIN = {HT_PLUGIN_ABI, "stopping", start, NULL};
