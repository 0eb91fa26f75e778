/* SPDX-License-Identifier: Apache-2.0 */
/* changes.h - reads the key-value store's history of recent changes for a
 * client that watches keys.  It returns the changes that match the client's key
 * or prefix, starting at a given revision.  It does not change the store's
 * state.
 *
 * Thread: the thread that owns the state. */
#ifndef HTI_KV_STATE_CHANGES_H
#define HTI_KV_STATE_CHANGES_H

#include "addons/store/kv/state/turn.h"

struct hts_kv_filter {
    bool by_prefix;
    bool as_text;
    bool keys_only;
    bool hides_records; /* of entities */
    uint16_t len;
    const char *key; /* or prefix; borrowed */
};

struct hts_kv_changes {
    Event **events; /* in the turn's memory */
    size_t count;
    uint64_t next; /* the revision to continue from */
    bool more;     /* there are more changes: a limit was reached */
};

/* Returns the changes of the revisions from on.  All changes of one revision
 * are returned together, so there may be a few more than limit (at least 1).
 * HT_ENOENT: these changes are compacted; HT_ENOMEM. */
HT_MUSTUSE ht_err hts_kv_changes(struct hts_kv_turn *turn,
                                 const struct hts_kv_filter *filter,
                                 uint64_t from,
                                 size_t limit,
                                 struct hts_kv_changes *ret);

#endif /* HTI_KV_STATE_CHANGES_H */
