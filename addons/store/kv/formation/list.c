/* SPDX-License-Identifier: Apache-2.0 */
/* list.c - validates and sorts the node names in a store's `members`
 * setting. */
#include "addons/store/kv/formation/list.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text/node_name.h"

bool hts_kv_list_has(char *const *names, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(names[i], name) == 0) {
            return true;
        }
    }
    return false;
}

static int compare(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* Adds a name to the list.  Returns NULL on success, or else a description of
 * what is wrong with the name. */
static const char *add(struct hts_kv_list *list, const char *name)
{
    if (!hti_is_node_name(name)) {
        return "is not a node's name, which has the form NAME@HOST";
    }
    if (hts_kv_list_has(list->names, list->count, name)) {
        return "is listed twice";
    }
    if (list->count == HT_RAFT_MEMBERS_MAX) {
        return "is one more than a store can have";
    }
    list->names[list->count] = list->text[list->count];
    (void)snprintf(list->names[list->count++], HT_RAFT_NAME_MAX, "%s", name);
    return NULL;
}

ht_err hts_kv_list_init(struct hts_kv_list *list,
                        const ht_kv_config *config,
                        char *why,
                        size_t why_len)
{
    list->count = 0;
    if (config->bootstrap) {
        (void)snprintf(why, why_len,
                       "members and bootstrap are both set; remove bootstrap");
        return HT_ECONFIG;
    }
    for (size_t i = 0; i < config->members_count; i++) {
        const char *name = config->members != NULL && config->members[i] != NULL
                               ? config->members[i]
                               : "";
        const char *wrong = add(list, name);

        if (wrong != NULL) {
            (void)snprintf(why, why_len, "members: \"%s\" %s", name, wrong);
            return HT_ECONFIG;
        }
    }
    qsort(list->names, list->count, sizeof(list->names[0]), compare);
    return HT_OK;
}
