/* SPDX-License-Identifier: Apache-2.0 */
/* request.c - takes a request for an entity through its stages on the node that
 * owns the entity.  A request is a call, a cast or a post (a durable message).
 *
 * 1. It is *waiting* until the entity can take it.
 * 2. It is *running* while the entity's actor handles it.
 * 3. Its answer is *held* until the entity's changes are stored, and until this
 *    node is sure that it still owns the entity.
 * 4. It is *done*, but stays in memory for as long as the caller's node may
 * send it again, so that it is not handled twice (dedupe.c). */
#include "addons/entity/front/front.h"
#include "addons/entity/host/host.h"
#include "addons/entity/host/shed.h"
#include "addons/entity/placement/placement.h"
#include "addons/entity/subprocess/parent/isolation.h"

/* The limit for the memory of all requests that wait on a node. */
#define BYTES_MAX ((size_t)256 << 20)
/* These three limits ensure that a record has room for the numbers of all
 * answers. */
#define RUNNING_MAX       1024
#define HELD_MAX          1024
#define DONE_MAX          2048
#define ANSWERS_BYTES_MAX ((size_t)16 << 20)
/* The actor is ended if it does not answer in time.  It gets at least this
 * long, so that a caller's short timeout does not end it.  A handler that heeds
 * cancels may still stop earlier. */
#define RUN_MIN_MS 6000
/* The calls that a handler makes time out this much earlier than the handler,
 * so that it can still answer. */
#define GRACE_MS 1000

static void set_stage(struct hte_entity *e,
                      struct hte_request *request,
                      struct hte_queue *stage)
{
    if (request->in_stage.queue == &e->running) {
        hte_index_drop_tag(e, request);
    } else if (stage == &e->running) {
        hte_index_add_tag(e, request);
        hte_index_add_key(e, request);
    }
    if (request->senior && stage != &e->running && stage != &e->waiting) {
        hte_gate_dismiss(e, request);
    }
    hte_queue_move(&request->in_stage, stage);
    hte_index_set_age(e, request);
    hte_queue_move(&request->in_type,
                   stage == &e->waiting ? &e->type->waiting : NULL);
}

/* ---- arriving ------------------------------------------------------------ */

/* Idle entities keep letters and requests, which must not grow for a rare
 * trace. */
static struct hte_letter *call_letter(const Request *message,
                                      const ht_trace *trace)
{
    size_t len = message->args.len,
           more = trace->hops != 0 ? sizeof(*trace) : 0;
    struct hte_letter *letter = hte_letter_new(HTE_CALL, 0, message->method,
                                               (ht_bytes){NULL, len + more});

    if (letter != NULL && len > 0) {
        memcpy(letter->data.data, message->args.data, len);
    }
    if (letter != NULL && more > 0) {
        memcpy(letter->data.data + len, trace, more);
        letter->data.len = len;
        letter->call.traced = true;
    }
    return message->user[0] != '\0' || message->vouched
               ? hte_letter_add_user(letter, message->user)
               : letter;
}

/* A repetition may have been done by another host, or before its caller lost
 * the answer.  HT_EOVERLOAD would say that it was not. */
static bool may_be_shed(const Request *message)
{
    return message->kind == KIND(CALL) && message->timeout_ms != HT_INFINITE &&
           !message->repeated && message->age_ms == 0;
}

struct hte_request *
hte_request_new(struct hte_entity *e, const Request *message, ht_ref from)
{
    ht_trace trace = ht_trace_current();
    struct hte_letter *letter = call_letter(message, &trace);
    struct hte_request *request =
        letter != NULL ? hti_alloc(sizeof(*request)) : NULL;
    uint64_t now_ms = hte_now(e->manager);

    if (request == NULL) {
        ht_letter_free(letter);
        return NULL;
    }
    letter->call.from = from;
    letter->call.cast = hte_is_cast(&e->type->spec, message->method,
                                    message->kind == KIND(CAST));
    *request = (struct hte_request){
        .kind = message->kind,
        .answer = HARDTACK__HUB__ANSWER__INIT,
        .letter = letter,
        .first = message->first,
        .previous = message->previous,
        .revision =
            message->kind == KIND(UNPOST) ? message->post : message->revision,
        .run_ms = (uint32_t)hte_min(message->run_ms, HTE_POST_MS_MAX),
        .keep = (uint8_t)(message->kind == KIND(POST) ? message->keep
                                                      : KEEP(CHANGE)),
        .caller = (uint16_t)(hti_overload_caller(from.node, from.pid) << 1 | 1),
        .arrived_ms = now_ms,
        .age_ms = message->age_ms,
        .shed_ms = may_be_shed(message) ? message->timeout_ms : 0,
        .deadline_ms = message->timeout_ms == HT_INFINITE
                           ? UINT64_MAX
                           : now_ms + message->timeout_ms,
        .size = sizeof(*request) + strlen(message->method) +
                strlen(message->user) + message->args.len};
    if (trace.hops != 0 &&
        (request->trace = hti_alloc(sizeof(trace))) != NULL) {
        *request->trace = trace;
    }
    request->answer.front = message->front;
    request->answer.number = message->number;
    hte_dedupe_set_key(request, message->key);
    e->manager->requests_bytes += request->size;
    hte_index_add_number(e, request);
    set_stage(e, request, &e->waiting);
    return request;
}

void hte_reply(struct hte_manager *manager, ht_call call, const Reply *reply)
{
    ht_args args = HT_REPLY_INIT;

    ht_args_message(&args, &reply->base);
    (void)ht_args_reply(manager->self, call, &args);
}

static void
tell(struct hte_entity *e, struct hte_request *request, Verdict verdict)
{
    Reply reply = HARDTACK__HUB__REPLY__INIT;

    reply.verdict = verdict;
    if (verdict == VERDICT(TAKEN) && request->answer.left_out &&
        request->answer.err == HT_OK) {
        reply.err = HT_EFAILED;
        reply.data = hte_binary(
            hti_bytes_of("it was done, but its answer was too large to keep"));
    } else if (verdict == VERDICT(TAKEN)) {
        reply.err = request->answer.err;
        reply.data = request->answer.data;
        reply.trial =
            hte_dedupe_is_final(request) ? TRIAL(FINAL) : (Trial)request->trial;
    }
    if (request->pending != NULL) {
        hte_pending_answered(request->pending, &reply);
    } else if (request->call.id != 0) {
        uint32_t sender = hte_send_for(e->id);

        hte_reply(e->manager, request->call, &reply);
        (void)ht_send_as(sender);
        request->call.id = 0;
    }
}

/* A request must not overtake an earlier one that was lost or refused. */
static bool is_in_order(const struct hte_entity *e, const Request *message)
{
    const struct hte_request *before =
        message->previous != 0
            ? hte_request_find(e, message->front, message->previous)
            : NULL;

    return message->previous == 0 ||
           (before != NULL && hte_request_is_chained(e, before));
}

static bool is_full(struct hte_entity *e)
{
    bool full = e->waiting.count >= e->type->spec.waiting_max ||
                e->manager->requests_bytes >= BYTES_MAX;

    if (full) {
        e->type->n.refused_waiting++;
    }
    return full;
}

static Verdict admit(struct hte_entity *e,
                     const Request *message,
                     ht_ref from,
                     const struct hte_caller *other,
                     ht_call call,
                     struct hte_request **ret_request)
{
    struct hte_request *request =
        message->repeated ? hte_request_find(e, message->front, message->number)
                          : NULL;
    bool is_new = request == NULL;

    if (is_new && is_full(e)) {
        return VERDICT(FULL);
    }
    if (!is_in_order(e, message) ||
        (request != NULL && request->pending != NULL)) {
        return VERDICT(AGAIN);
    }
    if (request != NULL) {
        e->type->n.repeated++;
        tell(e, request, VERDICT(AGAIN)); /* closes the earlier attempt */
        if (request->in_stage.queue == &e->done) {
            request->keeps = false;
            set_stage(e, request, &e->held);
        }
    } else if ((request = hte_request_new(e, message, from)) != NULL) {
        hte_shed_backdate(e, request, call, other == NULL);
    }
    if (request != NULL && other != NULL &&
        (is_new || message->generation > request->generation)) {
        request->sender = other->from;
        request->generation = message->generation;
    }
    *ret_request = request;
    return request != NULL ? VERDICT(TAKEN) : VERDICT(FULL);
}

Verdict hte_request_take(struct hte_manager *manager,
                         const Request *message,
                         ht_ref from,
                         const struct hte_caller *other,
                         struct hte_pending_call *pending)
{
    struct hte_shard *shard = pending != NULL
                                  ? pending->call_queue->shard
                                  : hte_shard_find(manager, message->name);
    struct hte_entity *e;
    ht_call call = other != NULL     ? other->call
                   : pending != NULL ? pending->caller.call
                                     : (ht_call){0};
    struct hte_request *request = NULL;
    Verdict verdict;

    if (shard == NULL || shard->state != HTE_OPEN ||
        shard->held != message->token || shard->type->pause.since != 0) {
        return VERDICT(AGAIN);
    }
    e = hte_entity_get(shard, strchr(message->name, '/') + 1);
    verdict = e != NULL ? admit(e, message, from, other, call, &request)
                        : VERDICT(FULL);
    if (request != NULL) {
        if (request->kind <= KIND(CAST)) {
            manager->called_ms = hte_now(manager);
        }
        request->chain = e->chain;
        request->call = other != NULL ? other->call : (ht_call){0};
        request->pending = pending;
        if (pending != NULL) {
            pending->request = request;
        }
        e->probes = 0;
        hte_queue_move(&e->activity, &e->type->busy);
    }
    return verdict;
}

/* A cancelled request that waits keeps its place, because later requests name
 * it as their predecessor.  With interleave, the changes of other calls can
 * make its answer durable.  So a running call with an idempotency key is then
 * not cancelled, or its repetitions would get HT_ECANCELLED. */
void hte_request_cancel(struct hte_manager *manager,
                        const Request *message,
                        ht_ref sender)
{
    const struct hte_shard *shard = hte_shard_find(manager, message->name);
    struct hte_entity *e =
        shard != NULL ? hte_entity_find(shard->type, hte_id_of(message->name))
                      : NULL;
    struct hte_request *request =
        e != NULL ? hte_request_find(e, message->front, message->number) : NULL;

    if (request == NULL || request->kind != KIND(CALL) ||
        !ht_ref_equal(request->sender, sender)) {
        return;
    }
    request->deadline_ms = 0;
    if (request->in_stage.queue != &e->running ||
        (e->type->spec.interleave && request->answer.key.len > 0)) {
        return;
    }
    if (e->isolated != NULL) {
        hte_isolated_cancel(e, request->tag);
    } else {
        ht_layer_cancel(manager->node, e->actor, request->tag);
    }
}

/* ---- ending -------------------------------------------------------------- */

static void drop_letter(struct hte_entity *e, struct hte_request *request)
{
    e->manager->requests_bytes -= request->size;
    request->size = 0;
    if (request->letter != NULL && request->letter->kind == HTE_ANSWER) {
        e->answers_bytes -= request->letter->data.len;
        e->manager->answers_bytes -= request->letter->data.len;
    }
    ht_letter_free(request->letter);
    request->letter = NULL;
}

void hte_request_leave_out(struct hte_entity *e, struct hte_request *request)
{
    drop_letter(e, request);
    request->answer.left_out |= request->answer.data.len > 0;
    request->answer.data = (ProtobufCBinaryData){0};
    hte_dedupe_changed(e, request);
}

void hte_request_free(struct hte_entity *e, struct hte_request *request)
{
    if (request->post != NULL) {
        hte_post_returned(request->post);
    }
    hte_slot_leave(e->manager, &request->slot);
    drop_letter(e, request);
    hte_index_drop_number(e, request);
    hte_index_drop_key(e, request);
    set_stage(e, request, NULL);
    request->durable = false;
    hte_piece_note_answer(e, request);
    if (request->answer.base.n_unknown_fields > 0) {
        hte_unknown_free(&request->answer.base);
    }
    hti_free(request->trace);
    hti_free(request);
}

static void give_back(struct hte_entity *e, struct hte_request *request)
{
    tell(e, request, VERDICT(AGAIN));
    hte_request_free(e, request);
}

void hte_requests_return(struct hte_entity *e, struct hte_queue *stage)
{
    while (stage->count > 0) {
        give_back(e, HTE_REQUEST_OF(stage->first, in_stage));
    }
    e->chain++;
}

void hte_requests_rewind(struct hte_entity *e)
{
    size_t later = e->running.count > 0 ? e->waiting.count : 0;

    while (e->running.count > 0) {
        struct hte_request *request =
            HTE_REQUEST_OF(e->running.first, in_stage);

        request->shed_ms = 0; /* it may have been done */
        hte_index_drop_key(e, request);
        set_stage(e, request, &e->waiting);
    }
    while (later-- > 0) {
        hte_queue_move(hte_queue_pop(&e->waiting), &e->waiting);
    }
}

/* Calls that have only read are left to be done again.  So are calls whose
 * changes came after the refused write, unless an earlier part of the call may
 * be stored already. */
static bool needs_write(const struct hte_entity *e,
                        const struct hte_request *request)
{
    if (request->in_stage.queue == &e->running) {
        return request->changes != e->changes;
    }
    return (request->changed || request->kind > KIND(CAST)) &&
           request->kind != KIND(WHERE) &&
           request->version > e->stored_version &&
           (request->version <= e->writing_version || request->kept ||
            e->type->spec.interleave);
}

static void refuse_stage(struct hte_entity *e,
                         const struct hte_queue *stage,
                         bool full,
                         const char *why)
{
    for (struct hte_queue_node *s = stage->first, *next; s != NULL; s = next) {
        struct hte_request *request = HTE_REQUEST_OF(s, in_stage);
        /* HT_EOVERLOAD says that no part of the call was done. */
        bool in_parts = request->kept || e->type->spec.interleave;

        next = s->next;
        if (needs_write(e, request)) {
            request->answer.err = full && !in_parts ? HT_EOVERLOAD : HT_EFAILED;
            request->answer.data = hte_binary(hti_bytes_of(why));
            request->trial = TRIAL(UNTRIED);
            request->durable =
                false; /* the sender of a post must not give up */
            tell(e, request, VERDICT(TAKEN));
            hte_request_free(e, request);
        }
    }
}

void hte_requests_refuse(struct hte_entity *e, bool full, const char *why)
{
    refuse_stage(e, &e->held, full, why);
    refuse_stage(e, &e->running, full, why);
}

/* The changes of a cancelled call were dropped.  Others that came meanwhile,
 * such as those of init, must not make its repetitions get that answer. */
static bool has_changed(const struct hte_entity *e,
                        const struct hte_request *request,
                        const struct hte_letter *answer)
{
    return request->in_stage.queue == &e->running &&
           request->changes != e->changes &&
           (answer == NULL || answer->err != HT_ECANCELLED ||
            e->type->spec.interleave || request->kept);
}

/* Returns whether the handler of a post has failed.  A handler that has timed
 * out or crashed may have had its outside effects, so it has not. */
static bool is_failed_try(const struct hte_entity *e,
                          const struct hte_request *request,
                          const struct hte_letter *answer)
{
    return request->kind == KIND(POST) &&
           request->in_stage.queue == &e->running && answer != NULL &&
           answer->err != HT_OK && answer->err != HT_ETIMEDOUT &&
           answer->err != HT_ENODEDOWN;
}

void hte_request_end(struct hte_entity *e,
                     struct hte_request *request,
                     struct hte_letter *letter)
{
    bool is_dropped = request->kind == KIND(CALL) &&
                      request->in_stage.queue == &e->running &&
                      hte_shed_ended(e, request, letter);
    bool changed = !is_dropped && has_changed(e, request, letter);
    size_t bytes = letter != NULL ? letter->data.len : 0;

    request->trial =
        is_failed_try(e, request, letter) ? TRIAL(TRIED) : TRIAL(UNTRIED);
    drop_letter(e, request);
    request->letter = letter;
    e->answers_bytes += bytes;
    e->manager->answers_bytes += bytes;
    request->answer.err = letter != NULL ? letter->err : HT_EFAILED;
    request->answer.data =
        letter != NULL &&
                (request->kind != KIND(POST) || letter->err != HT_OK) &&
                request->kind != KIND(CAST)
            ? letter->data
            : (ProtobufCBinaryData){0};
    set_stage(e, request, &e->held);
    if (request->post != NULL) {
        hte_post_answered(request->post, (ht_err)request->answer.err,
                          hte_bytes(request->answer.data),
                          (Trial)request->trial);
    }
    hte_dedupe_remember(e, request, changed);
    request->changed = changed;
    request->version = e->version;
    request->check =
        e->type->spec.confirm && !changed ? e->shard->checks + 1 : 0;
    hte_entity_mark(e);
}

void hte_request_answer(struct hte_entity *e,
                        struct hte_request *request,
                        ht_err err,
                        ht_bytes data)
{
    struct hte_letter *letter = hte_letter_new(HTE_ANSWER, 0, "", data);

    if (letter != NULL) {
        letter->err = err;
    }
    hte_request_end(e, request, letter);
}

/* Sends a held answer, and returns true.  It returns false while the changes
 * before the answer are not stored or, with `confirm`, while the store has not
 * confirmed that this node owns the shard. */
static bool release(struct hte_entity *e, struct hte_request *request)
{
    if (request->version > e->stored_version) {
        return false;
    }
    if (request->check > e->shard->checked) {
        hte_queue_move(&e->for_check, &e->shard->unchecked);
        hte_shard_check(e->shard);
        return false;
    }
    tell(e, request, VERDICT(TAKEN));
    if (request->posting) {
        hte_request_free(e, request);
        return true;
    }
    if (request->answer.of_post && request->answer.data.len == 0) {
        drop_letter(e, request); /* the request may stay for long */
    }
    set_stage(e, request, &e->done);
    return true;
}

/* ---- beginning ----------------------------------------------------------- */

static void
run(struct hte_entity *e, struct hte_request *request, uint64_t now_ms)
{
    struct hte_letter *letter = request->letter;
    uint64_t ms = request->kind == KIND(CALL) ? request->deadline_ms - now_ms
                  : request->run_ms != 0      ? request->run_ms
                                              : HTE_POST_MS;

    request->tag = ++e->manager->last_tag << 1 |
                   (request->kind == KIND(POST) ? HTE_TAG_POST : 0);
    request->changes = e->changes;
    letter->number = request->tag;
    letter->call.timeout_ms =
        (uint32_t)hte_min(ms > RUN_MIN_MS ? ms : RUN_MIN_MS, HT_INFINITE);
    letter->call.grace_ms =
        ms < RUN_MIN_MS - GRACE_MS ? RUN_MIN_MS - (uint32_t)ms : GRACE_MS;
    if (request->kind == KIND(CALL)) {
        letter->call.deadline_ms = request->deadline_ms;
        letter->call.shed_ms = hte_shed_timeout(e, request);
    }
    e->number_before = e->manager->last_number;
    e->probe_ms = now_ms;
    e->probes = 0;
    e->handled++;
    e->type->n.calls++;
    set_stage(e, request, &e->running);
    if (e->isolated != NULL) {
        /* The request keeps its letter, to run again after a crash. */
        request->claimed = false;
        hte_isolated_send(e, letter);
    } else {
        request->letter = NULL;
        hte_instance_send(e->manager->node, e->actor, letter);
    }
}

/* The entity remembers too many answers.  So its waiting calls and casts go
 * back to their fronts, which say which answers they have received when they
 * send them again.  A post of another entity fails instead, because the release
 * that would free an answer may be queued behind it. */
static void make_room(struct hte_entity *e, struct hte_request *request)
{
    e->type->n.refused_answers++;
    if (request->kind == KIND(POST)) {
        hte_request_answer(
            e, request, HT_EOVERLOAD,
            hti_bytes_of("the entity remembers too many answers"));
        return;
    }
    for (struct hte_queue_node *s = e->waiting.first, *next; s != NULL;
         s = next) {
        next = s->next;
        if (HTE_REQUEST_OF(s, in_stage)->kind <= KIND(CAST)) {
            give_back(e, HTE_REQUEST_OF(s, in_stage));
        }
    }
    e->chain++;
}

/* From that request on, the first one of the front that waits; NULL: none. */
static struct hte_request *waiting_from(const struct hte_entity *e,
                                        struct hte_request *request,
                                        uint64_t front)
{
    for (; request != NULL && request->answer.front == front;
         request = hte_request_next(request)) {
        if (request->in_stage.queue == &e->waiting) {
            return request;
        }
    }
    return NULL;
}

/* Marks the waiting requests of a front, up to the last one that is not a call.
 * Without the marks, each of its calls would search them again. */
static void mark_staying(const struct hte_entity *e, struct hte_request *from)
{
    uint64_t front = from->answer.front;

    for (struct hte_request *request = from, *next; request != NULL;
         request = next) {
        next = waiting_from(e, hte_request_next(request), front);
        while (request->kind != KIND(CALL) && from != next) {
            from->stays = true;
            from = waiting_from(e, hte_request_next(from), front);
        }
    }
}

/* If the node link to a front has ended, that front is either dead or will send
 * its requests again, so its calls need not be begun.  But a request must not
 * be overtaken, and a cast would be lost with a dead front.  So either all
 * waiting requests of the front are returned, which happens only if they are
 * all calls, or none is. */
static bool return_orphans(struct hte_entity *e,
                           const struct hte_request *first)
{
    /* Senders cannot be compared: a hidden node has a new ref on each link. */
    uint64_t front = first->answer.front;
    struct hte_request *request, *next;

    if (ht_ref_is_none(first->sender) || first->stays ||
        ht_is_alive(e->manager->node, first->sender)) {
        return false;
    }
    request = waiting_from(e, hte_request_from(e, front, first->answer.number),
                           front);
    mark_staying(e, request);
    if (first->stays) {
        return false;
    }
    for (; request != NULL; request = next) {
        next = waiting_from(e, hte_request_next(request), front);
        give_back(e, request);
    }
    e->chain++;
    return true;
}

/* Has the entity's actor handle the request, and wakes the entity for that.
 * Returns false if the request must go on waiting. */
static bool
deliver(struct hte_entity *e, struct hte_request *request, uint64_t now_ms)
{
    if (e->isolated != NULL && hte_type_is_gone(e->type)) {
        hte_request_answer(e, request, HT_ENOPROC, hti_bytes_of(HTE_GONE_TEXT));
        return true;
    }
    if (e->isolated == NULL || !hte_gate_is_paused(e)) {
        if (e->isolated != NULL && !hte_gate_admits(e, request)) {
            return false;
        }
        if (!ht_ref_is_none(e->actor) || hte_entity_wake(e)) {
            run(e, request, now_ms);
            return true;
        }
    }
    if (e->failure == NULL) {
        return false;
    }
    hte_request_answer(e, request, HT_EFAILED, hte_bytes(e->failure->data));
    return true;
}

/* Begins a request that needs the entity's actor, unless it is too late for
 * that.  Returns false if the request must go on waiting. */
static bool begin_in_time(struct hte_entity *e, struct hte_request *request)
{
    uint64_t now_ms = hte_now(e->manager);
    bool is_wanted =
        now_ms < request->deadline_ms &&
        (request->pending == NULL || hte_pending_is_wanted(request->pending));

    if (hte_shed_refuses(e, request, is_wanted, now_ms)) {
        hte_request_answer(e, request, HT_EOVERLOAD,
                           hti_bytes_of(HTI_OVERLOAD_TEXT));
    } else if (!is_wanted) {
        e->manager->skipped += request->kind == KIND(CALL);
        hte_request_answer(e, request, HT_ETIMEDOUT, hti_bytes_of(""));
    } else if ((e->done.count >= DONE_MAX ||
                e->answers_bytes > ANSWERS_BYTES_MAX) &&
               !request->posting) {
        make_room(e, request);
    } else {
        return deliver(e, request, now_ms);
    }
    return true;
}

/* Begins or answers a waiting request.  Returns false if the request must go on
 * waiting. */
static bool begin(struct hte_entity *e, struct hte_request *request)
{
    struct hte_request *twin;

    hte_dedupe_forget(e, request);
    twin = hte_request_twin(e, request);
    if (twin != NULL && twin->in_stage.queue == &e->running) {
        return false;
    }
    if (e->damaged) {
        char text[HTE_KEY_MAX];

        hte_request_answer(e, request, HT_EFAILED,
                           hti_bytes_of(hte_record_fault(e, text)));
    } else if (hte_dedupe_answer(e, request, twin) ||
               return_orphans(e, request)) {
        return true;
    } else if (request->kind >= KIND(WHERE)) {
        hte_answer_where(e, request);
    } else {
        return begin_in_time(e, request);
    }
    return true;
}

/* The cancel of the next call may end the actor.  So the functions of
 * ht_entity_kept() must be in its mailbox before that call. */
static bool may_begin(const struct hte_entity *e)
{
    return e->waiting.count > 0 && e->shard->state == HTE_OPEN &&
           e->job == NULL && !e->stopping && !e->last_try &&
           e->held.count < HELD_MAX &&
           (e->type->spec.interleave
                ? e->running.count < RUNNING_MAX
                : e->running.count == 0 && STAILQ_EMPTY(&e->kept));
}

/* An operator who asks why an entity is stuck, or cancels the post that hangs,
 * must not wait behind it. */
static bool may_overtake(const struct hte_entity *e,
                         const struct hte_request *request)
{
    return request->kind == KIND(WHERE) ||
           (request->kind == KIND(UNPOST) && e->running.count > 0 &&
            e->shard->state == HTE_OPEN && !e->last_try);
}

void hte_requests_step(struct hte_entity *e)
{
    if (e->held.count + e->waiting.count == 0 || !hte_is_sure(e->manager)) {
        return;
    }
    while (e->held.count > 0 &&
           release(e, HTE_REQUEST_OF(e->held.first, in_stage))) {
    }
    while (may_begin(e) &&
           begin(e, HTE_REQUEST_OF(e->waiting.first, in_stage))) {
    }
    if (e->waiting.count > 0 &&
        may_overtake(e, HTE_REQUEST_OF(e->waiting.last, in_stage)) &&
        e->held.count + e->done.count < DONE_MAX) {
        hte_answer_where(e, HTE_REQUEST_OF(e->waiting.last, in_stage));
    }
}
