/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/start_check.h"

#include <hardtack/entity.h>
#include <hardtack/gateway.h>
#include <hardtack/postgres.h>
#include <hardtack/subprocess.h>

#include "addons/gateway/part.h"
#include "addons/postgres/part.h"
#include "addons/store/kv/part.h"
#include "cli/shell/cli.h"
#include "cli/shell/out.h"
#include "node/config/file.h"
#include "node/start.h"
#include "node/subprocess/part.h"

static ht_err start_entities(ht_node *node, const ht_config_file *file)
{
    return ht_entity_start(node, ht_config_get(file, &ht_entity_part));
}

/* They run in the order of a start, on a node without listeners and peers. */
static const struct {
    const ht_part *part;
    ht_err (*check)(ht_node *node, const ht_config_file *file);
} checks[] = {
    {&ht_kv_part, hts_kv_part_check},
    {&ht_entity_part, start_entities},
    {&ht_postgres_part, htp_part_check},
    {&ht_subprocess_part, hti_subprocess_part_check},
    {&ht_gateway_part, gw_part_check},
};

static int fail(const char *name, const char *why, ht_err err)
{
    return cli_fail("%s would not start: %s", name,
                    why[0] != '\0' ? why : ht_strerror(err));
}

static int check_parts(const ht_config_file *file)
{
    const ht_config config = {
        .hidden = true, .threads = 1, .log = client_log_nothing};
    ht_node *node = NULL;
    ht_err err = ht_node_start(&config, &node);
    int code = err == HT_OK ? EXIT_OK : fail("the node", ht_start_error(), err);

    for (size_t i = 0; code == EXIT_OK && i < sizeof(checks) / sizeof(*checks);
         i++) {
        const ht_part *part = checks[i].part;

        err = checks[i].check(node, file);
        if (err != HT_OK) {
            code =
                fail(part->name,
                     part->start_error != NULL ? part->start_error() : "", err);
        }
    }
    ht_node_free(node);
    return code;
}

int start_check(ht_config_file *file)
{
    const ht_config *config;
    const char *warning;
    ht_err err = ht_config_node(file, &config);
    int code;

    for (size_t i = 0; (warning = hti_config_warning(file, i)) != NULL; i++) {
        cli_error("%s", warning);
    }
    err = err == HT_OK ? hti_node_check(config) : err;
    code = err == HT_OK ? check_parts(file)
                        : fail("the node", ht_start_error(), err);
    if (code == EXIT_OK) {
        say("the configuration is valid\n");
    }
    return code;
}
