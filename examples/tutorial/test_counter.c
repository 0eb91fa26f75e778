/* SPDX-License-Identifier: Apache-2.0 */
/* test_counter.c - the durable counters on a simulated cluster with faults. */
#include <hardtack/test.h>

#include <stdio.h>

#include "durable.h"

#define CALLS 10

static void keep(const Tutorial__Count *count, void *ret_value)
{
    if (count != NULL)
        *(int64_t *)ret_value = count->value;
}

/* No confirmed Add is lost, and no Add counts twice. */
static void test(ht_sim *sim, void *arg)
{
    Tutorial__Change change = TUTORIAL__CHANGE__INIT;
    Hardtack__Empty empty = HARDTACK__EMPTY__INIT;
    ht_dest apples = {.name = "counter/apples"};
    int64_t confirmed = 0, value = 0;
    ht_stub *stub;

    (void)arg;
    HT_SIM_OK(sim, ht_stub_new_dest(ht_sim_node(sim, 3), &apples,
                                    &tutorial__counter__descriptor, &stub));
    change.amount = 1;
    for (int i = 0; i < CALLS; i++) {
        /* Outside of an actor, a stub waits for the reply. */
        tutorial__counter__add(ht_stub_service(stub), &change, keep, &value);
        if (ht_stub_error(NULL) == HT_OK)
            confirmed++;
        ht_sim_fault(sim, HT_FAULT_ANY);
    }
    ht_sim_heal(sim);

    ht_stub_set_timeout(stub, 60000);
    tutorial__counter__get(ht_stub_service(stub), &empty, keep, &value);
    HT_SIM_OK(sim, ht_stub_error(NULL));
    HT_SIM_CHECK(sim, confirmed > 0);
    HT_SIM_CHECK(sim, value >= confirmed && value <= CALLS);
    ht_stub_free(stub);
}

int main(void)
{
    ht_sim_config config = {
        .nodes = 4,
        .members = 3, /* Nodes 0 to 2 keep the store. */
        .spared = 1,  /* The test calls from node 3, so that node must live. */
        .parts = durable_parts,
        .settings = "[entities]\n",
    };

    ht_sim_test(&config, 3, test); /* three runs, each with another seed */
    puts("passed");
    return 0;
}
