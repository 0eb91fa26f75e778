/* SPDX-License-Identifier: Apache-2.0 */
/* storage_kv.c - records in the replicated store:
 *
 *   hardtack/entity-state/TYPE/ID           the due time in 8 bytes, the data
 *   hardtack/entity-due/TYPE/SHARD/TIME/ID  nothing: an index by due time
 *
 * A record's number is its key's version. */
#include <hardtack/args.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "addons/entity/place.h"
#include "addons/entity/storage.h"
#include "addons/store/kv/front.h"

#define DUE_BYTES  8
#define DUE_DIGITS 16

/* ---- keys and requests -------------------------------------------------- */

char *hte_numbered_key(char key[HTE_KEY_MAX],
                       const char *type,
                       const char *what,
                       uint32_t number)
{
    (void)snprintf(key, HTE_KEY_MAX, HTE_PREFIX "%s/%s/%u", type, what, number);
    return key;
}

char *hte_shard_key(char key[HTE_KEY_MAX], const char *type, uint32_t number)
{
    return hte_numbered_key(key, type, "shard", number);
}

static char *state_key(char *key, const ht_entity_shard *shard, const char *id)
{
    (void)snprintf(key, HTE_KEY_MAX, "hardtack/entity-state/%s/%s", shard->type,
                   id);
    return key;
}

static size_t due_prefix(char *key, const ht_entity_shard *shard)
{
    return (size_t)snprintf(key, HTE_KEY_MAX, "hardtack/entity-due/%s/%u/",
                            shard->type, shard->number);
}

static char *due_key(char *key,
                     const ht_entity_shard *shard,
                     uint64_t due_ms,
                     const char *id)
{
    size_t at = due_prefix(key, shard);

    (void)snprintf(key + at, HTE_KEY_MAX - at, "%0*" PRIx64 "/%s", DUE_DIGITS,
                   due_ms, id);
    return key;
}

ht_err hte_store_call(ht_actor *self,
                      const char *store,
                      const char *method,
                      const ProtobufCMessage *request,
                      ht_reply_fn on_reply,
                      void *arg,
                      ht_call_id *ret_call)
{
    ht_args args = HT_ARGS_INIT;
    char front[80];
    ht_err err;

    hts_kv_front_name(store, front);
    ht_args_message(&args, request);
    err =
        args.err != HT_OK
            ? args.err
            : ht_call_name_async(self, NULL, front, method, args.data, args.len,
                                 HT_INFINITE, on_reply, arg, ret_call);
    ht_args_fini(&args);
    return err;
}

struct request {
    const char *method;
    const ProtobufCMessageDescriptor *output;
    void (*finish)(const struct request *request, const void *output);
    ht_entity_done_fn done;
    void *arg;
    uint64_t token, number, before_ms;
    size_t prefix; /* how many bytes all keys of the reply begin with */
};

static void on_reply(ht_actor *self, const ht_reply *reply, void *arg)
{
    const struct request *request = arg;
    ht_reader reader = ht_reader_reply(reply);
    ProtobufCMessage *output = ht_read_message(&reader, request->output);

    (void)self;
    if (output == NULL) {
        request->done(request->arg,
                      hts_kv_error_of(reply->reason) == HTI_KV_FULL
                          ? HT_ENOSPC
                          : HT_EUNKNOWN,
                      NULL, 0);
        return;
    }
    request->finish(request, output);
    protobuf_c_message_free_unpacked(output, NULL);
}

static void send_request(const char *store,
                         ht_actor *self,
                         const struct request *request,
                         const ProtobufCMessage *input)
{
    struct request *copy = malloc(sizeof(*copy));
    ht_err err = HT_ENOMEM;
    ht_call_id call;

    if (copy != NULL) {
        *copy = *request;
        err = hte_store_call(self, store, request->method, input, on_reply,
                             copy, &call);
    }
    if (err == HT_OK) {
        (void)ht_call_set_drop(self, call, free);
    } else {
        free(copy);
        request->done(request->arg, err, NULL, 0);
    }
}

static void
get(const char *store, ht_actor *self, struct request *request, char *key)
{
    GetRequest input = HARDTACK__KV__GET_REQUEST__INIT;

    input.key = key;
    request->method = "Get";
    request->output = &hardtack__kv__get_reply__descriptor;
    send_request(store, self, request, &input.base);
}

/* ---- open and read ------------------------------------------------------ */

static void finish_open(const struct request *request, const void *output)
{
    const KeyValue *kv = ((const GetReply *)output)->kv;

    request->done(request->arg,
                  kv != NULL && kv->revision == request->token ? HT_OK
                                                               : HT_EDENIED,
                  NULL, 0);
}

static void on_open(void *store,
                    ht_actor *self,
                    const ht_entity_shard *shard,
                    ht_entity_done_fn done,
                    void *arg)
{
    struct request request = {
        .finish = finish_open, .done = done, .arg = arg, .token = shard->token};
    char key[HTE_KEY_MAX];

    get(store, self, &request, hte_shard_key(key, shard->type, shard->number));
}

static void finish_read(const struct request *request, const void *output)
{
    const KeyValue *kv = ((const GetReply *)output)->kv;

    if (kv == NULL || kv->value.len < DUE_BYTES) {
        request->done(request->arg, kv == NULL ? HT_OK : HT_ECORRUPT, NULL, 0);
        return;
    }
    request->done(
        request->arg, HT_OK,
        &(ht_entity_record){
            .id = kv->key + strnlen(kv->key, request->prefix),
            .number = kv->version,
            .data = {kv->value.data + DUE_BYTES, kv->value.len - DUE_BYTES},
            .due_ms = hti_get_be(kv->value.data, DUE_BYTES)},
        1);
}

static void on_read(void *store,
                    ht_actor *self,
                    const ht_entity_shard *shard,
                    const char *id,
                    ht_entity_done_fn done,
                    void *arg)
{
    struct request request = {.finish = finish_read, .done = done, .arg = arg};
    char key[HTE_KEY_MAX];

    request.prefix = strlen(state_key(key, shard, id)) - strlen(id);
    get(store, self, &request, key);
}

/* ---- write -------------------------------------------------------------- */

/* A transaction with the memory for its parts. */
struct txn {
    TxnRequest request;
    Condition conditions[2], *condition_list[2];
    GetRequest gets[2];
    PutRequest puts[3];
    DelRequest del;
    Op then[3], *then_list[3], otherwise[2], *otherwise_list[2];
    char keys[4][HTE_KEY_MAX];
};

/* If a condition does not hold, the keys of all are read, to see why. */
static void add_condition(struct txn *t,
                          char *key,
                          Hardtack__Kv__Condition__ToCase what,
                          uint64_t value)
{
    size_t i = t->request.n_conditions++;

    hardtack__kv__condition__init(t->condition_list[i] = &t->conditions[i]);
    t->conditions[i].key = key;
    t->conditions[i].to_case = what;
    t->conditions[i].revision = value; /* or the version: a union */
    hardtack__kv__get_request__init(&t->gets[i]);
    t->gets[i].key = key;
    hardtack__kv__op__init(t->otherwise_list[i] = &t->otherwise[i]);
    t->otherwise[i].op_case = HARDTACK__KV__OP__OP_GET;
    t->otherwise[i].get = &t->gets[i];
    t->request.n_otherwise++;
}

static Op *add_step(struct txn *t, Hardtack__Kv__Op__OpCase what)
{
    size_t i = t->request.n_then++;

    hardtack__kv__op__init(t->then_list[i] = &t->then[i]);
    t->then[i].op_case = what;
    return &t->then[i];
}

static void add_put(struct txn *t, char *key, ProtobufCBinaryData value)
{
    PutRequest *put = &t->puts[t->request.n_then];

    hardtack__kv__put_request__init(put);
    put->key = key;
    put->data_case = HARDTACK__KV__PUT_REQUEST__DATA_VALUE;
    put->value = value;
    add_step(t, HARDTACK__KV__OP__OP_PUT)->put = put;
}

static void add_index(struct txn *t,
                      const ht_entity_shard *shard,
                      const ht_entity_record *record)
{
    if (record->was_due_ms != 0) {
        hardtack__kv__del_request__init(&t->del);
        t->del.what_case = HARDTACK__KV__DEL_REQUEST__WHAT_KEY;
        t->del.key = due_key(t->keys[2], shard, record->was_due_ms, record->id);
        add_step(t, HARDTACK__KV__OP__OP_DEL)->del = &t->del;
    }
    if (record->due_ms != 0) {
        add_put(t, due_key(t->keys[3], shard, record->due_ms, record->id),
                (ProtobufCBinaryData){0, (uint8_t *)t->keys[3]});
    }
}

static void txn_init(struct txn *t,
                     const ht_entity_shard *shard,
                     const ht_entity_record *record,
                     ProtobufCBinaryData value)
{
    hardtack__kv__txn_request__init(&t->request);
    t->request.conditions = t->condition_list;
    t->request.then = t->then_list;
    t->request.otherwise = t->otherwise_list;
    add_condition(t, hte_shard_key(t->keys[0], shard->type, shard->number),
                  HARDTACK__KV__CONDITION__TO_REVISION, shard->token);
    add_condition(t, state_key(t->keys[1], shard, record->id),
                  HARDTACK__KV__CONDITION__TO_VERSION, record->number - 1);
    add_put(t, t->keys[1], value);
    if (record->due_ms != record->was_due_ms) {
        add_index(t, shard, record);
    }
}

static const KeyValue *was_read(const TxnReply *reply, size_t i)
{
    return i < reply->n_replies &&
                   reply->replies[i]->op_case == HARDTACK__KV__OP_REPLY__OP_GET
               ? reply->replies[i]->get->kv
               : NULL;
}

/* A record with a smaller number than expected was deleted by somebody else.
 * HT_EDENIED makes the host read it again. */
static void finish_write(const struct request *request, const void *output)
{
    const TxnReply *reply = output;
    const KeyValue *owner = was_read(reply, 0), *state = was_read(reply, 1);
    bool exists = owner != NULL && owner->revision == request->token &&
                  state != NULL && state->version >= request->number;

    request->done(request->arg,
                  reply->held ? HT_OK
                  : exists    ? HT_EEXIST
                              : HT_EDENIED,
                  NULL, 0);
}

static void on_write(void *store,
                     ht_actor *self,
                     const ht_entity_shard *shard,
                     const ht_entity_record *record,
                     ht_entity_done_fn done,
                     void *arg)
{
    const struct request request = {.method = "Txn",
                                    .output =
                                        &hardtack__kv__txn_reply__descriptor,
                                    .finish = finish_write,
                                    .done = done,
                                    .arg = arg,
                                    .token = shard->token,
                                    .number = record->number};
    uint8_t *value = malloc(DUE_BYTES + record->data.len);
    struct txn txn;

    if (value == NULL) {
        done(arg, HT_ENOMEM, NULL, 0);
        return;
    }
    hti_put_be(value, record->due_ms, DUE_BYTES);
    if (record->data.len > 0) {
        memcpy(value + DUE_BYTES, record->data.data, record->data.len);
    }
    txn_init(&txn, shard, record,
             (ProtobufCBinaryData){DUE_BYTES + record->data.len, value});
    send_request(store, self, &request, &txn.request.base);
    free(value);
}

/* ---- due ---------------------------------------------------------------- */

static void finish_due(const struct request *request, const void *output)
{
    const RangeReply *page = output;
    ht_entity_record *due = calloc(page->n_kvs + 1, sizeof(*due));
    size_t count = 0, id_at = request->prefix + DUE_DIGITS + 1;

    for (size_t i = 0; due != NULL && i < page->n_kvs; i++) {
        const char *key = page->kvs[i]->key;

        if (strlen(key) > id_at) {
            due[count].id = key + id_at;
            due[count].due_ms = strtoull(key + request->prefix, NULL, 16);
            count += due[count].due_ms < request->before_ms;
        }
    }
    request->done(request->arg, due != NULL ? HT_OK : HT_ENOMEM, due, count);
    free(due);
}

static void on_due(void *store,
                   ht_actor *self,
                   const ht_entity_shard *shard,
                   uint64_t before_ms,
                   ht_entity_done_fn done,
                   void *arg)
{
    struct request request = {.method = "Range",
                              .output = &hardtack__kv__range_reply__descriptor,
                              .finish = finish_due,
                              .done = done,
                              .arg = arg,
                              .before_ms = before_ms};
    RangeRequest input = HARDTACK__KV__RANGE_REQUEST__INIT;
    char prefix[HTE_KEY_MAX];

    request.prefix = due_prefix(prefix, shard);
    input.prefix = prefix;
    input.limit = HT_ENTITY_DUE_MAX;
    input.keys_only = true;
    send_request(store, self, &request, &input.base);
}

const ht_entity_storage hte_kv_storage = {
    .open = on_open, .read = on_read, .write = on_write, .due = on_due};
