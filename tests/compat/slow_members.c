/* SPDX-License-Identifier: Apache-2.0 */
/* slow_members.c - feeds large chunks to ten slow members on another node, and
 * waits for room.  It prints how many were sent before the first timeout. */
#include <hardtack/wait.h>

#include "placement.h"

static ht_err take(ht_actor *self, const ht_msg *, ht_call)
{
    return ht_sleep(self, 100);
}

int main(int argc, char **argv)
{
    static const ht_behavior member = {.handle = take};
    static const char chunk[65536];
    const ht_actor_spec spec = {.behavior = &member, .waits = true};
    const ht_dest all = {.group = "all", .all = true};
    ht_node *server = start("server", argv[1], argv[argc - 1]);
    ht_node *client = start("client", "plain", argv[argc - 1]);
    int sent = 0;

    for (int i = 0; i < 10; i++) {
        MUST(!ht_group_join(server, NULL, "all", spawn(server, spec)));
    }
    place(server, argv[1], 2);
    MUST(!dial(client, server));
    while (sent < 170 &&
           !ht_cast_wait(client, &all, "Data", chunk, sizeof chunk)) {
        sent++;
    }
    end_with(sent, "sent");
}
