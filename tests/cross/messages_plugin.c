/* SPDX-License-Identifier: Apache-2.0 */
/* messages_plugin.c - runs the ends of messages.h in a node or a subprocess.
 * Its text has the word "senders", the word "receivers", or both. */
#include <hardtack/plugin.h>
#include <stdlib.h>

#include "tests/cross/messages.h"

static void (*thread_work)(void);
static pthread_t thread; /* It exists while thread_work is set. */

static void *thread_main(void *arg)
{
    thread_work();
    return arg;
}

/* The thread uses the node, so it must have ended before the node is freed. */
static void join_thread(void)
{
    if (thread_work != NULL && pthread_join(thread, NULL) != 0) {
        abort();
    }
    thread_work = NULL;
}

static void in_new_thread(void (*work)(void))
{
    join_thread();
    thread_work = work;
    if (pthread_create(&thread, NULL, thread_main, NULL) != 0) {
        abort();
    }
}

static ht_err start(ht_node *node, const char *args)
{
    ht_err err =
        strstr(args, "receivers") != NULL ? receivers_start(node) : HT_OK;

    return err == HT_OK && strstr(args, "senders") != NULL
               ? senders_start(node, in_new_thread)
               : err;
}

HT_PLUGIN = {HT_PLUGIN_ABI, "messages", start, join_thread};
