/* SPDX-License-Identifier: Apache-2.0 */
/* run.h - runs a node from a configuration file, until SIGTERM or SIGINT. */
#pragma once

#include <hardtack.h>

#include <stdio.h>

static int run(int argc, char **argv, const ht_part *const *parts)
{
    ht_config_file *file = NULL;
    ht_err err;

    if (argc != 2) {
        fprintf(stderr, "usage: %s CONFIGURATION-FILE\n", argv[0]);
        return 2;
    }
    err = ht_config_load(argv[1], parts, &file);
    if (!err)
        err = ht_run(file);
    if (err)
        fprintf(stderr, "%s: %s\n", argv[0], ht_explain(NULL, err));
    ht_config_free(file);
    return err != HT_OK;
}
