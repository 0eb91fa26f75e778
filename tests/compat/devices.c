/* SPDX-License-Identifier: Apache-2.0 */
/* devices.c - has an actor for each device, and most devices are offline.  Each
 * call waits behind a cast.  It prints how many calls the healthy ones refuse.
 */
#include <hardtack/wait.h>

#include "placement.h"

enum { OFFLINE = 64, HEALTHY = 40 };

static ht_ref offline[OFFLINE], healthy[HEALTHY];

static ht_err wait_for_device(ht_actor *self, const ht_msg *, ht_call call)
{
    if (call.id == 0) {
        return ht_sleep(self, 600);
    }
    if (ht_state(self) == healthy || !ht_sleep(self, 500)) {
        ht_reply_ok(self, call, NULL, 0);
    }
    return HT_OK;
}

static void count(ht_actor *, const ht_reply *reply, void *sort)
{
    static int ended, refused;

    refused += sort == healthy && reply->err == HT_EOVERLOAD;
    if (sort == healthy && ++ended == HEALTHY) {
        end_with(refused, "refused");
    }
}

static ht_err read_all(ht_actor *self, void *node)
{
    for (int i = 0; i < 8 * HEALTHY; i++) {
        ht_ref ref = i % 8 == 0 ? healthy[i / 8] : offline[i % OFFLINE];

        MUST(!ht_sleep(self, 20) && !ht_cast(node, ref, "Sample", NULL, 0));
        MUST(!ht_call_async(self, ref, "Read", NULL, 0, 1000, count,
                            i % 8 == 0 ? healthy : offline, NULL));
    }
    return HT_OK;
}

int main(int argc, char **argv)
{
    static const ht_behavior device = {.handle = wait_for_device};
    static const ht_behavior reader = {.init = read_all};
    ht_node *node = start("plant", argv[1], argv[argc - 1]);
    ht_actor_spec spec = {.behavior = &device, .waits = true};

    for (int i = 0; i < OFFLINE; i++) {
        offline[i] = spawn(node, spec);
    }
    spec.arg = healthy;
    for (int i = 0; i < HEALTHY; i++) {
        healthy[i] = spawn(node, spec);
    }
    spawn(node,
          (ht_actor_spec){.behavior = &reader, .arg = node, .waits = true});
    place(node, argv[1], 2);
    pause();
}
