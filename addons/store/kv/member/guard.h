/* SPDX-License-Identifier: Apache-2.0 */
/* guard.h - keeps callers that have the HT_RESTRICT_RECORDS restriction away
 * from the keys that belong to entities.  Such a caller may not read entity
 * records, and may modify neither the records nor the shard map.  A member
 * checks this before proposing a command, so the log and the state machine need
 * not know about callers.
 *
 * Requests must already have passed the checks in request/check.h.  When a
 * function returns false, it has written a refusal to kv->answer.
 *
 * Thread: the member's actor. */
#ifndef HTI_KV_MEMBER_GUARD_H
#define HTI_KV_MEMBER_GUARD_H

#include "addons/store/kv/state/state.h"

/* Returns whether a restricted caller may make this read or watch request.  A
 * prefix that covers other keys as well as records is allowed, and the code
 * that builds the reply must then filter out the records. */
bool hts_kv_guard_ask(struct hts_kv *kv, const Ask *ask);
/* Returns whether a restricted caller may run this command.  With
 * `keeps_names`, it may not change global names either.  Sets *ret_by_state if
 * the verdict depends on the current state: the command deletes keys that it
 * does not name, and is allowed only because none of them is guarded.  A
 * member that is lagging could be wrong about that. */
bool hts_kv_guard_command(struct hts_kv *kv,
                          const Command *command,
                          bool keeps_names,
                          bool *ret_by_state);

#endif /* HTI_KV_MEMBER_GUARD_H */
