/* SPDX-License-Identifier: Apache-2.0 */
/* backup.h - a member of the key-value store hands out a snapshot of its state,
 * one piece for each request (the service Backups of ask.proto).
 *
 * The snapshot comes from memory, so it does not depend on the kind of the log,
 * and needs no room on a disk.  It keeps the old versions of the keys that
 * change meanwhile.  To limit that memory, a member gives one backup at a time,
 * and ends a backup that nobody reads.
 *
 * Thread: the member's actor, unless a comment says otherwise. */
#ifndef HTI_KV_MEMBER_BACKUP_H
#define HTI_KV_MEMBER_BACKUP_H

#include <hardtack/actor.h>

#include "addons/store/kv/ask.pb-c.h"

/* The error HT_EOVERLOAD of this call means that a later attempt may work. */
#define HTI_KV_BACKUP "HtKvBackup"

typedef Hardtack__Kvlog__BackupRequest BackupRequest;
typedef Hardtack__Kvlog__BackupPiece BackupPiece;

struct hts_kv_member;

struct hts_kv_backup {
    struct hts_kv_cursor *cursor; /* NULL: no backup is under way */
    uint64_t ticket, offset;
    uint64_t asked_ms; /* the time of the latest request */
    ht_timer_id timer; /* hts_kv_backup_end() handles it */
};

/* Decodes a request and checks the caller's right, for a member or a front. The
 * caller frees the result.  If it is NULL, the call has been refused. */
BackupRequest *
hts_kv_backup_admit(ht_actor *self, const ht_msg *msg, ht_call call);
ht_err hts_kv_backup_serve(struct hts_kv_member *member,
                           const ht_msg *msg,
                           ht_call call);
/* Does nothing if no backup is under way. */
void hts_kv_backup_end(struct hts_kv_member *member);

#endif /* HTI_KV_MEMBER_BACKUP_H */
