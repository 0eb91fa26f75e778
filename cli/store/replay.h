/* SPDX-License-Identifier: Apache-2.0 */
/* replay.h - computes the store's state from the directory of a stopped member,
 * for `hardtack backup --directory`.
 *
 * A directory does not record how much of its log is committed, and a member
 * that restarts without a majority applies none of it.  So the whole log is
 * applied here.  An entry that was not committed is a write without an answer,
 * which may take effect or not. */
#ifndef CLI_STORE_REPLAY_H
#define CLI_STORE_REPLAY_H

#include "addons/store/kv/state/state.h"
#include "addons/store/raft/disk/store.h"

struct replayed {
    struct hts_kv *kv;    /* the caller frees it, also after a failure */
    uint64_t term, index; /* of the last entry that was applied */
    /* This says why the rest of the log cannot be used.  It is empty if the log
     * is whole. */
    char damage[HTI_DAMAGE_BYTES];
};

/* Leaves the member's data unchanged.  Prints errors, and returns an exit code.
 */
int replay_directory(const char *directory, struct replayed *ret);

#endif /* CLI_STORE_REPLAY_H */
