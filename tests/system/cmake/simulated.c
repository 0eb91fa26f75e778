/* SPDX-License-Identifier: Apache-2.0 */
/* Publishes a message from one simulated node to another, with nothing but the
 * test library. */
#include <hardtack/gateway.h>
#include <hardtack/test.h>

#include "notes.pb-c.h"

static void test(ht_sim *sim, void *)
{
    Notes__Note note = NOTES__NOTE__INIT;
    ht_probe *subscriber = ht_probe_new(sim, 1, "subscriber");

    HT_SIM_OK(sim, ht_group_join(ht_sim_node(sim, 1), HT_GATEWAY_SCOPE, "notes",
                                 ht_probe_ref(subscriber)));
    ht_sim_run(sim, 1000);
    HT_SIM_OK(sim,
              ht_gateway_publish(ht_sim_node(sim, 0), "notes", "Put", &note));
    ht_probe_expect(subscriber, "HtDeliver", 1000);
}

int main(void)
{
    ht_sim_test(&(ht_sim_config){.nodes = 2}, 1, test);
    return 0;
}
