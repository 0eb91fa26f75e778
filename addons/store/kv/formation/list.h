/* SPDX-License-Identifier: Apache-2.0 */
/* list.h - the node names in a store's `members` setting, validated and sorted.
 * A list never changes once it is initialized, so any thread may use it. */
#ifndef HTI_KV_FORMATION_LIST_H
#define HTI_KV_FORMATION_LIST_H

#include <hardtack/kv.h>

struct hts_kv_list {
    size_t count;
    char *names[HT_RAFT_MEMBERS_MAX]; /* sorted pointers into `text` */
    char text[HT_RAFT_MEMBERS_MAX][HT_RAFT_NAME_MAX];
};

/* Initializes the list with a copy of config->members.  If the list is invalid
 * or conflicts with other settings, returns HT_ECONFIG and writes the reason to
 * `why`. */
HT_MUSTUSE ht_err hts_kv_list_init(struct hts_kv_list *list,
                                   const ht_kv_config *config,
                                   char *why,
                                   size_t why_len);
bool hts_kv_list_has(char *const *names, size_t count, const char *name);

#endif /* HTI_KV_FORMATION_LIST_H */
