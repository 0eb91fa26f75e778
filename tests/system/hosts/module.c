/* SPDX-License-Identifier: Apache-2.0 */
/* module.c - a module with a node, which loader.c loads and unloads. */
#include <hardtack.h>
#ifdef WITH_GATEWAY
#include <hardtack/gateway.h>
#endif

int run(void);

/* Looking for an unknown name calls ht_find() in the library. */
int run(void)
{
    ht_config config = {.name = "module",
                        .port = HT_PORT_ANY,
                        .cookie_file = "cookie",
                        .fast_kdf = true};
    ht_node *node;
    ht_err err = ht_node_start(&config, &node);

    if (err != HT_OK) {
        return 1;
    }
    err = ht_cast_to(node, &(ht_dest){.name = "nobody"}, "Note", NULL, 0);
#ifdef WITH_GATEWAY
    const ht_gateway_config web = {.port = HT_PORT_ANY,
                                   .public_targets = &config.name,
                                   .public_targets_count = 1};
    ht_gateway *gateway;

    if (ht_gateway_start(node, &web, &gateway) != HT_OK) {
        return 1;
    }
    ht_gateway_free(gateway);
#endif
    ht_node_free(node);
    return err != HT_ENOPROC;
}
