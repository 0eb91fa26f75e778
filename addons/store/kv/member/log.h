/* SPDX-License-Identifier: Apache-2.0 */
/* log.h - what a member of the key-value store needs of its log.  The log is
 * either a Raft group (raft_log.c), or a table in a database (kv/table/).  In
 * the other direction, both drive the member through hts_kv_machine.
 *
 * Thread: the member's actor, unless a comment says otherwise. */
#ifndef HTI_KV_MEMBER_LOG_H
#define HTI_KV_MEMBER_LOG_H

#include <hardtack/raft.h>

/* Each function works like the function of hardtack/raft.h that has its name.
 */
struct hts_kv_log_ops {
    ht_err (*propose)(void *log,
                      ht_bytes command,
                      ht_raft_done_fn done,
                      void *arg);
    ht_err (*read)(void *log, ht_raft_ready_fn ready, void *arg);
    bool (*leads)(void *log);
    uint64_t (*group_id)(void *log);
    const char *(*leader)(void *log);
    void (*status_get)(void *log, ht_raft_status *ret_status);
};

/* The argument of these functions is an ht_raft. */
extern const struct hts_kv_log_ops hts_kv_raft_log;

#endif /* HTI_KV_MEMBER_LOG_H */
