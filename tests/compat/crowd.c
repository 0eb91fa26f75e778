/* SPDX-License-Identifier: Apache-2.0 */
/* crowd.c - feeds 3000 slow members with small mailboxes on another node.  It
 * prints how many calls an idle actor there answers meanwhile. */
#include <hardtack/wait.h>

#include "placement.h"

static ht_err take(ht_actor *self, const ht_msg *, ht_call call)
{
    return call.id != 0 ? ht_reply_ok(self, call, NULL, 0)
                        : ht_sleep(self, 500);
}

static ht_err feed(ht_actor *, void *node)
{
    static const char news[16];
    const ht_dest all = {
        .group = "all", .all = true, .timeout_ms = HT_INFINITE};

    for (;;) {
        MUST(!ht_cast_wait(node, &all, "News", news, sizeof news));
    }
}

int main(int argc, char **argv)
{
    static const ht_behavior member = {.handle = take}, feeder = {.init = feed};
    const ht_actor_spec spec = {
        .behavior = &member, .waits = true, .mailbox_messages_max = 32};
    const ht_dest echo = {.name = "echo", .timeout_ms = 15000};
    ht_node *server = start("server", argv[1], argv[argc - 1]);
    ht_node *client = start("client", "plain", argv[argc - 1]);
    int answered = 0;
    ht_reply reply;

    for (int i = 0; i < 3000; i++) {
        MUST(!ht_group_join(server, NULL, "all", spawn(server, spec)));
    }
    spawn(server, (ht_actor_spec){.behavior = &member, .name = "echo"});
    place(server, argv[1], 2);
    MUST(!dial(client, server));
    spawn(client,
          (ht_actor_spec){.behavior = &feeder, .arg = client, .waits = true});
    while (answered < 20 &&
           !ht_ask_wait(client, &echo, "Ping", NULL, 0, &reply)) {
        ht_reply_fini(&reply);
        answered++;
        usleep(200000);
    }
    end_with(answered, "answered");
}
