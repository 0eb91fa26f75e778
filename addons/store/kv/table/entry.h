/* SPDX-License-Identifier: Apache-2.0 */
/* entry.h - what an entry of a log in a table does to the store's state, before
 * its commands are applied.  All members must do this in the same way.
 *
 * Thread: one at a time for each state. */
#ifndef HTI_KV_TABLE_ENTRY_H
#define HTI_KV_TABLE_ENTRY_H

#include "addons/store/kv/state/state.h"

struct hts_table_entry {
    uint64_t n;
    uint64_t id;      /* random, so that two histories can be told apart */
    uint64_t time_ms; /* the store's */
    /* If this is not 0, it is the server's wall time, and the revisions jump to
     * a value that is computed from it. */
    uint64_t jump_ms;
    ht_bytes packed; /* an Entry of command.proto */
};

/* Makes the revisions jump, and advances the time.  `lost` is the field of the
 * packed Entry.  Fails with HT_ENOMEM. */
HT_MUSTUSE ht_err hts_table_entry_begin(struct hts_kv *kv,
                                        const struct hts_table_entry *entry,
                                        uint64_t lost);
/* Gives an empty state its identity, or makes any other state a restored copy
 * whose revisions continue from `revision`.  Fails with HT_ENOMEM. */
HT_MUSTUSE ht_err hts_table_found(struct hts_kv *kv,
                                  uint64_t group,
                                  uint64_t revision);

#endif /* HTI_KV_TABLE_ENTRY_H */
