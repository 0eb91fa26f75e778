/* SPDX-License-Identifier: Apache-2.0 */
/* backup.c - forwards the requests of `hardtack backup` from the front, a
 * node's local proxy for the key-value store, to a member (member/backup.h).
 * Any member will do, so we do not need a route to the leader.  The front keeps
 * no state between requests, and leaves all retrying to the command. */
#include <hardtack/args.h>
#include <hardtack/call.h>
#include <stdlib.h>

#include "addons/store/kv/front/front.h"
#include "addons/store/kv/member/member.h"
#include "base/text/text.h"

/* The timeout for the first request of a backup.  If a member hangs, the
 * command must still have time to try another one. */
#define BEGIN_MS 10000u

/* A backup request that we have forwarded to a member. */
struct passed {
    ht_call call;
    char member[HT_RAFT_NAME_MAX];
};

static void
refuse(ht_actor *self, const struct passed *passed, ht_err err, const char *why)
{
    char reason[2 * HT_RAFT_NAME_MAX + 64];

    if (err == HT_EDENIED) {
        (void)HTI_CONCAT(reason, sizeof(reason),
                         ht_node_name(ht_actor_node(self)),
                         " is no administrator of ", passed->member);
    } else {
        (void)HTI_CONCAT(reason, sizeof(reason), passed->member, ": ",
                         why[0] != '\0' ? why : ht_strerror(err));
        err = HT_EOVERLOAD;
    }
    (void)ht_reply_error(self, passed->call, err, reason);
}

static void on_reply(ht_actor *self, const ht_reply *reply, void *arg)
{
    const struct passed *passed = arg;

    if (reply->err == HT_OK) {
        (void)ht_reply_ok(self, passed->call, reply->data, reply->len);
    } else {
        refuse(self, passed, reply->err, reply->reason);
    }
}

/* Chooses the member to read the backup from, and writes its node name to
 * `ret`.  Returns false if no member is known. */
static bool choose_member(struct hts_kv_front *front,
                          const BackupRequest *request,
                          char ret[HT_RAFT_NAME_MAX])
{
    bool has_own = front->own != NULL && front->own->id != 0;

    (void)HTI_CONCAT(ret, HT_RAFT_NAME_MAX, request->member);
    if (ret[0] == '\0' && (!has_own || request->elsewhere)) {
        hts_kv_route_pick(front, ret);
    }
    if (ret[0] == '\0' && has_own) {
        (void)HTI_CONCAT(ret, HT_RAFT_NAME_MAX, ht_node_name(front->node));
    }
    return ret[0] != '\0';
}

static ht_err forward_to_member(struct hts_kv_front *front,
                                BackupRequest request,
                                const struct passed *passed)
{
    uint32_t left_ms = ht_call_left_ms(front->self, passed->call);
    struct passed *copy = malloc(sizeof(*copy));
    ht_args args = HT_ARGS_INIT;
    ht_err err = HT_ENOMEM;
    ht_call_id id;

    request.store = &front->which;
    ht_args_message(&args, &request.base);
    if (copy != NULL && args.err == HT_OK) {
        *copy = *passed;
        err = ht_call_name_async(
            front->self, passed->member, front->member_name, HTI_KV_BACKUP,
            args.data, args.len, request.ticket == 0 ? BEGIN_MS : left_ms,
            on_reply, copy, &id);
    }
    if (err == HT_OK) {
        (void)ht_call_set_drop(front->self, id, free);
    } else {
        free(copy);
    }
    ht_args_fini(&args);
    return err;
}

ht_err
hts_kv_front_backup(struct hts_kv_front *front, const ht_msg *msg, ht_call call)
{
    BackupRequest *request = hts_kv_backup_admit(front->self, msg, call);
    struct passed passed = {.call = call};
    ht_err err;

    if (request == NULL) {
        return HT_OK;
    }
    if (!choose_member(front, request, passed.member)) {
        (void)ht_reply_error(front->self, call, HT_EOVERLOAD,
                             "no member of the store is connected");
    } else if ((err = forward_to_member(front, *request, &passed)) != HT_OK) {
        refuse(front->self, &passed, err, "");
    }
    protobuf_c_message_free_unpacked(&request->base, NULL);
    return HT_OK;
}
