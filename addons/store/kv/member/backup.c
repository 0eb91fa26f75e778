/* SPDX-License-Identifier: Apache-2.0 */
/* backup.c - serves the requests with which `hardtack backup` reads the state
 * of a member of the key-value store. */
#include "addons/store/kv/member/backup.h"

#include <hardtack/args.h>
#include <stdlib.h>

#include "addons/store/kv/member/member.h"
#include "addons/store/raft/tools.h"

#define PIECE_BYTES ((size_t)256 << 10)
/* Once its reader has been silent for YIELD_MS, a backup can be displaced by a
 * new one.  After IDLE_MS of silence, it is aborted. */
#define YIELD_MS 3000u
#define IDLE_MS  60000u

BackupRequest *
hts_kv_backup_admit(ht_actor *self, const ht_msg *msg, ht_call call)
{
    ht_reader reader = ht_reader_args(msg);
    BackupRequest *request = (void *)ht_read_message(
        &reader, &hardtack__kvlog__backup_request__descriptor);

    if (request == NULL) {
        (void)ht_reply_error(self, call, HT_EARGS,
                             "the request cannot be read");
    } else if (request->ticket == 0 &&
               !ht_may_administer(self, call, HTI_KV_BACKUP)) {
        (void)ht_reply_error(self, call, HT_EDENIED,
                             "only an administrator may do this");
        protobuf_c_message_free_unpacked(&request->base, NULL);
        return NULL;
    }
    return request;
}

void hts_kv_backup_end(struct hts_kv_member *member)
{
    if (member->backup.cursor != NULL) {
        hts_kv_snapshot_close(member->kv, member->backup.cursor);
        (void)ht_timer_cancel(member->self, member->backup.timer);
        member->backup = (struct hts_kv_backup){};
    }
}

/* Starts a new backup, and fills in the fields that only the first chunk
 * carries.  Returns NULL on success, or the reason for refusing the request. */
static const char *start_backup(struct hts_kv_member *member,
                                const BackupRequest *request,
                                BackupPiece *piece)
{
    struct hts_kv_backup *backup = &member->backup;
    struct hts_kv *kv = member->kv;
    struct hts_meta drawn;

    if (!hts_kv_member_has_store(member) || request->store == NULL ||
        request->store->id != kv->store || request->store->since != kv->since) {
        return "the member has no copy of this store";
    }
    if (kv->revision < request->revision) {
        return "the member lacks the latest writes";
    }
    if (backup->cursor != NULL &&
        ht_now_ms(member->node) - backup->asked_ms < YIELD_MS) {
        return "another backup is under way";
    }
    hts_kv_backup_end(member);
    /* Draw a random ticket for the backup.  It authorizes later requests, so it
     * must be unpredictable.  hts_raft_new_identity() gives us a nonzero id
     * from ht_random(), which uses libsodium's secure generator on a real node
     * and the seed in a simulation. */
    if (hts_raft_new_identity(member->node, false, &drawn) != HT_OK ||
        hts_kv_snapshot_open(kv, &backup->cursor) != HT_OK) {
        return "out of memory";
    }
    backup->ticket = drawn.id;
    piece->group = kv->group;
    piece->revision = kv->revision;
    piece->keys = kv->map.count;
    return NULL;
}

/* Checks that a request continues the backup in progress.  Returns NULL if so,
 * or the reason for refusing it. */
static const char *check_continuation(const struct hts_kv_backup *backup,
                                      const BackupRequest *request)
{
    return request->ticket == backup->ticket &&
                   request->offset == backup->offset
               ? NULL
               : "the member has restarted, or has waited too long for this "
                 "request";
}

/* Replies with the next chunk of the snapshot, and ends the backup once there
 * is no more data.  Returns NULL on success, or the reason for the failure. */
static const char *
send_piece(struct hts_kv_member *member, ht_call call, BackupPiece *piece)
{
    struct hts_kv_backup *backup = &member->backup;
    ht_args reply = HT_REPLY_INIT;
    ht_err err = HT_ENOMEM;

    hts_kv_member_set_timer(member, &backup->timer, IDLE_MS);
    piece->data.data = malloc(PIECE_BYTES);
    if (piece->data.data != NULL && backup->timer.id != 0) {
        err = hts_kv_snapshot_read(member->kv, backup->cursor, piece->data.data,
                                   PIECE_BYTES, &piece->data.len);
    }
    if (err == HT_OK) {
        piece->ticket = backup->ticket;
        piece->member = (char *)(uintptr_t)ht_node_name(member->node);
        backup->offset += piece->data.len;
        backup->asked_ms = ht_now_ms(member->node);
        ht_args_message(&reply, &piece->base);
        (void)ht_args_reply(member->self, call, &reply);
    }
    free(piece->data.data);
    if (piece->data.len == 0) {
        hts_kv_backup_end(member);
    }
    return err == HT_OK       ? NULL
           : err == HT_ENOMEM ? "out of memory"
                              : "the member has loaded its state anew";
}

ht_err hts_kv_backup_serve(struct hts_kv_member *member,
                           const ht_msg *msg,
                           ht_call call)
{
    BackupRequest *request = hts_kv_backup_admit(member->self, msg, call);
    BackupPiece piece = HARDTACK__KVLOG__BACKUP_PIECE__INIT;
    const char *refusal;

    if (request == NULL) {
        return HT_OK;
    }
    refusal = request->ticket == 0
                  ? start_backup(member, request, &piece)
                  : check_continuation(&member->backup, request);
    if (refusal == NULL) {
        refusal = send_piece(member, call, &piece);
    }
    if (refusal != NULL) {
        (void)ht_reply_error(member->self, call, HT_EOVERLOAD, refusal);
    }
    protobuf_c_message_free_unpacked(&request->base, NULL);
    return HT_OK;
}
