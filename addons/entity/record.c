/* SPDX-License-Identifier: Apache-2.0 */
/* record.c - an entity and its storage: one read, and then one write at a time.
 * What changes during a write goes into the next.
 *
 * A write whose outcome is unknown is repeated with the same bytes.  The entity
 * stays in memory until the outcome is known or the token is given up.  So no
 * other write has the same token, number and piece, and HT_EEXIST means "done".
 */
#include "addons/entity/hub.h"

/* The store must still have room for the lease's requests. */
#define IO_MAX        512
#define IO_BYTES_MAX  ((size_t)16 << 20)
#define RECORD_MAX    (((size_t)1 << 20) - 64)
#define ANSWER_BYTES  60 /* at most, without its data */
#define FIELD_POSTS   2  /* of a Record */
#define FIELD_ANSWERS 3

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
    hte_piece_note_state(e);
    return true;
}

static uint64_t expires_ms(const struct hte_job *job, uint64_t least_ms)
{
    return job != NULL && job->durable && !job->answer.of_post &&
                   job->answer.at_ms + HTE_ANSWER_MS > least_ms
               ? job->answer.at_ms + HTE_ANSWER_MS
               : least_ms;
}

/* When the last stored answer expires; 0: none does.  If clocks differ, the
 * oldest of a class may expire after the newest, which waits for it. */
static uint64_t last_answer_ms(const struct hte_entity *e)
{
    uint64_t last_ms = 0;

    for (struct hte_seat *s = e->held.first; s != NULL; s = s->next) {
        last_ms = expires_ms(HTE_JOB(s, in_stage), last_ms);
    }
    for (enum hte_class which = HTE_DURABLE_EMPTY; which <= HTE_KEYED;
         which++) {
        last_ms = expires_ms(hte_job_oldest(e, which), last_ms);
        last_ms = expires_ms(hte_job_newest(e, which), last_ms);
    }
    return last_ms;
}

uint64_t hte_record_due(const struct hte_entity *e)
{
    const struct hte_post *post = hte_post_earliest(e);

    if (post != NULL) {
        return post->is->due_ms > 0 ? post->is->due_ms : 1;
    }
    /* A forgotten entity is written once more, without its answers. */
    return e->state.len == 0 ? last_answer_ms(e) : 0;
}

/* A whole record while it is packed. */
struct packing {
    struct hti_bytes *out;
    size_t room; /* for the data of answers */
    uint32_t places;
};

static void add_answer(struct packing *p, struct hte_job *job)
{
    Answer answer = job->answer;

    if (answer.data.len > p->room) {
        answer.left_out = true;
        answer.data.len = 0;
    }
    p->room -= answer.data.len;
    job->place = (struct hte_place){
        ++p->places, hte_add_field(p->out, FIELD_ANSWERS, &answer.base)};
}

/* Merges the classes that are stored, so that the newest comes first. */
static void add_done(struct packing *p, const struct hte_entity *e)
{
    struct hte_job *next[HTE_OF_POST + 1] = {NULL};

    for (enum hte_class which = HTE_DURABLE_EMPTY; which <= HTE_OF_POST;
         which++) {
        next[which] = hte_job_newest(e, which);
    }
    for (;;) {
        struct hte_job *job = NULL;

        for (size_t i = HTE_DURABLE_EMPTY; i <= HTE_OF_POST; i++) {
            if (next[i] != NULL &&
                (job == NULL || next[i]->order > job->order)) {
                job = next[i];
            }
        }
        if (job == NULL) {
            return;
        }
        add_answer(p, job);
        next[job->age_class] = hte_job_older(job);
    }
}

/* The newest answers come first, and so keep their data if room is short. */
static void pack_whole(struct hte_entity *e, const Stored *head)
{
    struct packing p = {.out = &e->writing};
    struct hte_post *post;
    uint32_t held = 0;

    if (hti_bytes_add(p.out, hardtack__hub__record__get_packed_size(head)) !=
        NULL) {
        (void)hardtack__hub__record__pack(head, p.out->data);
    }
    HTE_POSTS_EACH (post, e) {
        post->place = (struct hte_place){
            ++p.places, hte_add_field(p.out, FIELD_POSTS, &post->is->base)};
    }
    p.room =
        RECORD_MAX -
        hte_min(p.out->len + ANSWER_BYTES * (e->done.count + e->held.count),
                RECORD_MAX);
    for (struct hte_seat *s = e->held.last; s != NULL; s = s->previous) {
        if (HTE_JOB(s, in_stage)->durable) {
            add_answer(&p, HTE_JOB(s, in_stage));
            held++;
        }
    }
    add_done(&p, e);
    hte_piece_drop(e);
    /* The held answers are mostly gone by the next write. */
    if (p.places - held >= e->hub->pieces_from && !p.out->failed &&
        e->type->spec.storage->append != NULL) {
        hte_piece_begin(e, p.places, p.out->len);
    }
}

static void pack(struct hte_entity *e)
{
    Stored head = HARDTACK__HUB__RECORD__INIT;

    head.state = e->state;
    head.last_post = e->last_post;
    head.released = e->released;
    head.epoch = e->type->epoch;
    hti_bytes_fini(&e->writing);
    e->appending = hte_piece_pack(e, head, &e->writing);
    if (!e->appending) {
        pack_whole(e, &head);
    }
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
static void load(struct hte_entity *e,
                 ht_err err,
                 const ht_entity_record *records,
                 size_t count)
{
    Stored *stored = err == HT_OK ? hte_pieces_join(records, count) : NULL;

    e->loaded = e->posts_marked = true;
    e->damaged = stored == NULL || !take_stored(e, stored);
    if (e->damaged) {
        hte_storage_failed(e->type, e->id, HT_ECORRUPT);
    } else if (count > 0) {
        e->number = records->number;
        e->pieces = (uint32_t)count - 1;
        e->due_ms = records[count - 1].due_ms;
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
    if (io_ended(arg, "read", err == HT_ECORRUPT ? HT_OK : err)) {
        load(arg, err, records, count);
    }
}

static void
on_written(void *arg, ht_err err, const ht_entity_record *records, size_t count)
{
    struct hte_entity *e = arg;

    (void)records;
    (void)count;
    if (io_ended(e, "write", err == HT_EEXIST ? HT_OK : err)) {
        e->number += !e->appending;
        e->pieces = e->appending ? e->pieces + 1 : 0;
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
        pack(e);
        e->writing_version = e->version;
        e->writing_due_ms = hte_record_due(e);
        e->writing_ms = hte_now(e->hub);
    }
    e->type->io->bytes += e->writing.len;
    if (e->writing.failed) {
        on_written(e, HT_ENOMEM, NULL, 0);
        return;
    }
    (e->appending ? spec->storage->append : spec->storage->write)(
        spec->storage_arg, e->hub->self, right,
        &(ht_entity_record){.id = e->id,
                            .number = e->number + !e->appending,
                            .data = {e->writing.data, e->writing.len},
                            .due_ms = e->writing_due_ms,
                            .was_due_ms = e->due_ms,
                            .pieces = e->pieces + e->appending,
                            .appendable = e->piece != NULL},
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
