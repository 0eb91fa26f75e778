/* SPDX-License-Identifier: Apache-2.0 */
/* follow - prints all the keys in the replicated store that start with a
 * prefix, and then prints each change to them.  It keeps working when store
 * nodes die.
 *
 *   follow config/ cookie localhost:4697 localhost:4698 localhost:4699
 *
 * Link with: pkg-config --libs hardtack-raft */
#include <stdio.h>

#include <hardtack.h>
#include <hardtack/kv.h>

static void on_change(ht_actor *self, const ht_kv_event *event, void *arg)
{
    (void)self;
    (void)arg;
    if (event->kind == HT_KV_PUT)
        printf("%s = %s\n", event->key, (const char *)event->value.data);
    else if (event->kind == HT_KV_GONE)
        printf("%s is gone\n", event->key);
    else
        printf("---- these are all\n");
}

static ht_err start(ht_actor *self, void *prefix)
{
    return ht_kv_watch_start(
        self, &(ht_kv_watch_spec){.prefix = prefix, .on_event = on_change},
        NULL);
}

int main(int argc, char **argv)
{
    static const ht_behavior follower = {.init = start};
    ht_node *node = NULL;
    ht_err err;

    if (argc < 4) {
        fprintf(stderr, "usage: follow PREFIX COOKIE-FILE ADDRESS...\n");
        return 2;
    }
    setlinebuf(stdout);
    err = ht_node_start(&(ht_config){.cookie_file = argv[2], .hidden = true},
                        &node);
    for (int i = 3; !err && i < argc; i++)
        err = ht_connect(node, argv[i], NULL);
    if (!err)
        err = ht_spawn(node,
                       &(ht_actor_spec){.behavior = &follower, .arg = argv[1]},
                       NULL);
    if (!err)
        err = ht_node_run(node);
    if (err)
        fprintf(stderr, "follow: %s\n", ht_explain(node, err));
    ht_node_free(node);
    return err != HT_OK;
}
