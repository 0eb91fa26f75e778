/* SPDX-License-Identifier: Apache-2.0 */
/* table.h - runs a member of the key-value store whose log lies in a table.
 * The member's actor has the name that a Raft member would have.
 *
 * Thread: any. */
#ifndef HTI_KV_TABLE_TABLE_H
#define HTI_KV_TABLE_TABLE_H

#include "addons/store/kv/table/addresses.h"
#include "addons/store/kv/table/rivals.h"

/* The largest value of the setting `bytes`.  A node renews no lease while it
 * writes a snapshot, and a larger one can take longer than a lease. */
#define HTI_KV_TABLE_BYTES_MAX ((uint64_t)32 << 20)

struct hts_table {
    struct hts_table_log log;
    struct hts_table_rivals rivals;
    ht_ref ref; /* of the actor */
    atomic_bool running;

    /* These belong to the actor. */
    struct hts_table_addresses addresses;
    ht_timer_id timer;
    uint64_t timer_ms;
    bool has_driver;  /* it has answered once */
    uint64_t losses;  /* that were logged */
    uint64_t said_ms; /* when the failure was logged */
    char said[256];
};

/* Fills in the defaults that differ from those for Raft.  If config has
 * settings that only Raft can use, it returns the reason, and otherwise NULL.
 */
const char *hts_table_configure(ht_kv_config *config);
/* Starts the actor, which waits for its driver (calls.h).  table must be
 * zeroed, and it and member must live until table->running is false.  Fails as
 * ht_spawn(). */
HT_MUSTUSE ht_err hts_table_start(struct hts_table *table,
                                  ht_node *node,
                                  struct hts_kv_member *member,
                                  const ht_kv_config *config);

#endif /* HTI_KV_TABLE_TABLE_H */
