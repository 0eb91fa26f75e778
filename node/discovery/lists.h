/* SPDX-License-Identifier: Apache-2.0 */
/* lists.h - expands a host name, the name of SRV records, or a file of peers
 * into a list of the addresses of other nodes, which this node can then dial.
 *
 * Thread: any.  Reading a list blocks on name servers and disks, so event loops
 * use resolve.h instead, which does the reading in another thread. */
#ifndef HTI_NODE_DISCOVERY_LISTS_H
#define HTI_NODE_DISCOVERY_LISTS_H

#include "node/config/address.h"

struct hti_list {
    char *addresses; /* one after the other, each with its NUL */
    size_t count;
    size_t len, size; /* in bytes */
    char why[256];    /* the reason if the list could not be read */
};

/* Reads the list that from names.  Returns HT_ENOMEM, or HT_ERESOLVE with the
 * reason in ret_list->why.  Call hti_list_fini() after a failure too. */
HT_MUSTUSE ht_err hti_list_read(const struct hti_address *from,
                                struct hti_list *ret_list);
void hti_list_fini(struct hti_list *list);
/* Appends a copy of address.  Returns HT_ENOMEM if it cannot. */
HT_MUSTUSE ht_err hti_list_add(struct hti_list *list, const char *address);

/* Makes *to, which must be empty, a copy of from.  HT_ENOMEM. */
HT_MUSTUSE ht_err hti_list_copy(struct hti_list *to,
                                const struct hti_list *from);
/* Removes the dot that ends a complete name.  Returns whether there was one. */
bool hti_host_drop_root(char *host);

/* These two functions append the addresses that they find.  The first reads the
 * text of a file, in the form HTI_TEXT_LIST of base/text/user_text.h, and the
 * second reads a name server's answer. */
HT_MUSTUSE ht_err hti_list_parse(struct hti_list *list,
                                 const char *text,
                                 size_t len);
HT_MUSTUSE ht_err hti_list_parse_srv(struct hti_list *list,
                                     const uint8_t *answer,
                                     size_t len);

#endif /* HTI_NODE_DISCOVERY_LISTS_H */
