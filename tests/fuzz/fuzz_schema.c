/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_schema.c - unpacks and compares arbitrary schemas and states.  A schema
 * comes from a subprocess or from the store, so any bytes must be safe.
 *
 * Input: a packed schema.  The same bytes also serve as a state and a row. */
#include <stdlib.h>
#include <string.h>

#include "addons/entity/schema/compare.h"
#include "tests/fuzz/fuzz.h"

static void check_finding(void *arg, enum hte_verdict, const char *text)
{
    const struct hte_change *change = arg;

    if (strlen(text) >= HTE_FINDING_MAX || change->was == change->next) {
        abort();
    }
}

static void compare(struct hte_change change, ht_bytes state)
{
    const Hardtack__Admin__MessageType *tables =
        hte_schema_message(change.was, HTE_TABLES);

    for (size_t i = 0; tables != NULL && i < tables->n_fields; i++) {
        hte_change_check_row(&change,
                             (ht_entity_row){tables->fields[i]->name, state},
                             check_finding, &change);
    }
    hte_change_list(&change, check_finding, &change);
    hte_change_check_state(&change, state, check_finding, &change);
    hte_change_check_post(&change, "List", state, check_finding, &change);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const ht_behavior none;
    static struct hte_schema *known;
    const ht_bytes input = {data, size};
    struct hte_schema *schema = hte_schema_unpack(input);
    struct hti_bytes cut = {}, rest = {};

    if (known == NULL) {
        known = hte_schema_new(&(ht_entity_type){
            .actor.behavior = &none,
            .state = &hardtack__admin__description__descriptor});
    }
    compare((struct hte_change){known, known, known}, input);
    if (schema != NULL) {
        compare((struct hte_change){known, known, schema}, known->types);
        compare((struct hte_change){schema, known, known}, input);
        compare((struct hte_change){schema, schema, known}, known->types);
    }
    hte_stamp_split(input, &hardtack__admin__field__descriptor, &cut, &rest);
    if (cut.len + rest.len > size ||
        hte_stamp_of((ht_bytes){rest.data, rest.len}) != 0) {
        abort();
    }
    hti_bytes_fini(&cut);
    hti_bytes_fini(&rest);
    hte_schema_free(schema);
    return 0;
}
