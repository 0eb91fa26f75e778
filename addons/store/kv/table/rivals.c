/* SPDX-License-Identifier: Apache-2.0 */
/* rivals.c - compares this member's store with those of the connected members.
 * rivals.h has the rules. */
#include "addons/store/kv/table/rivals.h"

#include <hardtack/layer.h>
#include <hardtack/node.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "addons/store/kv/request/client.h"
#include "proto/pb.h"

#define ROUND_MS 5000u
#define SOON_MS  300u /* while there is a rival */
#define REPLY_MS 1000u
/* A member that has not heard from its database for so long may have entries
 * that the database has lost. */
#define FRESH_MS 1000u

struct question {
    struct hts_table_rivals *rivals;
    struct hts_table_claim claim;
};

static struct hts_table_claim own_claim(const struct hts_table_log *log)
{
    return (struct hts_table_claim){.id = log->member->own.id,
                                    .created_ms = log->created_ms,
                                    .since = log->member->kv->since,
                                    .applied = log->numbers.applied};
}

void hts_table_rivals_answer(const struct hts_table_rivals *rivals,
                             ht_call call)
{
    const struct hts_table_log *log = rivals->log;
    const struct hts_table_claim claim = own_claim(log);
    bool up = log->serves;
    ht_args reply = HT_ARGS_INIT;

    if (up && log->now_ms - log->heard_ms >= FRESH_MS) {
        (void)ht_reply_error(log->member->self, call, HT_EOVERLOAD, NULL);
        return;
    }
    ht_args_u64(&reply, claim.id);
    ht_args_u64(&reply, claim.created_ms);
    ht_args_u64(&reply, up ? claim.since : 0);
    ht_args_u64(&reply, up ? claim.applied : 0);
    (void)ht_reply_ok(log->member->self, call, reply.data, reply.len);
    ht_args_fini(&reply);
}

/* ---- the end of a round -------------------------------------------------- */

static bool precedes(const struct hts_table_claim *a,
                     const struct hts_table_claim *b)
{
    if (a->id == 0 || b->id == 0) {
        return a->id != 0;
    }
    if (a->id != b->id) {
        return a->created_ms != b->created_ms ? a->created_ms < b->created_ms
                                              : a->id < b->id;
    }
    return a->since != b->since ? a->since > b->since : a->applied > b->applied;
}

static void set_fault(const struct hts_kv_member *member, const char *why)
{
    char part[sizeof(HTI_KV_ON_TABLE) + sizeof(member->store)];

    (void)snprintf(part, sizeof(part), HTI_KV_ON_TABLE "%s", member->store);
    ht_node_set_fault(member->node, part, why);
}

void hts_table_rivals_fini(const struct hts_table_rivals *rivals)
{
    set_fault(rivals->log->member, NULL);
}

static void withdraw(struct hts_kv_member *member,
                     const struct hts_table_claim *rival)
{
    const char *why =
        rival->id == member->kv->store
            ? "a connected node has a newer copy of this store in another place"
            : "a connected node has an older store of this name in another "
              "place";

    set_fault(member, why);
    hts_kv_end_watches(member, why);
    ht_node_log(member->node, HT_LOG_ERROR, "HT-KV-RIVAL",
                "store=%s node=%s id=%016" PRIx64 " ours=%016" PRIx64
                " text=\"%s, so this node serves nothing\"",
                member->store, rival->node, rival->id, member->kv->store, why);
}

static void judge(void *arg, ht_err err)
{
    struct hts_table_rivals *rivals = arg;
    struct hts_kv_member *member = rivals->log->member;
    const struct hts_table_claim own = own_claim(rivals->log);
    bool beaten = precedes(&rivals->best, &own);

    rivals->waiting = 0;
    if (err != HT_OK || beaten) {
        rivals->due_ms = ht_now_ms(member->node) + SOON_MS;
    }
    if (err != HT_OK) {
        return;
    }
    if (beaten && !member->withdrawn) {
        withdraw(member, &rivals->best);
    } else if (!beaten && member->withdrawn) {
        set_fault(member, NULL);
        ht_node_log(member->node, HT_LOG_INFO, "HT-KV-NO-RIVAL", "store=%s",
                    member->store);
    }
    member->withdrawn = beaten;
    rivals->unrivalled = !beaten;
    rivals->rival = beaten ? rivals->best : (struct hts_table_claim){0};
}

/* A member of our database may merely have polled after us.  A read that begins
 * now sees all that it has seen. */
static void count_reply(struct hts_table_rivals *rivals)
{
    const struct hts_table_claim own = own_claim(rivals->log);
    ht_err err;

    if (rivals->waiting > 1) {
        rivals->waiting--;
    } else if (!precedes(&rivals->best, &own)) {
        judge(rivals, HT_OK);
    } else if ((err = hts_table_log_ops.read(rivals->log, judge, rivals)) !=
               HT_OK) {
        judge(rivals, err);
    }
}

/* ---- questions ----------------------------------------------------------- */

static void ask(struct hts_table_rivals *rivals,
                const char *node,
                const char *method,
                ht_bytes args,
                ht_reply_fn on_reply)
{
    const struct hts_kv_member *member = rivals->log->member;
    struct question *question = calloc(1, sizeof(*question));
    char name[80];
    ht_call_id id;

    hts_table_member_name(member->store, name);
    if (question == NULL || !ht_peer_is_trusted(member->node, node, name) ||
        ht_call_name_async(member->self, node, name, method, args.data,
                           args.len, REPLY_MS, on_reply, question,
                           &id) != HT_OK) {
        free(question);
        return;
    }
    question->rivals = rivals;
    (void)snprintf(question->claim.node, sizeof(question->claim.node), "%s",
                   node);
    (void)ht_call_set_drop(member->self, id, free);
    rivals->waiting++;
}

/* A silent or slow member may have the rival's store, so that claim still
 * counts.  It also counts while the rival has lost its database, and therefore
 * claims no entries. */
static void take(const struct question *question, ht_err err)
{
    struct hts_table_rivals *rivals = question->rivals;
    const struct hts_table_claim *claim = &question->claim;
    bool rival_is_down = strcmp(claim->node, rivals->rival.node) == 0 &&
                         claim->id == rivals->rival.id &&
                         claim->created_ms != 0 && claim->applied == 0;

    if (err == HT_ETIMEDOUT || err == HT_EOVERLOAD || rival_is_down) {
        claim = &rivals->rival;
    }
    if (precedes(claim, &rivals->best)) {
        rivals->best = *claim;
    }
    count_reply(rivals);
}

static void on_raft_store(ht_actor *self, const ht_reply *reply, void *arg)
{
    struct question *question = arg;
    const uint8_t *bytes = reply->data;
    StoreId store;

    (void)self;
    if (reply->err == HT_OK && reply->len > 0 &&
        bytes[0] == HTI_KV_OTHER_STORE &&
        hts_kv_store_read((ht_bytes){bytes + 1, reply->len - 1}, &store)) {
        question->claim.id = store.id;
        question->claim.since = store.since;
    }
    take(question, reply->err);
}

static void on_claim(ht_actor *self, const ht_reply *reply, void *arg)
{
    /* An empty Store and the Ask `meet`, which Raft members of all releases
     * answer (ask.proto). */
    static const uint8_t meet[] = {0, HTI_PB_KEY(8, HTI_PB_LEN), 0};
    struct question *question = arg;
    struct hts_table_claim *claim = &question->claim;

    (void)self;
    if (reply->err == HT_OK) {
        ht_reader reader = ht_reader_block(reply->data, reply->len);

        claim->id = ht_read_u64(&reader);
        claim->created_ms = ht_read_u64(&reader);
        claim->since = ht_read_u64(&reader);
        claim->applied = ht_read_u64(&reader);
        claim->id = reader.err == HT_OK ? claim->id : 0;
    } else if (reply->err == HT_ENOVARIANT) {
        ask(question->rivals, claim->node, HTI_KV_ASK,
            (ht_bytes){meet, sizeof(meet)}, on_raft_store);
    }
    take(question, reply->err);
}

void hts_table_rivals_update(struct hts_table_rivals *rivals)
{
    const struct hts_kv_member *member = rivals->log->member;
    ht_ref refs[HTI_KV_MEMBERS_MAX];
    size_t count;

    if (rivals->waiting > 0 || rivals->log->now_ms < rivals->due_ms) {
        return;
    }
    rivals->due_ms = rivals->log->now_ms + ROUND_MS;
    rivals->best.id = 0;
    rivals->waiting = 1;
    count = ht_group_members(member->node, HTI_KV_SCOPE, member->store, refs,
                             HTI_KV_MEMBERS_MAX);
    for (size_t i = 0; i < count && i < HTI_KV_MEMBERS_MAX; i++) {
        ask(rivals, ht_ref_node_name(member->node, refs[i]), HTI_KV_CLAIM,
            (ht_bytes){0}, on_claim);
    }
    count_reply(rivals);
}
