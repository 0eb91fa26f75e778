/* SPDX-License-Identifier: Apache-2.0 */
/* join.c - connects to a node that has 50,000 users in rooms, with the default
 * timeout.  It prints how many nodes have joined. */
#include "placement.h"

int main(int argc, char **argv)
{
    static const ht_behavior user = {};
    ht_node *server = start("server", argv[1], argv[argc - 1]);
    bool has_joined = false;
    char name[32];

    for (int i = 0; i < 50000; i++) {
        ht_ref ref;

        snprintf(name, sizeof name, "user-%08d", i);
        ref = spawn(server, (ht_actor_spec){.behavior = &user, .name = name});
        snprintf(name, sizeof name, "room-%d", i / 20);
        MUST(!ht_group_join(server, NULL, name, ref));
    }
    place(server, argv[1], 16);
    /* A busy machine may spoil a try. */
    for (int i = 0; i < 3 && !has_joined; i++) {
        ht_node *client;

        snprintf(name, sizeof name, "client%d", i);
        client = start(name, "plain", argv[argc - 1]);
        has_joined = !dial(client, server);
        ht_node_free(client);
    }
    end_with(has_joined, "joined");
}
