/* SPDX-License-Identifier: Apache-2.0 */
/* identity.c - makes sure that a front, a node's local proxy for the key-value
 * store, always talks to the same store.  Several independent stores in a
 * cluster may have the same name.  On a member's node, the front uses the store
 * in the member's directory.  Elsewhere, it uses the first store that it
 * reaches.  In either case, it only ever switches to a later copy of the same
 * store that was restored from a backup. */
#include <hardtack/args.h>
#include <hardtack/layer.h>
#include <hardtack/node.h>
#include <inttypes.h>
#include <string.h>

#include "addons/store/kv/front/front.h"
#include "addons/store/kv/member/member.h"

#define TELL_MS 2000u

/* Returns the store that the front must use.  Until our member's state tells us
 * the store's id, we fall back on the id of its Raft group, since a store has
 * the id of the group that created it. */
StoreId hts_kv_front_wanted(const struct hts_kv_front *front)
{
    StoreId store = front->which;

    if (store.id == 0 && front->own != NULL) {
        store.id = front->own->id;
        store.since = store.id != 0 ? front->own->since : 0;
        store.id = store.id != 0 ? store.id : front->own->group;
    }
    return store;
}

void hts_kv_front_tell_known(const struct hts_kv_front *front, ht_call call)
{
    ht_args reply = HT_REPLY_INIT;

    ht_args_u64(&reply, hts_kv_front_wanted(front).id);
    (void)ht_args_reply(front->self, call, &reply);
}

static void ignore(ht_actor *, const ht_reply *, void *)
{
}

void hts_kv_tell_withdrawn(ht_actor *self,
                           const char *node,
                           const char *name,
                           uint64_t store)
{
    ht_args args = HT_ARGS_INIT;

    ht_args_u64(&args, store);
    (void)!ht_call_name_async(self, node, name, HTI_KV_WITHDRAWN, args.data,
                              args.len, TELL_MS, ignore, NULL, NULL);
    ht_args_fini(&args);
}

void hts_kv_front_pass_withdrawn(const struct hts_kv_front *front,
                                 const ht_msg *msg,
                                 ht_call call)
{
    const char *from = ht_ref_node_name(front->node, ht_msg_from(msg));
    ht_reader reader = ht_reader_args(msg);
    uint64_t store = ht_read_u64(&reader);
    ht_ref refs[HTI_KV_MEMBERS_MAX];
    size_t count =
        ht_peer_is_trusted(front->node, from, front->member_name)
            ? ht_group_members(front->node, HTI_KV_SCOPE, front->store, refs,
                               HTI_KV_MEMBERS_MAX)
            : 0;

    for (size_t i = 0; i < count && i < HTI_KV_MEMBERS_MAX; i++) {
        hts_kv_tell_withdrawn(front->self,
                              ht_ref_node_name(front->node, refs[i]),
                              front->member_name, store);
    }
    (void)ht_reply_ok(front->self, call, NULL, 0);
}

bool hts_kv_front_is_astray(const struct hts_kv_front *front)
{
    uint64_t own = front->own != NULL ? front->own->id : 0;

    return own != 0 && (front->own->disowned ||
                        (front->which.id != 0 && own != front->which.id));
}

/* Returns whether `met` is the store that we want, or a later copy of it.  It
 * can be exactly the same store if the member is replying to a request that we
 * sent before we knew which store was ours. */
static bool is_ours(const StoreId *ours, const StoreId *met)
{
    return ours->id == 0 || (ours->id == met->id && met->since >= ours->since);
}

/* Tells this node's entity manager and its actor for global names that the
 * store has been restored from a backup. */
static void tell_restored(const struct hts_kv_front *front, uint64_t since)
{
    static const char *const receivers[] = {HT_ENTITIES, HTI_KV_NAMES};

    for (size_t i = 0; i < sizeof(receivers) / sizeof(receivers[0]); i++) {
        ht_ref ref = ht_whereis(front->node, receivers[i]);
        ht_args args = HT_ARGS_INIT;

        if (!ht_ref_is_none(ref)) {
            ht_args_str(&args, front->store);
            ht_args_u64(&args, since);
            (void)!ht_args_cast(front->node, ref, HTI_KV_RESTORED, &args);
        }
    }
}

static void
adopt_store(struct hts_kv_front *front, const char *node, const StoreId *met)
{
    if (front->which.id != 0 && front->which.since != met->since) {
        ht_node_log(front->node, HT_LOG_WARN, "HT-KV-RESTORED",
                    "store=%s node=%s revision=%" PRIu64, front->store, node,
                    met->since);
        tell_restored(front, met->since);
    }
    front->which.id = met->id;
    front->which.since = met->since;
    front->in_use = true;
    if (front->own != NULL) {
        front->own->known = met->id;
    }
    hts_kv_ready_consider(front, false);
}

/* Returns whether we cannot yet be sure of our own store's id.  A restored
 * store's id differs from that of its Raft group, so a member that has not yet
 * read its snapshot could mistake its own store for a different one. */
static bool is_unsure(const struct hts_kv_front *front)
{
    return front->which.id == 0 && front->own != NULL && front->own->id == 0;
}

/* Logs that `node` belongs to another store with the same name, unless that is
 * the store that we logged last. */
static void log_other_store(struct hts_kv_front *front,
                            const char *node,
                            const StoreId *met)
{
    if (met->id + met->since != front->avoided) {
        front->avoided = met->id + met->since;
        ht_node_log(front->node, HT_LOG_ERROR, "HT-KV-OTHER-STORE",
                    "store=%s node=%s id=%016" PRIx64 " ours=%016" PRIx64
                    " text=\"two stores have this name; this node goes on with "
                    "the one that %s\"",
                    front->store, node, met->id, hts_kv_front_wanted(front).id,
                    front->which.id != 0 ? "it met first"
                                         : "it is a member of");
    }
}

/* Returns whether we may learn of a store from `node`.  If the `members`
 * setting names our own node, we do not take the word of an untrusted peer.
 * The reason is that once such a node knows of a store, none of the members
 * will create one. */
static bool may_introduce(const struct hts_kv_front *front, const char *node)
{
    return front->own == NULL || !front->own->listed ||
           strcmp(node, ht_node_name(front->node)) == 0 ||
           ht_peer_is_trusted(front->node, node, front->member_name);
}

bool hts_kv_front_meet(struct hts_kv_front *front,
                       const char *node,
                       const StoreId *met)
{
    const StoreId store = hts_kv_front_wanted(front);
    bool ours =
        is_ours(&store, met) && (store.id != 0 || may_introduce(front, node));

    if (ours) {
        adopt_store(front, node, met);
    } else if (!is_unsure(front)) {
        log_other_store(front, node, met);
    }
    return ours;
}
