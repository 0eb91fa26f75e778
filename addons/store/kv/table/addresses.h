/* SPDX-License-Identifier: Apache-2.0 */
/* addresses.h - lets nodes find each other through a store whose log is a
 * table.  A node that dials the address `store:` keeps a key with its own
 * address alive, and dials the addresses of all such keys.
 *
 * Thread: the member's actor. */
#ifndef HTI_KV_TABLE_ADDRESSES_H
#define HTI_KV_TABLE_ADDRESSES_H

#include "addons/store/kv/member/member.h"

/* It begins zeroed. */
struct hts_table_addresses {
    bool writing;      /* the node's own key is on its way */
    uint64_t revision; /* of the state from which the node has its list */
};

/* Call it after each reply of the database while the member serves. */
void hts_table_addresses_update(struct hts_table_addresses *addresses,
                                struct hts_kv_member *member);

#endif /* HTI_KV_TABLE_ADDRESSES_H */
