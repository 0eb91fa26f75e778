/* SPDX-License-Identifier: Apache-2.0 */
/* relay.c - relays a request on behalf of a node that cannot reach the store's
 * leader directly.  The member hands the request to the front (the store's
 * proxy) on its own node, which routes it just like a local request.
 *
 * The member makes a new call instead of forwarding the one that it received,
 * because the front accepts such requests only from its own member.  Otherwise,
 * anyone allowed to use the hardtack.kv.Store service could send commands that
 * the service does not offer. */
#include <hardtack/call.h>
#include <hardtack/layer.h>
#include <stdlib.h>
#include <string.h>

#include "addons/store/kv/member/member.h"
#include "addons/store/kv/request/client.h"

struct relayed {
    struct hts_kv_member *member;
    ht_call call;
};

static void on_reply(ht_actor *self, const ht_reply *reply, void *arg)
{
    const struct relayed *relayed = arg;
    struct hts_kv_member *member = relayed->member;

    if (reply->err == HT_OK) {
        (void)ht_reply_ok(self, relayed->call, reply->data, reply->len);
    } else if (reply->err == HT_EOVERLOAD) {
        (void)ht_reply_error(self, relayed->call, reply->err, reply->reason);
    } else {
        (void)hts_kv_refuse(&member->kv->answer, HTI_KV_UNKNOWN,
                            "no leader has answered in time");
        hts_kv_member_answer(member, relayed->call);
    }
}

static void on_cancel(ht_actor *self, ht_call, ht_err state, void *id)
{
    if (state == HT_ECANCELLED) {
        (void)ht_call_cancel(self, (ht_call_id){(uintptr_t)id});
    }
}

bool hts_kv_member_relay(struct hts_kv_member *member,
                         const ht_msg *msg,
                         unsigned restriction,
                         ht_call call)
{
    uint32_t left_ms = ht_call_left_ms(member->self, call);
    struct relayed *relayed = left_ms > 0 ? malloc(sizeof(*relayed)) : NULL;
    ht_bytes args = ht_msg_args(msg);
    char front[80];
    ht_call_id id;
    ht_err err;

    if (relayed == NULL) {
        return false;
    }
    *relayed = (struct relayed){.member = member, .call = call};
    hts_kv_front_name(member->store, front);
    ht_send_restricted(restriction);
    err = ht_call_async(member->self,
                        ht_whereis(ht_actor_node(member->self), front),
                        ht_msg_variant(msg), args.data, args.len, left_ms,
                        on_reply, relayed, &id);
    ht_send_restricted(0);
    if (err != HT_OK) {
        free(relayed);
        return false;
    }
    (void)ht_call_set_drop(member->self, id, free);
    /* Propagate cancellation.  The request may be a long poll, which occupies a
     * watcher slot until it is cancelled. */
    if (strcmp(ht_msg_variant(msg), HTI_KV_ASK) == 0) {
        (void)!ht_call_watch(member->self, call, on_cancel, NULL,
                             (void *)(uintptr_t)id.id);
    }
    return true;
}
