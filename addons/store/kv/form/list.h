/* SPDX-License-Identifier: Apache-2.0 */
/* list.h - the setting `members` of a store, checked and sorted.  Any thread
 * may use a list, because it never changes. */
#ifndef HTI_KV_FORM_LIST_H
#define HTI_KV_FORM_LIST_H

#include <hardtack/kv.h>

struct hts_kv_list {
    size_t count;
    char *names[HT_RAFT_MEMBERS_MAX]; /* sorted; they point into text */
    char text[HT_RAFT_MEMBERS_MAX][HT_RAFT_NAME_MAX];
};

/* Copies config->members.  Returns HT_ECONFIG, and writes the cause to why, if
 * the list is wrong or does not fit the other settings. */
HT_MUSTUSE ht_err hts_kv_list_init(struct hts_kv_list *list,
                                   const ht_kv_config *config,
                                   char *why,
                                   size_t why_len);
bool hts_kv_list_has(char *const *names, size_t count, const char *name);

#endif /* HTI_KV_FORM_LIST_H */
