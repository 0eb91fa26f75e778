/* SPDX-License-Identifier: Apache-2.0 */
/* way.c - the store and another storage, behind an unreliable way.  A request
 * may be done long after its sender was told "unknown", or has died.
 *
 * The other storage can also fail as databases have: see world.h. */
#include <assert.h>

#include "addons/entity/work/post.h"
#include "addons/entity/work/record.h"
#include "addons/store/kv/front/front.h"
#include "addons/store/kv/member/member.h"
#include "addons/store/kv/state/changes.h"
#include "addons/store/kv/state/state.h"
#include "addons/store/raft/member.h"
#include "tests/entity/world.h"

#define LATE_MS 8000

/* A request and then its answer; a letter. */
struct trip {
    struct hte_queue_node link;
    uint64_t at_ms;
    /* Returns false if it must wait.  NULL: it is on its way back. */
    bool (*arrive)(struct trip *trip);
    ht_err (*back)(ht_actor *self, void *trip);
    bool silent; /* the answer is lost */
    const struct sim_node *from;
    uint64_t incarnation;
    ht_ref actor;
    ht_err err;
    struct hti_bytes in, out;
    /* to the store */
    const struct method *method;
    ht_call call;
    uint64_t sent_ms;
    /* to the storage */
    ht_entity_shard shard;
    ht_entity_record record;
    bool is_piece;
    size_t changes_len; /* `in` ends with so many bytes of changes of rows */
    const struct hte_type *type;
    char id[32];
    ht_entity_done_fn done;
    void *done_arg;
    ht_entity_record *found; /* their ids and data are in out */
    size_t found_count;
};

static struct hts_kv *kv;
static void *memory, *old_copy;
/* The backup gets all that memory gets, until it is taken. */
static void *backup;
static enum { BEFORE_BACKUP, BACKED_UP, RESTORED } age;
static struct hte_queue trips;
static struct hte_letter *copies[256];
static size_t copies_count;

struct sim_node *way_node_of(const ht_actor *self)
{
    struct sim_node *n = world.sim->nodes;

    while (n->node != ht_actor_node(self)) {
        n++;
    }
    return n;
}

/* ---- trips -------------------------------------------------------------- */

static void trip_free(void *arg)
{
    struct trip *trip = arg;

    hte_queue_move(&trip->link, NULL);
    hti_bytes_fini(&trip->in);
    hti_bytes_fini(&trip->out);
    free(trip->found);
    ht_letter_free(trip);
}

static bool mishap(void)
{
    return sim_below(world.sim, 1000) < world.mishaps;
}

static uint64_t soon(void)
{
    return sim_now(world.sim) +
           sim_below(world.sim, mishap() ? 1000 : world.delay_ms);
}

static struct trip *
trip_new(const struct trip *like, ht_bytes in, uint64_t at_ms)
{
    struct trip *trip = ht_letter_new(sizeof(*trip));

    assert(trip != NULL);
    *trip = *like;
    trip->at_ms = at_ms;
    hti_bytes_put(&trip->in, in.data, in.len);
    hte_queue_move(&trip->link, &trips);
    return trip;
}

static void address(const ht_actor *self, struct trip *like)
{
    like->from = way_node_of(self);
    like->incarnation = like->from->incarnation;
    like->actor = ht_self(self);
    like->sent_ms = sim_now(world.sim);
    like->err = HT_EUNKNOWN;
}

static void set_out(ht_actor *self, struct trip *like, ht_bytes in)
{
    uint64_t now_ms = sim_now(world.sim);

    address(self, like);
    if (mishap()) { /* twice */
        trip_new(like, in, now_ms + sim_below(world.sim, LATE_MS))->silent =
            true;
    }
    if (world.nodes[like->from->index].cut_off_ms <= now_ms && !mishap()) {
        (void)trip_new(like, in, soon());
        return;
    }
    trip_new(like, in, soon() + 100)->arrive = NULL;
    if (world.mishaps > 0 && sim_below(world.sim, 2)) {
        trip_new(like, in,
                 soon() + sim_below(world.sim, 2) *
                              (uint64_t)sim_below(world.sim, LATE_MS))
            ->silent = true;
    }
}

static void trip_step(struct trip *trip)
{
    if (trip->arrive != NULL) {
        if (trip->arrive(trip)) {
            trip->arrive = NULL;
            trip->at_ms = soon();
            world_check_owners();
        }
    } else if (trip->silent || trip->from->node == NULL ||
               trip->from->incarnation != trip->incarnation) {
        trip_free(trip);
    } else {
        hte_queue_move(&trip->link, NULL);
        ht_letter_send(trip->from->node, trip->actor, trip, trip->back,
                       trip_free);
    }
}

/* ---- the store ---------------------------------------------------------- */

#define COMMAND(field) .command = HARDTACK__KVLOG__COMMAND__OP_##field
#define ASK(field)     .ask = HARDTACK__KVLOG__ASK__WHAT_##field

static const struct method {
    const char *name;
    Hardtack__Kvlog__Command__OpCase command;
    Hardtack__Kvlog__Ask__WhatCase ask;
} methods[] = {
    {"Get", ASK(GET)},
    {"Range", ASK(RANGE)},
    {"HtRangeDown", ASK(RANGE_DOWN)},
    {"Changes", ASK(CHANGES)},
    {"Txn", COMMAND(TXN)},
    {"Put", COMMAND(PUT)},
    {"Del", COMMAND(DEL)},
    {"LeaseGrant", COMMAND(GRANT)},
    {"LeaseKeepAlive", COMMAND(KEEP_ALIVE)},
    {"LeaseRevoke", COMMAND(REVOKE)},
};

static uint64_t store_ms(void)
{
    return sim_now(world.sim) * (100 + world.hurry) / 100 + world.leap_ms;
}

static void apply(Hardtack__Kvlog__Command__OpCase op, void *input)
{
    struct hte_letter *packed = hte_letter_pack(
        HTE_STATE, &MESSAGE(Command, hardtack__kvlog__command,
                            .time_ms = store_ms(), .op_case = op, .txn = input)
                        ->base);
    ht_bytes answer;

    if (hts_kv_apply(kv, hte_bytes(packed->data), &answer) != HT_OK) {
        sim_violation(world.sim, "the store cannot apply a command");
    }
    world.commands += op == HARDTACK__KVLOG__COMMAND__OP_TXN;
    ht_letter_free(packed);
}

static bool find_changes(struct trip *trip, const ChangesRequest *request)
{
    const struct hts_kv_filter filter = {.by_prefix = true,
                                         .len =
                                             (uint16_t)strlen(request->prefix),
                                         .key = request->prefix};
    struct hts_kv_changes changes = {0};
    struct hts_kv_turn turn;
    ht_err err = hts_kv_turn_begin(&turn, kv);

    err = err == HT_OK ? hts_kv_changes(&turn, &filter, request->from_revision,
                                        request->limit, &changes)
                       : err;
    if (err == HT_OK) {
        (void)hts_kv_answer(&kv->answer,
                            &MESSAGE(ChangesReply, hardtack__kv__changes_reply,
                                     .n_events = changes.count,
                                     .events = changes.events,
                                     .next_revision = changes.next)
                                 ->base);
    } else {
        (void)hts_kv_refuse(&kv->answer, HTI_KV_COMPACTED, "too old");
    }
    hts_kv_turn_end(&turn);
    trip->record.number = kv->revision;
    trip->record.due_ms = trip->sent_ms + request->wait_ms;
    return err != HT_OK || changes.count > 0 ||
           sim_now(world.sim) >= trip->record.due_ms;
}

static bool is_on_record(const TxnRequest *txn)
{
    return txn->n_conditions > 1 &&
           hts_kv_is_record_key(txn->conditions[1]->key);
}

static void keep_copy(const TxnRequest *txn)
{
    if (is_on_record(txn)) {
        assert(copies_count < sizeof(copies) / sizeof(copies[0]));
        copies[copies_count++] = hte_letter_pack(HTE_STATE, &txn->base);
    }
}

void way_repeat(void)
{
    uint64_t revision = kv->revision;

    assert(copies_count > 0);
    for (size_t i = 0; i < copies_count; i++) {
        TxnRequest *txn = hardtack__kv__txn_request__unpack(
            NULL, copies[i]->data.len, copies[i]->data.data);

        apply(HARDTACK__KVLOG__COMMAND__OP_TXN, txn);
        hardtack__kv__txn_request__free_unpacked(txn, NULL);
    }
    if (kv->revision != revision) {
        sim_violation(world.sim, "a late copy has changed the store");
    }
}

static bool do_request(struct trip *trip, void *input)
{
    bool is_txn = trip->method->command == HARDTACK__KVLOG__COMMAND__OP_TXN;

    if (world.keeps_copies && is_txn) {
        keep_copy(input);
    }
    if (world.short_pages &&
        trip->method->ask == HARDTACK__KVLOG__ASK__WHAT_RANGE) {
        ((RangeRequest *)input)->limit = 1;
    }
    if (world.disk_full && is_txn) {
        (void)hts_kv_refuse(&kv->answer, HTI_KV_DISK_FULL, "no room");
    } else if (world.holds_back && is_txn && is_on_record(input)) {
        (void)hts_kv_refuse(&kv->answer, HTI_KV_UNKNOWN, "no answer");
    } else if (trip->method->command != 0) {
        apply(trip->method->command, input);
    } else if (trip->method->ask == HARDTACK__KVLOG__ASK__WHAT_CHANGES) {
        return find_changes(trip, input);
    } else {
        hts_kv_read(kv, store_ms(),
                    MESSAGE(Ask, hardtack__kvlog__ask,
                            .what_case = trip->method->ask, .get = input));
    }
    return true;
}

/* While Changes waits, record has the revision that it has seen, and its end.
 */
static bool at_store(struct trip *trip)
{
    ht_reader reader = ht_reader_block(trip->in.data, trip->in.len);
    void *input;

    if (trip->record.number == kv->revision &&
        sim_now(world.sim) < trip->record.due_ms) {
        return false;
    }
    input = ht_read_message(
        &reader, protobuf_c_service_descriptor_get_method_by_name(
                     &hardtack__kv__store__descriptor,
                     trip->method->ask == HARDTACK__KVLOG__ASK__WHAT_RANGE_DOWN
                         ? "Range"
                         : trip->method->name)
                     ->input);
    if (do_request(trip, input)) {
        hti_bytes_put(&trip->out, kv->answer.data, kv->answer.len);
        hti_bytes_put(&trip->out, "", 1);
    }
    protobuf_c_message_free_unpacked(input, NULL);
    return trip->out.len > 0;
}

static ht_err from_store(ht_actor *self, void *arg)
{
    struct trip *trip = arg;
    const struct hti_bytes *out = &trip->out;

    if (world.nodes[trip->from->index].is_behind &&
        trip->method->ask == HARDTACK__KVLOG__ASK__WHAT_CHANGES) {
        world.nodes[trip->from->index].is_behind = false;
        (void)ht_reply_error(self, trip->call, HT_EFAILED,
                             "compacted: too old");
    } else if (out->len > 0 && out->data[0] == HTI_KV_DONE) {
        (void)ht_reply_ok(self, trip->call, out->data + 1, out->len - 2);
    } else {
        (void)ht_reply_error(self, trip->call, HT_EFAILED,
                             out->len > 0 ? (char *)out->data + 1
                                          : "unknown: no answer");
    }
    trip_free(trip);
    return HT_OK;
}

static ht_err to_store(ht_actor *self, const ht_msg *msg, ht_call call)
{
    for (size_t i = 0; i < sizeof(methods) / sizeof(methods[0]); i++) {
        if (strcmp(methods[i].name, ht_msg_variant(msg)) == 0) {
            set_out(self,
                    &(struct trip){.arrive = at_store,
                                   .back = from_store,
                                   .method = &methods[i],
                                   .call = call},
                    ht_msg_args(msg));
            return HT_OK;
        }
    }
    return HT_ENOVARIANT;
}

static ht_err join(ht_actor *self, void *arg)
{
    (void)arg;
    return ht_group_join(ht_actor_node(self), HTI_KV_SCOPE, HTI_KV_STORE,
                         ht_self(self));
}

const ht_behavior way_store = {.init = join, .handle = to_store};

/* ---- the other storage -------------------------------------------------- */

static void
on_found(void *arg, ht_err err, const ht_entity_record *records, size_t count)
{
    struct trip *trip = arg;
    struct hte_row row;
    ht_bytes rest;

    trip->err = err;
    trip->found = calloc(count + 1, sizeof(*records));
    trip->found_count = count;
    for (size_t i = 0; i < count; i++) {
        trip->found[i] = records[i];
        hte_row_add(&trip->out, (struct hte_row){HTE_ROW_PUT, records[i].id,
                                                 records[i].data});
    }
    rest = (ht_bytes){trip->out.data, trip->out.len};
    for (size_t i = 0; hte_row_next(&rest, &row); i++) {
        trip->found[i].id = row.key;
        trip->found[i].data = row.value;
    }
}

static bool happens(unsigned of_1000)
{
    return of_1000 > 0 && sim_below(world.sim, 1000) < of_1000;
}

static void note_last(void *ret_last,
                      ht_err err,
                      const ht_entity_record *records,
                      size_t count)
{
    (void)err;
    if (ret_last != NULL && count > 0) {
        *(ht_entity_record *)ret_last = records[count - 1];
    }
}

/* The copy takes a record only after all its predecessors. */
static void write_old_copy(const ht_entity_shard *any, ht_entity_record record)
{
    uint64_t number = record.number;
    ht_entity_record last = {0};

    hte_memory_storage.read(old_copy, NULL, any, record.id, note_last, &last);
    record.pieces = 0;
    for (record.number = last.number + 1; record.number <= number;
         record.number++) {
        hte_memory_storage.write(old_copy, NULL, any, &record, note_last, NULL);
    }
}

static void write_to(void *storage,
                     const struct trip *trip,
                     ht_entity_done_fn done,
                     void *arg)
{
    const ht_entity_storage *s = &hte_memory_storage;

    if (trip->changes_len > 0) {
        const struct hte_rows_write write = {
            trip->record,
            trip->is_piece,
            {trip->in.data + trip->record.data.len, trip->changes_len}};

        hte_memory_rows.write(storage, NULL, &trip->shard, &write, done, arg);
    } else {
        (trip->is_piece ? s->append : s->write)(storage, NULL, &trip->shard,
                                                &trip->record, done, arg);
    }
}

/* The old copy misses half of the records, and all pieces.  A record's number
 * does not show that a reader has missed pieces, so their count is compared. */
static void write_to_storage(struct trip *trip)
{
    const ht_entity_storage *s = &hte_memory_storage;
    const ht_entity_shard any = {"diary", trip->shard.number, "", 0};
    const ht_entity_record *record = &trip->record;
    ht_entity_record last = {0};

    s->read(memory, NULL, &any, record->id, note_last, &last);
    if (happens(world.false_exists) ||
        (last.number + 1 == record->number && last.pieces > record->pieces)) {
        trip->err = HT_EEXIST;
        return;
    }
    write_to(memory, trip, on_found, trip);
    if (trip->err == HT_OK && !trip->is_piece && world.stale_reads > 0 &&
        happens(500)) {
        write_old_copy(&any, *record);
    }
    if (age == BEFORE_BACKUP) {
        write_to(backup, trip, note_last, NULL);
    }
}

static bool at_storage(struct trip *trip)
{
    const ht_entity_storage *s = &hte_memory_storage;
    struct hte_range range;

    trip->record.id = trip->id;
    trip->record.data =
        (ht_bytes){trip->in.data, trip->in.len - trip->changes_len};
    if (trip->record.number != 0) {
        write_to_storage(trip);
    } else if (hte_range_next(&trip->record.data, &range)) {
        hte_memory_rows.read(memory, NULL, "diary", trip->id, &range, on_found,
                             trip);
    } else if (trip->record.due_ms != 0) {
        s->due(memory, NULL, &trip->shard, trip->record.due_ms, on_found, trip);
    } else if (trip->id[0] != '\0') {
        bool is_stale = happens(world.stale_reads);

        if (is_stale) {
            sim_note(world.sim, "the storage reads an old copy of %s",
                     trip->id);
        }
        s->read(is_stale ? old_copy : memory, NULL, &trip->shard, trip->id,
                on_found, trip);
    } else {
        s->open(memory, NULL, &trip->shard, on_found, trip);
        if (age == BEFORE_BACKUP) {
            s->open(backup, NULL, &trip->shard, note_last, NULL);
        }
    }
    return true;
}

static ht_err from_storage(ht_actor *self, void *arg)
{
    struct trip *trip = arg;

    (void)self;
    trip->done(trip->done_arg, trip->err, trip->found, trip->found_count);
    trip_free(trip);
    return HT_OK;
}

static uint64_t hash_of(const ProtobufCMessage *message)
{
    struct hte_letter *packed = hte_letter_pack(HTE_STATE, message);
    uint64_t hash = hti_hash_alike(packed->data.data, packed->data.len, 1);

    ht_letter_free(packed);
    return hash;
}

static uint64_t sum_of_answers(const struct hte_queue *stage)
{
    uint64_t sum = 0;

    for (struct hte_queue_node *s = stage->first; s != NULL; s = s->next) {
        const struct hte_request *request = HTE_REQUEST_OF(s, in_stage);

        sum += request->durable ? hash_of(&request->answer.base) : 0;
    }
    return sum;
}

static bool is_same(const struct hte_entity *e, const Stored *stored)
{
    uint64_t sum = sum_of_answers(&e->held) + sum_of_answers(&e->done);
    const struct hte_post *post;

    HTE_POSTS_EACH (post, e) {
        sum += hash_of(&post->is->base);
    }
    for (size_t i = 0; i < stored->n_posts; i++) {
        sum -= hash_of(&stored->posts[i]->base);
    }
    for (size_t i = 0; i < stored->n_answers; i++) {
        sum -= hash_of(&stored->answers[i]->base);
    }
    return sum == 0 && stored->last_post == e->last_post &&
           stored->released == e->released &&
           stored->state.len == e->state.len &&
           (e->state.len == 0 ||
            memcmp(stored->state.data, e->state.data, e->state.len) == 0);
}

/* What is stored, and then the new piece, must give what the entity has. */
static void check_piece(void *arg,
                        ht_err err,
                        const ht_entity_record *records,
                        size_t count)
{
    const struct trip *trip = arg;
    const struct hte_entity *e = hte_entity_find(trip->type, trip->record.id);
    ht_entity_record all[HT_ENTITY_PIECES_MAX + 1];
    Stored *stored;

    if (err != HT_OK || count != trip->record.pieces ||
        records->number != trip->record.number ||
        e->writing_us != ht_now_us(e->manager->node)) {
        return; /* another owner has written, or the piece is sent again */
    }
    memcpy(all, records, count * sizeof(*all));
    all[count] = trip->record;
    stored = hte_pieces_join(all, count + 1);
    if (stored == NULL || !is_same(e, stored)) {
        sim_violation(world.sim, "the pieces of %s lack a change", e->id);
    }
    world.pieces++;
    hardtack__hub__record__free_unpacked(stored, NULL);
}

/* Answers without asking the storage, and so without a second copy. */
static void turn_back(ht_actor *self, struct trip *like, ht_err err)
{
    address(self, like);
    like->arrive = NULL;
    like->err = err;
    (void)trip_new(like, (ht_bytes){0}, soon());
}

static void send_to_storage(ht_actor *self, struct trip *like, ht_bytes data)
{
    uint64_t now_ms = sim_now(world.sim);
    unsigned node = way_node_of(self)->index;

    if (now_ms < world.nodes[node].no_storage_ms) {
        if (!world.nodes[node].storage_hangs) {
            turn_back(self, like, HT_ENOCONN);
        }
    } else if (now_ms < world.refuses_ms && like->record.number != 0 &&
               (like->is_piece || data.len > world.room)) {
        turn_back(self, like, world.refusal);
    } else if (happens(world.silences)) {
        address(self, like);
        trip_new(like, data, now_ms + sim_below(world.sim, 2 * HTE_STORAGE_MS))
            ->silent = happens(500);
    } else {
        set_out(self, like, data);
    }
}

/* The fields of record that are set say which function it is. */
static void send_request(ht_actor *self,
                         const ht_entity_shard *shard,
                         const struct hte_rows_write *write,
                         ht_entity_done_fn done,
                         void *arg)
{
    const ht_entity_record *record = &write->record;
    struct trip like = {.arrive = at_storage,
                        .back = from_storage,
                        .shard = {"diary", shard->number, "", shard->token},
                        .record = *record,
                        .is_piece = write->is_piece,
                        .changes_len = write->changes.len,
                        .done = done,
                        .done_arg = arg};
    struct hti_bytes in = {0};

    /* In a subprocess, the entity has gone on since it made the piece. */
    if (like.is_piece && !world.isolated) {
        like.type = hte_type_find(ht_state(self), shard->type);
        hte_memory_storage.read(memory, NULL, shard, record->id, check_piece,
                                &like);
    }
    (void)snprintf(like.id, sizeof(like.id), "%s", record->id);
    hti_bytes_put(&in, record->data.data, record->data.len);
    hti_bytes_put(&in, write->changes.data, write->changes.len);
    send_to_storage(self, &like, (ht_bytes){in.data, in.len});
    hti_bytes_fini(&in);
}

static void to_storage(void *is_piece,
                       ht_actor *self,
                       const ht_entity_shard *shard,
                       const ht_entity_record *record,
                       ht_entity_done_fn done,
                       void *arg)
{
    send_request(self, shard,
                 &(struct hte_rows_write){*record, is_piece != NULL, {0}}, done,
                 arg);
}

static void to_append(void *storage,
                      ht_actor *self,
                      const ht_entity_shard *shard,
                      const ht_entity_record *piece,
                      ht_entity_done_fn done,
                      void *arg)
{
    to_storage(&storage, self, shard, piece, done, arg);
}

static void to_read(void *storage,
                    ht_actor *self,
                    const ht_entity_shard *shard,
                    const char *id,
                    ht_entity_done_fn done,
                    void *arg)
{
    to_storage(storage, self, shard, &(ht_entity_record){.id = id}, done, arg);
}

static void to_open(void *storage,
                    ht_actor *self,
                    const ht_entity_shard *shard,
                    ht_entity_done_fn done,
                    void *arg)
{
    to_read(storage, self, shard, "", done, arg);
}

static void to_due(void *storage,
                   ht_actor *self,
                   const ht_entity_shard *shard,
                   uint64_t before_ms,
                   ht_entity_done_fn done,
                   void *arg)
{
    to_storage(storage, self, shard,
               &(ht_entity_record){.id = "", .due_ms = before_ms}, done, arg);
}

static bool at_check(struct trip *trip)
{
    const char *identity = world.nodes[trip->from->index].identity;
    const ht_entity_record names[] = {
        {.id = identity != NULL ? identity : "way"},
        {.id = age == RESTORED ? "second" : "first"}};

    on_found(trip, HT_OK, names, world.has_generation ? 2 : 1);
    return true;
}

static void to_check(void *storage,
                     ht_actor *self,
                     const char *type,
                     ht_entity_done_fn done,
                     void *arg)
{
    (void)storage;
    (void)type;
    send_to_storage(self,
                    &(struct trip){.arrive = at_check,
                                   .back = from_storage,
                                   .done = done,
                                   .done_arg = arg},
                    (ht_bytes){0});
}

const ht_entity_storage way_storage = {.open = to_open,
                                       .read = to_read,
                                       .write = to_storage,
                                       .due = to_due,
                                       .append = to_append,
                                       .check = to_check};

static bool has_put(ht_bytes changes)
{
    struct hte_row row;

    while (hte_row_next(&changes, &row)) {
        if (row.kind == HTE_ROW_PUT) {
            return true;
        }
    }
    return false;
}

static void to_write_rows(void *storage,
                          ht_actor *self,
                          const ht_entity_shard *shard,
                          const struct hte_rows_write *write,
                          ht_entity_done_fn done,
                          void *arg)
{
    (void)storage;
    if (world.refuses_puts && has_put(write->changes)) {
        done(arg, HT_ENOSPC, NULL, 0);
    } else {
        send_request(self, shard, write, done, arg);
    }
}

static void to_read_rows(void *storage,
                         ht_actor *self,
                         const char *type,
                         const char *id,
                         const struct hte_range *range,
                         ht_entity_done_fn done,
                         void *arg)
{
    struct hti_bytes asked = {0};

    hte_range_add(&asked, range);
    to_storage(storage, self, &(ht_entity_shard){.type = type},
               &(ht_entity_record){.id = id, .data = {asked.data, asked.len}},
               done, arg);
    hti_bytes_fini(&asked);
}

/* The storage lists no forgotten record, and refuses to delete one. */
static void keep_records(void *storage,
                         ht_actor *self,
                         const ht_entity_shard *shard,
                         const ht_entity_record *record,
                         ht_entity_done_fn done,
                         void *arg)
{
    (void)storage, (void)self, (void)shard;
    done(arg, record->due_ms != 0 ? HT_EARGS : HT_OK, NULL, 0);
}

static const struct hte_more_with_rows with_rows = {
    .more = {&way_rows_storage, keep_records, keep_records},
    .rows = {to_write_rows, to_read_rows}};

const ht_entity_storage way_rows_storage = {.open = to_open,
                                            .read = to_read,
                                            .write = to_storage,
                                            .due = to_due,
                                            .append = to_append,
                                            .check = to_check,
                                            .more = &with_rows.more};

/* ---- for the world ------------------------------------------------------ */

static void take_if_newer(ht_raft *raft, void *arg)
{
    const struct hts_kv_member *member = raft->machine;
    struct hts_kv **state = arg;

    if (member->kv->revision > (*state)->revision) {
        *state = member->kv;
    }
}

/* Of a whole store, that of the running member which is furthest. */
static struct hts_kv *newest(void)
{
    struct hts_kv *state = kv;

    for (unsigned i = 0; world.whole != NULL && i < sim_nodes(world.sim); i++) {
        struct hts_kv *copy = world.on_table ? sim_table_state(i) : NULL;

        state = copy != NULL && copy->revision > state->revision ? copy : state;
        ht_raft_each(world_node(i), take_if_newer, &state);
    }
    return state;
}

static GetReply *get_key(const char *key)
{
    GetRequest *get =
        MESSAGE(GetRequest, hardtack__kv__get_request, .key = hte_lend(key));
    struct hts_kv *state = newest();
    ht_reader reader;

    hts_kv_read(state, store_ms(),
                MESSAGE(Ask, hardtack__kvlog__ask,
                        .what_case = HARDTACK__KVLOG__ASK__WHAT_GET,
                        .get = get));
    reader = ht_reader_reply(&(ht_reply){.data = state->answer.data + 1,
                                         .len = state->answer.len - 1});
    return (GetReply *)ht_read_message(&reader,
                                       &hardtack__kv__get_reply__descriptor);
}

uint64_t way_get(const char *key,
                 const ProtobufCMessageDescriptor *type,
                 void *ret_value)
{
    GetReply *reply = get_key(key);
    uint64_t revision = reply->kv != NULL ? reply->kv->revision : 0;

    *(void **)ret_value =
        revision != 0
            ? protobuf_c_message_unpack(type, NULL, reply->kv->value.len,
                                        reply->kv->value.data)
            : protobuf_c_message_unpack(type, NULL, 0, NULL);
    hardtack__kv__get_reply__free_unpacked(reply, NULL);
    return revision;
}

bool way_is_outdated(uint32_t shard, uint64_t token)
{
    static char keys[256][HTE_KEY_MAX];
    const char *key = keys[shard][0] != '\0'
                          ? keys[shard]
                          : hte_shard_key(keys[shard], "diary", shard);
    struct hts_kv *state = newest();
    const struct hts_kv_item *item =
        hts_kv_map_find(&state->map, key, strlen(key));

    if (world.whole != NULL && state->revision < token) {
        return false; /* the members that have applied it are down */
    }
    return item == NULL || item->now->revision != token;
}

static void unpack_record(void *ret_record,
                          ht_err err,
                          const ht_entity_record *records,
                          size_t count)
{
    (void)err;
    *(void **)ret_record = hte_pieces_join(records, count);
}

/* The keys are those of storage_kv.c. */
static Stored *record_in_store(const char *name)
{
    static ht_entity_record records[HT_ENTITY_PIECES_MAX + 1];
    static GetReply *replies[HT_ENTITY_PIECES_MAX + 2];
    char key[HTE_KEY_MAX];
    uint32_t count = 0;
    Stored *stored;

    (void)snprintf(key, sizeof(key), "hardtack/entity-state/%s", name);
    while ((replies[count] = get_key(key))->kv != NULL) {
        ProtobufCBinaryData value = replies[count]->kv->value;

        records[count] = (ht_entity_record){
            .data = {value.data + 8, value.len - 8}, .pieces = count};
        (void)snprintf(key, sizeof(key), "hardtack/entity-piece/%s/%u/%04u",
                       name, (unsigned)replies[0]->kv->version, ++count);
    }
    stored = hte_pieces_join(records, count);
    for (uint32_t i = 0; i <= count; i++) {
        hardtack__kv__get_reply__free_unpacked(replies[i], NULL);
    }
    return stored;
}

uint64_t way_number(const char *name)
{
    char key[HTE_KEY_MAX];
    GetReply *reply;
    uint64_t number;

    (void)snprintf(key, sizeof(key), "hardtack/entity-state/%s", name);
    reply = get_key(key);
    number = reply->kv != NULL ? reply->kv->version : 0;
    hardtack__kv__get_reply__free_unpacked(reply, NULL);
    return number;
}

uint64_t way_bytes(void)
{
    return hts_kv_bytes(newest());
}

Hardtack__Hub__Record *way_record(const char *name)
{
    const ht_entity_shard shard = {
        "diary", hte_shard_number(hte_id_of(name), world.type.shards), "", 0};
    void *record = NULL;

    if (world.type.storage == NULL) {
        return record_in_store(name);
    }
    hte_memory_storage.read(memory, NULL, &shard, hte_id_of(name),
                            unpack_record, &record);
    return record;
}

void way_put_record(const char *name, const ProtobufCMessage *record)
{
    const struct hte_shard *shard =
        hte_shard_find(world.nodes[world_owner(name)].manager, name);
    const ht_entity_shard right = {"diary", shard->number, "", shard->token};
    struct hte_letter *packed = hte_letter_pack(HTE_STATE, record);
    ht_entity_record last = {0};

    hte_memory_storage.read(memory, NULL, &right, hte_id_of(name), note_last,
                            &last);
    hte_memory_storage.write(
        memory, NULL, &right,
        &(ht_entity_record){.id = hte_id_of(name),
                            .number = last.number + 1,
                            .pieces = last.pieces,
                            .data = hte_bytes(packed->data)},
        note_last, NULL);
    ht_letter_free(packed);
}

Book *way_book(const char *name)
{
    Hardtack__Hub__Record *record = way_record(name);
    Book *book =
        diary__book__unpack(NULL, record->state.len, record->state.data);

    hardtack__hub__record__free_unpacked(record, NULL);
    return book;
}

static void
add_rows(void *list, ht_err err, const ht_entity_record *rows, size_t count)
{
    assert(err == HT_OK);
    for (size_t i = 0; i < count; i++) {
        hte_row_add(list,
                    (struct hte_row){HTE_ROW_PUT, rows[i].id, rows[i].data});
    }
}

static void add_rows_in_memory(struct hti_bytes *list, const char *name)
{
    char start[HT_ENTITY_KEY_MAX + 1] = "";
    const struct hte_range range = {"", start, HT_ENTITY_PAGE_MAX, false};
    struct hte_row row;

    for (size_t len = SIZE_MAX; len != list->len;) {
        len = list->len;
        hte_memory_rows.read(memory, NULL, "diary", hte_id_of(name), &range,
                             add_rows, list);
        for (ht_bytes rest = {list->data, list->len};
             hte_row_next(&rest, &row);) {
            (void)snprintf(start, sizeof(start), "%s", row.key);
        }
    }
}

struct hti_bytes way_rows(const char *name)
{
    char prefix[HTE_KEY_MAX];
    size_t len = (size_t)snprintf(prefix, sizeof(prefix),
                                  "hardtack/entity-row/%s/", name);
    struct hts_kv_item *item =
        hts_kv_map_from(&newest()->map, prefix, len, false);
    struct hti_bytes list = {0};

    for (; item != NULL && hts_kv_item_begins(item, prefix, len);
         item = hts_kv_map_next(item)) {
        GetReply *reply = get_key(item->now->bytes);

        hte_row_add(&list, (struct hte_row){HTE_ROW_PUT, item->now->bytes + len,
                                            hte_bytes(reply->kv->value)});
        hardtack__kv__get_reply__free_unpacked(reply, NULL);
    }
    add_rows_in_memory(&list, name);
    return list;
}

void way_new(void)
{
    kv = hts_kv_new();
    memory = hte_memory_new();
    old_copy = hte_memory_new();
    backup = hte_memory_new();
    age = BEFORE_BACKUP;
    assert(kv != NULL && memory != NULL && old_copy != NULL && backup != NULL);
    if (world.sim->options.seed % 4 ==
        0) { /* nodes must often read all again */
        kv->history.count_max = 64;
    }
}

void way_free(void)
{
    while (trips.count > 0) {
        trip_free(trips.first);
    }
    while (copies_count > 0) {
        ht_letter_free(copies[--copies_count]);
    }
    hts_kv_free(kv);
    hte_memory_free(memory);
    hte_memory_free(old_copy);
    hte_memory_free(backup);
}

void way_back_up(void)
{
    age = BACKED_UP;
}

void way_restore(void)
{
    void *lost = memory;

    assert(age == BACKED_UP);
    age = RESTORED;
    memory = backup;
    backup = lost;
    for (struct hte_queue_node *s = trips.first; s != NULL; s = s->next) {
        struct trip *trip = (struct trip *)s;

        trip->arrive = trip->arrive == at_storage ? NULL : trip->arrive;
    }
}

static bool is_due(const struct trip *trip)
{
    uint64_t now_ms = sim_now(world.sim);
    bool is_news =
        trip->method != NULL &&
        (trip->method->ask == HARDTACK__KVLOG__ASK__WHAT_CHANGES ||
         trip->method->command == HARDTACK__KVLOG__COMMAND__OP_KEEP_ALIVE);
    bool is_listing = trip->method != NULL && trip->arrive != NULL &&
                      trip->method->ask == HARDTACK__KVLOG__ASK__WHAT_RANGE;
    bool is_renewal = is_news && trip->method->command != 0;

    return trip->at_ms <= now_ms &&
           (!is_renewal || !world.nodes[trip->from->index].cannot_renew) &&
           (!is_listing || !world.nodes[trip->from->index].cannot_list) &&
           world.nodes[trip->from->index].stalled_ms <= now_ms &&
           (!is_news || world.nodes[trip->from->index].blind_ms <= now_ms);
}

void way_step(void)
{
    Hardtack__Kvlog__Tick tick = HARDTACK__KVLOG__TICK__INIT;

    if (hts_kv_due_ms(kv) <= store_ms()) {
        apply(HARDTACK__KVLOG__COMMAND__OP_TICK, &tick);
    }
    for (struct hte_queue_node *s = trips.first, *next; s != NULL; s = next) {
        next = s->next;
        if (is_due((struct trip *)s)) {
            trip_step((struct trip *)s);
        }
    }
}
