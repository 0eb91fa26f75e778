/* SPDX-License-Identifier: Apache-2.0 */
/* decoded.h - keeps the commands that the leader has decoded for its checks,
 * until Raft has committed them.  The leader can then apply a command without
 * decoding it a second time.
 *
 * This is only a cache.  A decoded command is used only for a log entry with
 * exactly its bytes, so the leader does the same as the members that decode
 * that entry.
 *
 * Thread: the member's actor. */
#ifndef HTI_KV_MEMBER_DECODED_H
#define HTI_KV_MEMBER_DECODED_H

#include <sys/queue.h>

#include "addons/store/kv/state/state.h"
#include "proto/arena.h"

/* A decoded command can be many times as large as its bytes, so only a limited
 * number of small ones are kept. */
#define HTI_KV_DECODED_MAX       256
#define HTI_KV_DECODED_BYTES_MAX 2048

struct hts_kv_decoded;

struct hts_kv_decoded_list {
    TAILQ_HEAD(, hts_kv_decoded) commands; /* in the order of the log */
    size_t count;
};

void hts_kv_decoded_init(struct hts_kv_decoded_list *list);
/* Adds a command, which must equal what bytes decode to.  It takes ownership of
 * *arena, which holds the command, and sets it to NULL.  If it does not keep
 * the command, it frees the arena and returns NULL. */
struct hts_kv_decoded *hts_kv_decoded_add(struct hts_kv_decoded_list *list,
                                          struct hti_arena **arena,
                                          const Command *command,
                                          ht_bytes bytes);
/* Frees a command when its proposal has ended.  It does nothing for NULL. */
void hts_kv_decoded_remove(struct hts_kv_decoded_list *list,
                           struct hts_kv_decoded *decoded);
/* Returns the oldest command if it has these bytes, and otherwise NULL. */
const Command *hts_kv_decoded_find(const struct hts_kv_decoded_list *list,
                                   ht_bytes bytes);

#endif /* HTI_KV_MEMBER_DECODED_H */
