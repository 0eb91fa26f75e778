/* SPDX-License-Identifier: Apache-2.0 */
/* step2.c - a supervisor starts the counter, and restarts it when it ends. */
#include "counter.h"
#include "run.h"

static ht_err start(ht_node *node, const ht_config_file *file, void **ret_part)
{
    ht_child_spec child = {.actor = {.name = "counter", .behavior = &counter}};
    ht_supervisor_spec spec = {.children = &child, .children_count = 1};

    (void)file;
    (void)ret_part;
    return ht_supervisor_start(node, &spec, NULL);
}

int main(int argc, char **argv)
{
    static const ht_part part = {.name = "the counter", .start = start};

    return run(argc, argv, (const ht_part *const[]){&part, NULL});
}
