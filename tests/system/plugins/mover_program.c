/* SPDX-License-Identifier: Apache-2.0 */
/* mover_program - the front of mover_plugin.c, with a thread that supplies it
 * with jobs faster than one of them takes.  The thread runs from the first
 * SIGHUP until the program drains, and reports each accepted job to the office.
 *
 * The arguments are the words of the plugin, and this one:
 *
 *   unceasing  there is no `drain` callback, so the thread runs to the end
 */
#include <hardtack/kv.h>
#include <hardtack/plugin.h>
#include <hardtack/program.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#define JOB_EVERY_MS 20

extern const ht_plugin ht_plugin_main;

static char words[128];
static pthread_t supplier;
static atomic_bool is_open, is_closed;

static void *supply(void *node)
{
    const ht_dest front = {.name = "front"}, office = {.name = "office"};

    while (!is_closed) {
        if (is_open && ht_cast_to(node, &front, "Add", NULL, 0) == HT_OK) {
            (void)!ht_cast_to(node, &office, "Accepted", NULL, 0);
        }
        (void)poll(NULL, 0, JOB_EVERY_MS);
    }
    return NULL;
}

static ht_err start(ht_node *node, const ht_config_file *, void **ret_part)
{
    ht_err err = ht_plugin_main.start(node, words);

    if (err != HT_OK) {
        return err;
    }
    if (pthread_create(&supplier, NULL, supply, node) != 0) {
        return HT_EIO;
    }
    *ret_part = node;
    return HT_OK;
}

static void reload(void *, const ht_config_file *)
{
    is_open = true;
}

static void stop(void *)
{
    is_closed = true;
    (void)pthread_join(supplier, NULL);
}

static void drain(void **part)
{
    stop(*part);
    *part = NULL;
}

int main(int argc, char **argv)
{
    ht_part mine = {
        .name = "the supplier", .start = start, .reload = reload, .stop = stop};
    const ht_part *const parts[] = {&ht_kv_part, &mine, NULL};
    ht_config_file *file = NULL;
    ht_err err;

    for (int i = 1; i < argc; i++) {
        size_t len = strlen(words);

        (void)snprintf(words + len, sizeof(words) - len, "%s ", argv[i]);
    }
    mine.drain = strstr(words, "unceasing") == NULL ? drain : NULL;
    err = ht_config_load(NULL, parts, &file);
    err = err == HT_OK ? ht_run(file) : err;
    ht_config_free(file);
    return err != HT_OK;
}
