/* SPDX-License-Identifier: Apache-2.0 */
/* guard.h - keeps a caller with HT_RESTRICT_RECORDS away from entities.  Such a
 * caller may not read their records, and may change neither those nor the shard
 * map.  A member checks that before it proposes a command, so the log and the
 * state machine know nothing of callers.
 *
 * The requests must have passed request/check.h.  If a function
 * returns false, the store's answer is a refusal.
 *
 * Thread: the member's actor. */
#ifndef HTI_KV_MEMBER_GUARD_H
#define HTI_KV_MEMBER_GUARD_H

#include "addons/store/kv/state/state.h"

/* A wider prefix passes, and whoever answers must leave the records out. */
bool hts_kv_guard_ask(struct hts_kv *kv, const Ask *ask);
/* Sets *ret_by_state if the command deletes keys that it does not name, and
 * passes only because none of those belongs to entities.  A member that lags
 * could be wrong about that. */
bool hts_kv_guard_command(struct hts_kv *kv,
                          const Command *command,
                          bool *ret_by_state);

#endif /* HTI_KV_MEMBER_GUARD_H */
