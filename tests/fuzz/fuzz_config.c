/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_config.c - any text is a configuration or an error that names the file;
 * and the same text is the same configuration.
 *
 * Input: the file.
 */
#include <hardtack/entity.h>
#include <hardtack/gateway.h>
#include <hardtack/kv.h>
#include <stdlib.h>
#include <string.h>

#include "node/config/file.h"
#include "tests/fuzz/fuzz.h"

static void no_difference(void *, const char *, const char *)
{
    abort();
}

static ht_err parse(const uint8_t *data, size_t size, ht_config_file **ret_file)
{
    static const ht_part *const parts[] = {&ht_kv_part, &ht_entity_part,
                                           &ht_gateway_part, NULL};
    const ht_config *node;
    ht_err err;

    require(hti_config_new("f", parts, ret_file) == HT_OK);
    err = hti_config_parse(*ret_file, (const char *)data, size);
    require(err == HT_OK || strncmp(ht_start_error(), "f:", 2) == 0);
    if (err == HT_OK) {
        err = ht_config_node(*ret_file, &node);
        require(err != HT_OK || node->name != NULL);
        require(err == HT_OK || ht_start_error()[0] != '\0');
    }
    return err;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ht_config_file *once, *again;
    ht_err err = parse(data, size, &once);

    require(parse(data, size, &again) == err);
    if (err == HT_OK) {
        hti_config_differences(once, again, no_difference, NULL);
    }
    ht_config_free(once);
    ht_config_free(again);
    return 0;
}
