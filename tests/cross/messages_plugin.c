/* SPDX-License-Identifier: Apache-2.0 */
/* messages_plugin.c - runs the ends of messages.h in a node or a subprocess.
 * Its text has the word "senders", the word "receivers", or both.  With
 * the word "attached", those ends are attached threads. */
#include <hardtack/plugin.h>
#include <stdlib.h>

#include "tests/cross/messages.h"

static pthread_mutex_t thread_lock = PTHREAD_MUTEX_INITIALIZER;
static void (*thread_work)(void);
static pthread_t thread; /* It exists while thread_work is set. */

static void *thread_main(void *arg)
{
    thread_work();
    return arg;
}

/* The caller holds thread_lock. */
static void join_thread(void)
{
    if (thread_work != NULL && pthread_join(thread, NULL) != 0) {
        abort();
    }
    thread_work = NULL;
}

static void in_new_thread(void (*work)(void))
{
    pthread_mutex_lock(&thread_lock);
    join_thread();
    thread_work = work;
    if (pthread_create(&thread, NULL, thread_main, NULL) != 0) {
        abort();
    }
    pthread_mutex_unlock(&thread_lock);
}

static ht_err ignore(ht_actor *, const ht_msg *, ht_call)
{
    return HT_ENOVARIANT;
}

/* An actor's end joins the last thread, which uses the node.  A plugin's stop
 * would be too late, because it runs after the node was freed. */
static void join_at_end(ht_actor *, const ht_exit *)
{
    pthread_mutex_lock(&thread_lock);
    join_thread();
    pthread_mutex_unlock(&thread_lock);
}

static ht_err start(ht_node *node, const char *args)
{
    static const ht_behavior joiner = {.handle = ignore,
                                       .terminate = join_at_end};
    ht_ref ref;
    ht_err err;

    ends_are_threads = strstr(args, "attached") != NULL;
    err = strstr(args, "receivers") != NULL ? receivers_start(node) : HT_OK;
    if (err != HT_OK || strstr(args, "senders") == NULL) {
        return err;
    }
    err = ht_spawn(node, &(ht_actor_spec){.behavior = &joiner}, &ref);
    return err == HT_OK ? senders_start(node, in_new_thread) : err;
}

HT_PLUGIN = {HT_PLUGIN_ABI, "messages", start, NULL};
