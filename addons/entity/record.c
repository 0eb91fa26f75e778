/* SPDX-License-Identifier: Apache-2.0 */
/* record.c - an entity and its storage: one read, and then one write at a time.
 * What changes during a write goes into the next.
 *
 * A write whose outcome is unknown is repeated with the same bytes.  The entity
 * stays in memory until the outcome is known or the token is given up.  So no
 * other write has the same token and number, and HT_EEXIST means "done". */
#include "addons/entity/hub.h"
#include "proto/pb.h"

/* The store must still have room for the lease's requests. */
#define IO_MAX        512
#define IO_BYTES_MAX  ((size_t)16 << 20)
#define RECORD_MAX    (((size_t)1 << 20) - 64)
#define ANSWER_BYTES  60   /* at most, without its data */
#define PACKED_MAX    1024 /* larger fields are not worth their memory twice */
#define FIELD_POSTS   2    /* of a Record */
#define FIELD_ANSWERS 3

typedef Hardtack__Hub__Record Stored;

/* ---- as bytes ----------------------------------------------------------- */

/* A letter would take up to a half more memory. */
bool hte_record_set_state(struct hte_entity *e, ProtobufCBinaryData state)
{
    uint8_t *data = realloc(e->state.data, state.len + 1);

    if (data == NULL) {
        return false;
    }
    if (state.len > 0) {
        memcpy(data, state.data, state.len);
    }
    e->state.data = data;
    e->state.len = state.len;
    return true;
}

/* Returns when the stage's last stored answer expires, but at least due_ms. */
static uint64_t last_answer_ms(const struct hte_queue *stage, uint64_t due_ms)
{
    for (struct hte_seat *s = stage->first; s != NULL; s = s->next) {
        const struct hte_job *job = HTE_JOB(s, in_stage);

        if (job->durable && !job->answer.of_post &&
            job->answer.at_ms + HTE_ANSWER_MS > due_ms) {
            due_ms = job->answer.at_ms + HTE_ANSWER_MS;
        }
    }
    return due_ms;
}

uint64_t hte_record_due(const struct hte_entity *e)
{
    const struct hte_post *post = hte_post_earliest(e);

    if (post != NULL) {
        return post->is->due_ms > 0 ? post->is->due_ms : 1;
    }
    /* A forgotten entity is written once more, without its answers. */
    return e->state.len == 0
               ? last_answer_ms(&e->held, last_answer_ms(&e->done, 0))
               : 0;
}

static void add_field(struct hti_bytes *out,
                      uint32_t field,
                      const ProtobufCMessage *message)
{
    uint32_t key = HTI_PB_KEY(field, HTI_PB_LEN);
    size_t len = protobuf_c_message_get_packed_size(message);
    uint8_t *at = hti_bytes_add(out, hti_pb_bytes_size(key, len));

    if (at != NULL) {
        (void)protobuf_c_message_pack(message, hti_pb_put_uint(at, key, len));
    }
}

/* Each write has all posts and answers again.  To pack one takes twenty times
 * as long as to copy it, so that is done only after it has changed. */
static void add_packed(struct hti_bytes *out,
                       uint32_t field,
                       const ProtobufCMessage *message,
                       struct hte_packed **packed)
{
    size_t at = out->len, len;

    if (*packed != NULL) {
        hti_bytes_put(out, (*packed)->data, (*packed)->len);
        return;
    }
    add_field(out, field, message);
    len = out->len - at;
    if (!out->failed && len <= PACKED_MAX &&
        (*packed = hti_alloc(sizeof(**packed) + len)) != NULL) {
        (*packed)->len = len;
        memcpy((*packed)->data, out->data + at, len);
    }
}

/* The newest come first.  *room is for the answers' data. */
static void
add_answers(struct hti_bytes *out, const struct hte_queue *stage, size_t *room)
{
    for (struct hte_seat *s = stage->last; s != NULL; s = s->previous) {
        struct hte_job *job = HTE_JOB(s, in_stage);

        if (job->durable && job->answer.data.len <= *room) {
            *room -= job->answer.data.len;
            add_packed(out, FIELD_ANSWERS, &job->answer.base, &job->packed);
        } else if (job->durable) {
            Answer answer = job->answer;

            answer.left_out = true;
            answer.data.len = 0;
            add_field(out, FIELD_ANSWERS, &answer.base);
        }
    }
}

static void pack(const struct hte_entity *e, struct hti_bytes *out)
{
    Stored stored = HARDTACK__HUB__RECORD__INIT;
    struct hte_post *post;
    size_t room;

    stored.state = e->state;
    stored.last_post = e->last_post;
    stored.released = e->released;
    stored.epoch = e->type->epoch;
    if (hti_bytes_add(out, hardtack__hub__record__get_packed_size(&stored)) !=
        NULL) {
        (void)hardtack__hub__record__pack(&stored, out->data);
    }
    HTE_POSTS_EACH (post, e) {
        add_packed(out, FIELD_POSTS, &post->is->base, &post->packed);
    }
    room = RECORD_MAX -
           hte_min(out->len + ANSWER_BYTES * (e->done.count + e->held.count),
                   RECORD_MAX);
    add_answers(out, &e->held, &room);
    add_answers(out, &e->done, &room);
}

static bool take_stored(struct hte_entity *e, Stored *stored)
{
    bool good = stored->n_posts <= HTE_POSTS_MAX &&
                stored->n_answers <= RECORD_MAX / ANSWER_BYTES;

    e->last_post = stored->last_post;
    e->released = stored->epoch == e->type->epoch ? stored->released : 0;
    for (size_t i = 0; good && i < stored->n_posts; i++) {
        good = hte_post_add(e, stored->posts[i]);
        stored->posts[i] = NULL;
    }
    for (size_t i = stored->n_answers; good && i-- > 0;) {
        good = hte_once_restore(e, stored->answers[i]);
    }
    return good && hte_record_set_state(e, stored->state);
}

/* A record that cannot be read is never written over. */
static void load(struct hte_entity *e, const ht_entity_record *record)
{
    Stored *stored = record != NULL
                         ? hardtack__hub__record__unpack(NULL, record->data.len,
                                                         record->data.data)
                         : NULL;

    e->loaded = e->posts_marked = true;
    e->damaged = stored == NULL || !take_stored(e, stored);
    if (e->damaged) {
        hte_storage_failed(e->type, e->id, HT_ECORRUPT);
    } else {
        e->number = record->number;
        e->due_ms = record->due_ms;
    }
    hardtack__hub__record__free_unpacked(stored, NULL);
}

/* ---- the storage -------------------------------------------------------- */

static void mark_io(const struct hte_entity *e)
{
    hte_seat_move(&e->type->io->marked, &e->hub->marked_ios);
}

/* Returns whether the request was done, and its result is still needed. */
static bool io_ended(struct hte_entity *e, const char *what, ht_err err)
{
    e->in_io = false;
    e->type->io->count--;
    e->type->io->bytes -= e->writing.len;
    mark_io(e);
    hte_entity_mark(e);
    if (e->shard == NULL || err == HT_OK) {
        return e->shard != NULL;
    }
    hte_storage_failed(e->type, what, err);
    e->io_retry_ms = hte_now(e->hub) + HTE_RETRY_MS;
    if (err == HT_EDENIED) {
        hte_shard_lose(e->shard);
    }
    return false;
}

static void
on_read(void *arg, ht_err err, const ht_entity_record *records, size_t count)
{
    static const ht_entity_record none;

    if (io_ended(arg, "read", err == HT_ECORRUPT ? HT_OK : err)) {
        load(arg, err != HT_OK ? NULL : count > 0 ? records : &none);
    }
}

static void
on_written(void *arg, ht_err err, const ht_entity_record *records, size_t count)
{
    struct hte_entity *e = arg;

    (void)records;
    (void)count;
    if (io_ended(e, "write", err == HT_EEXIST ? HT_OK : err)) {
        e->number++;
        e->due_ms = e->writing_due_ms;
        e->stored_version = e->writing_version;
        hte_posts_stored(e);
        e->type->n.changes++;
        e->type->n.kept_us += (hte_now(e->hub) - e->writing_ms) * 1000;
        hti_bytes_fini(&e->writing);
    }
}

static void write_record(struct hte_entity *e, const ht_entity_shard *right)
{
    const ht_entity_type *spec = &e->type->spec;

    if (e->writing_version == e->stored_version || e->writing.failed) {
        hti_bytes_fini(&e->writing);
        pack(e, &e->writing);
        e->writing_version = e->version;
        e->writing_due_ms = hte_record_due(e);
        e->writing_ms = hte_now(e->hub);
    }
    e->type->io->bytes += e->writing.len;
    if (e->writing.failed) {
        on_written(e, HT_ENOMEM, NULL, 0);
        return;
    }
    spec->storage->write(spec->storage_arg, e->hub->self, right,
                         &(ht_entity_record){e->id,
                                             e->number + 1,
                                             {e->writing.data, e->writing.len},
                                             e->writing_due_ms,
                                             e->due_ms},
                         on_written, e);
}

static void begin_io(struct hte_entity *e)
{
    ht_entity_shard right = hte_shard_right(e->shard);
    /* One of the requests that wait for it has it in its trace. */
    struct hte_seat *cause = e->loaded ? e->held.last : e->waiting.first;
    bool traced =
        cause != NULL && hte_trace_enter(HTE_JOB(cause, in_stage)->trace);

    hte_seat_move(&e->for_io, NULL);
    e->in_io = true;
    e->type->io->count++;
    if (e->loaded) {
        write_record(e, &right);
    } else {
        e->type->spec.storage->read(e->type->spec.storage_arg, e->hub->self,
                                    &right, e->id, on_read, e);
    }
    hte_trace_leave(traced);
}

bool hte_record_next(struct hte_hub *hub)
{
    while (hub->marked_ios.count > 0) {
        struct hte_io *io =
            HTE_OWNER_OF(hub->marked_ios.first, struct hte_io, marked);

        if (io->waiting.count > 0 && io->count < IO_MAX &&
            io->bytes < IO_BYTES_MAX) {
            begin_io(
                HTE_OWNER_OF(io->waiting.first, struct hte_entity, for_io));
            return true;
        }
        hte_seat_move(&io->marked, NULL);
    }
    return false;
}

void hte_record_step(struct hte_entity *e)
{
    if (!e->in_io && (!e->loaded || e->version > e->stored_version) &&
        (e->io_retry_ms == 0 || hte_now(e->hub) >= e->io_retry_ms)) {
        hte_seat_move(&e->for_io, &e->type->io->waiting);
        mark_io(e);
    }
}
