/* SPDX-License-Identifier: Apache-2.0 */
/* once.c - the answers that an entity remembers, so that nothing is done twice.
 *
 * An answer is found by its front and number, until a later request says that
 * the front has it.  No copy of the request can arrive after that: a host takes
 * only what was sent with its own token, and that comes in order.
 *
 * It is also found by its key: a caller's for ten minutes, a post's until its
 * sender releases it.  A former owner of the sender may send the post after
 * that, but only with a revision below the token of the one that released it.
 */
#include <sodium.h>

#include "addons/entity/hub.h"

#define KEYS_MAX 256 /* of callers */
/* Each write has the stored answers again, so the older ones lose their data.
 */
#define KEYED_BYTES_MAX   ((size_t)64 << 10)
#define DURABLE_BYTES_MAX ((size_t)1 << 20)
/* Of the answers that an idle entity keeps in memory, and all of a node.  The
 * packed copies of small stored answers (record.c) take as much again. */
#define IDLE_BYTES_MAX ((size_t)256 << 10)
#define NODE_BYTES_MAX ((size_t)64 << 20)

void hte_once_set_key(struct hte_job *job, const char *key)
{
    if (key[0] != '\0') {
        (void)crypto_generichash(job->hash, sizeof(job->hash),
                                 (const uint8_t *)key, strlen(key), NULL, 0);
        job->answer.key = (ProtobufCBinaryData){sizeof(job->hash), job->hash};
        job->answer.of_post = job->kind != KIND(CALL);
    }
}

static void drop_key(struct hte_entity *e, struct hte_job *job)
{
    hte_index_drop_key(e, job);
    job->answer.key.len = 0;
    job->answer.of_post = false;
    hte_packed_drop(&job->packed);
}

static void
set_answer(struct hte_entity *e, struct hte_job *job, const Answer *answer)
{
    hte_job_answer(e, job, (ht_err)answer->err, hte_bytes(answer->data));
    job->answer.left_out = answer->left_out;
    job->durable = true;
    job->answer.at_ms = answer->at_ms;
    if (answer->key.len == sizeof(job->hash)) {
        job->answer.key = (ProtobufCBinaryData){
            sizeof(job->hash),
            memcpy(job->hash, answer->key.data, sizeof(job->hash))};
        job->answer.of_post = answer->of_post;
        hte_index_add_key(e, job);
    }
}

struct hte_job *hte_once_add(struct hte_entity *e, const Answer *answer)
{
    Request request = HARDTACK__HUB__REQUEST__INIT;
    struct hte_job *job;

    request.front = answer->front;
    request.number = answer->number;
    job = hte_job_new(e, &request, (ht_ref){0});
    if (job != NULL) {
        set_answer(e, job, answer);
        hte_seat_move(&job->in_stage, &e->done);
        e->sweep_ms = 0;
    }
    return job;
}

bool hte_once_restore(struct hte_entity *e, const Answer *answer)
{
    struct hte_job *job = hte_job_find(e, answer->front, answer->number);

    if (job == NULL) {
        return hte_once_add(e, answer) != NULL;
    }
    set_answer(e, job, answer);
    e->type->n.repeated++;
    return true;
}

static bool front_has(const Answer *answer, const struct hte_job *by)
{
    return answer->front == by->answer.front &&
           (answer->number < by->first || (answer->number > by->previous &&
                                           answer->number < by->answer.number));
}

/* An answer with a key stays, but only for that key. */
static void
forget_from(struct hte_entity *e, const struct hte_job *by, uint64_t number)
{
    for (struct hte_job *job = hte_job_from(e, by->answer.front, number), *next;
         job != NULL && front_has(&job->answer, by); job = next) {
        next = hte_job_next(job);
        if (job->in_stage.queue == &e->done && job->answer.key.len > 0) {
            hte_index_drop_number(e, job);
        } else if (job->in_stage.queue == &e->done) {
            hte_job_free(e, job);
        }
    }
}

static bool can_be_found(const struct hte_job *job)
{
    return job->arrival != 0 || job->answer.key.len > 0;
}

/* *newer is the size of the newer answers of its kind. */
static void
trim(struct hte_entity *e, struct hte_job *job, size_t *newer, size_t max)
{
    if (*newer > max) {
        hte_job_leave_out(e, job);
    }
    *newer += job->letter != NULL ? job->letter->data.len : 0;
}

static void sweep_when_old(struct hte_entity *e, const struct hte_job *job)
{
    e->sweep_ms = hte_min(e->sweep_ms, job->answer.at_ms + HTE_ANSWER_MS);
}

/* This checks all answers.  So it runs only when one has become old, or after a
 * durable answer, whose write has packed them all anyway. */
static void sweep(struct hte_entity *e, uint64_t wall_ms)
{
    size_t keys = 0, keyed = 0, durable = 0;

    e->sweep_ms = wall_ms + HTE_ANSWER_MS;
    for (struct hte_seat *s = e->done.last, *next; s != NULL; s = next) {
        struct hte_job *job = HTE_JOB(s, in_stage);
        const Answer *answer = &job->answer;

        next = s->previous;
        if (answer->of_post) {
            hte_job_leave_out(e, job);
            continue;
        }
        if (answer->key.len > 0 && ++keys > KEYS_MAX) {
            drop_key(e, job);
        }
        if (answer->at_ms + HTE_ANSWER_MS <= wall_ms || !can_be_found(job)) {
            hte_job_free(e, job);
            continue;
        }
        sweep_when_old(e, job);
        if (answer->key.len > 0) {
            trim(e, job, &keyed, KEYED_BYTES_MAX);
        } else if (job->durable) {
            trim(e, job, &durable, DURABLE_BYTES_MAX);
        }
    }
}

void hte_once_forget(struct hte_entity *e, const struct hte_job *by)
{
    uint64_t wall_ms = ht_wall_ms(e->hub->node);

    if (by != NULL) {
        forget_from(e, by, 0);
        forget_from(e, by, by->previous + 1);
    }
    if (by == NULL || wall_ms >= e->sweep_ms) {
        sweep(e, wall_ms);
    }
}

/* What is not durable may be forgotten all together, as it is in sleep. */
void hte_once_shrink(struct hte_entity *e)
{
    if (e->waiting.count + e->running.count + e->held.count > 0 ||
        (e->answers_bytes <= IDLE_BYTES_MAX &&
         e->hub->answers_bytes <= NODE_BYTES_MAX)) {
        return;
    }
    for (struct hte_seat *s = e->done.first, *next; s != NULL; s = next) {
        next = s->next;
        HTE_JOB(s, in_stage)->chain = 0;
        if (!HTE_JOB(s, in_stage)->durable) {
            hte_job_free(e, HTE_JOB(s, in_stage));
        }
    }
    hte_once_forget(e, NULL);
}

static void
release(struct hte_entity *e, const struct hte_job *job, struct hte_job *twin)
{
    e->version += twin != NULL || job->revision > e->released;
    e->released = job->revision > e->released ? job->revision : e->released;
    if (twin != NULL) {
        drop_key(e, twin);
        twin->durable = false;
        sweep_when_old(e, twin);
        if (!can_be_found(twin)) {
            hte_job_free(e, twin);
        }
    }
}

bool hte_once_answer(struct hte_entity *e,
                     struct hte_job *job,
                     struct hte_job *twin)
{
    if (job->kind == KIND(RELEASE)) {
        release(e, job, twin);
        hte_job_answer(e, job, HT_OK, (ht_bytes){0});
    } else if (twin != NULL) {
        e->type->n.repeated++;
        hte_job_answer(e, job, (ht_err)twin->answer.err,
                       hte_bytes(twin->answer.data));
        job->answer.left_out = twin->answer.left_out;
    } else if (job->answer.of_post && job->revision < e->released) {
        hte_job_answer(e, job, HT_EEXPIRED,
                       hte_text("the sender may have moved"));
    } else {
        return false;
    }
    return true;
}

/* Earlier calls of the front that have changed nothing must not be done again
 * either: they would then come after this one.  Returns true if it stops at an
 * earlier change, which has made the answers before it durable. */
static bool keep_earlier(const struct hte_queue *stage,
                         const struct hte_job *job)
{
    for (struct hte_seat *s = stage->last; s != NULL; s = s->previous) {
        struct hte_job *other = HTE_JOB(s, in_stage);

        if (other->answer.front == job->answer.front) {
            other->durable |= other->kind <= KIND(CAST);
            if (other->keeps) {
                return true;
            }
        }
    }
    return false;
}

void hte_once_remember(struct hte_entity *e, struct hte_job *job, bool changed)
{
    job->answer.at_ms = ht_wall_ms(e->hub->node);
    if (!changed || job->posting ||
        (job->kind == KIND(POST) && job->answer.err != HT_OK)) {
        drop_key(e, job);
        return;
    }
    job->durable = true;
    e->version++;
    if (job->previous != 0) {
        if (!keep_earlier(&e->held, job)) {
            (void)keep_earlier(&e->done, job);
        }
        job->keeps = true;
    }
}
