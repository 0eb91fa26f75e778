/* SPDX-License-Identifier: Apache-2.0 */
/* actor.c - exchanges letters with the actor of an entity in a subprocess.
 *
 * The rest of the manager trusts the letters of an actor.  A subprocess may
 * have damaged its own memory, so this file checks all letters of a record
 * before the first of them takes effect. */
#include "addons/entity/host/host.h"
#include "addons/entity/placement/placement.h"
#include "addons/entity/subprocess/parent/isolation.h"

/* ---- to the actor -------------------------------------------------------- */

static struct hti_bytes begin(const struct hte_entity *e,
                              enum hte_wire_kind kind)
{
    struct hti_bytes out = hte_wire_begin(kind);

    hti_put_u64(&out, e->isolated->handle);
    return out;
}

static void put_letters(struct hti_bytes *out, const struct hte_letter *first)
{
    for (const struct hte_letter *l = first; l != NULL;
         l = STAILQ_NEXT(l, link)) {
        hte_put_letter(out, l);
    }
}

bool hte_isolated_wake(struct hte_entity *e, const struct hte_letter *first)
{
    struct hte_isolated *isolated = e->isolated;
    struct hte_process *process = hte_process_of(e->type);
    struct hti_bytes out;

    isolated->handle = ++e->manager->last_ticket;
    HASH_ADD(hh, process->awake, handle, sizeof(uint64_t), isolated);
    if (!hti_in_table(&isolated->hh)) {
        return false;
    }
    isolated->process = process;
    isolated->interleave = e->type->spec.interleave;
    /* The pid follows in HTE_WIRE_WOKEN.  The manager only compares this ref
     * with the senders of calls, and never sends anything to it. */
    e->actor = (ht_ref){.node = e->manager->ref.node};
    out = begin(e, HTE_WIRE_WAKE);
    hte_put_text(&out, e->type->name);
    hte_put_text(&out, e->id);
    hti_put_u64(&out, e->shard->held);
    hti_put_u64(&out, hte_last_post(e));
    put_letters(&out, first);
    hte_process_send(process, &out);
    return true;
}

/* Many calls in a row have the same times, and need only one record. */
static void send_deadline(struct hte_process *process,
                          const struct hte_letter *call)
{
    struct hti_bytes out;

    if (process->call_deadline_ms == hte_letter_deadline(call) &&
        process->call_shed_ms == call->call.shed_ms) {
        return;
    }
    process->call_deadline_ms = hte_letter_deadline(call);
    process->call_shed_ms = call->call.shed_ms;
    out = hte_wire_begin_optional(HTE_WIRE_DEADLINE);
    hti_put_u64(&out, process->call_deadline_ms);
    hti_put_u64(&out, process->call_shed_ms);
    hte_process_send(process, &out);
}

void hte_isolated_send(struct hte_entity *e, struct hte_letter *letter)
{
    const struct hte_manager *manager = e->manager;
    ht_ref from = letter->call.from;
    struct hti_bytes out;

    if (e->isolated->process == NULL) {
        return;
    }
    e->isolated->kept -= letter->kind == HTE_KEPT;
    if (letter->kind == HTE_CALL) {
        letter->call.from = manager->process_ops->ref_out(manager->node, from);
        send_deadline(e->isolated->process, letter);
    }
    if (hte_letter_user(letter) != NULL) {
        out = hte_wire_begin_optional(HTE_WIRE_USER);
        hte_put_text(&out, hte_letter_user(letter));
        hte_process_send(e->isolated->process, &out);
    }
    out = begin(e, HTE_WIRE_LETTERS);
    hte_put_letter(&out, letter);
    letter->call.from = from;
    hte_process_send(e->isolated->process, &out);
}

void hte_isolated_kill(struct hte_entity *e)
{
    if (e->isolated->process != NULL) {
        struct hti_bytes out = begin(e, HTE_WIRE_KILL);

        hte_process_send(e->isolated->process, &out);
    }
    hte_queue_move(&e->isolated->at_gate, NULL);
}

void hte_isolated_cancel(struct hte_entity *e, uint64_t tag)
{
    struct hti_bytes out = begin(e, HTE_WIRE_CANCEL);

    hti_put_u64(&out, tag);
    hte_process_send(e->isolated->process, &out);
}

void hte_isolated_ended(struct hte_entity *e)
{
    struct hte_isolated *isolated = e->isolated;

    if (isolated->process != NULL) {
        HASH_DEL(isolated->process->awake, isolated);
    }
    isolated->process = NULL;
    isolated->kept = 0;
    isolated->delay_ms = 0;
}

bool hte_isolated_new(struct hte_entity *e)
{
    e->isolated = calloc(1, sizeof(*e->isolated));
    if (e->isolated != NULL) {
        e->isolated->entity = e;
    }
    return e->isolated != NULL;
}

void hte_isolated_free(struct hte_entity *e)
{
    if (e->isolated != NULL) {
        hte_isolated_ended(e);
        free(e->isolated);
    }
}

/* ---- from the actor ------------------------------------------------------ */

static struct hte_entity *get_entity(const struct hte_process *process,
                                     struct hti_cursor *in)
{
    uint64_t handle = hti_get_u64(in);
    const struct hte_isolated *isolated;

    HASH_FIND(hh, process->awake, &handle, sizeof(handle), isolated);
    return isolated != NULL ? isolated->entity : NULL;
}

bool hte_woken_take(struct hte_process *process, struct hti_cursor *in)
{
    struct hte_entity *e = get_entity(process, in);
    uint64_t pid = hti_get_u64(in);

    if (e == NULL || !hte_wire_is_whole(in)) {
        return false;
    }
    e->actor.pid = pid;
    return true;
}

/* What the entity will have after the letters that have been checked so far. */
struct outcome {
    uint64_t last_post;
    uint32_t kept;
};

/* Returns whether ht_entity_post() could have made the post. */
static bool is_new_post(const Post *post, uint64_t id)
{
    Post made = HARDTACK__HUB__POST__INIT;
    const ht_entity_limits limits = {
        .tries = post->tries,
        .timeout_ms = post->timeout_ms,
        .otherwise = post->otherwise[0] != '\0' ? post->otherwise : NULL};
    const ht_entity_message message = {.name = post->name,
                                       .to = post->to[0] != '\0' ? post->to
                                                                 : NULL,
                                       .method = post->method,
                                       .after_ms = post->due_ms / 4,
                                       .every_ms = post->every_ms,
                                       .limits = &limits};

    made.id = post->id;
    made.name = post->name;
    made.to = post->to;
    made.method = post->method;
    made.args = post->args;
    made.due_ms = post->due_ms;
    made.every_ms = post->every_ms;
    made.tries = post->tries;
    made.timeout_ms = post->timeout_ms;
    made.otherwise = post->otherwise;
    return post->id == id && post->args.len <= HTE_POST_ARGS_MAX &&
           hte_message_why_invalid(&message) == NULL &&
           hardtack__hub__post__get_packed_size(&made) ==
               hardtack__hub__post__get_packed_size(post);
}

static bool check_post(const struct hte_letter *letter, struct outcome *outcome)
{
    Post *post =
        hardtack__hub__post__unpack(NULL, letter->data.len, letter->data.data);
    bool valid = post != NULL && is_new_post(post, ++outcome->last_post);

    hardtack__hub__post__free_unpacked(post, NULL);
    return valid;
}

/* Each running request may be answered once.  Either the request ends now, or
 * the process does, and the request's next run resets the mark. */
static bool check_answer(const struct hte_entity *e,
                         const struct hte_letter *letter)
{
    struct hte_request *request = hte_request_running(e, letter->number);

    if (request == NULL || request->claimed) {
        return false;
    }
    request->claimed = true;
    return true;
}

static bool check_letter(const struct hte_entity *e,
                         const struct hte_letter *letter,
                         struct outcome *outcome)
{
    switch (letter->kind) {
    case HTE_STATE:
        return letter->data.len <= HTE_BODY_MAX;
    case HTE_POST:
        return check_post(letter, outcome);
    case HTE_KEPT:
        return ++outcome->kept <= HTE_KEPT_MAX && letter->data.len == 0;
    case HTE_ANSWER:
        return check_answer(e, letter);
    case HTE_UNPOST:
    case HTE_RETIRE:
    case HTE_WAITING:
        return true;
    case HTE_CALL:
    case HTE_SLEEP:
    case HTE_ENDED:
    case HTE_NOT_WOKEN:
        break;
    }
    return false;
}

/* The manager ignores all letters to a lost entity, except the last. */
static bool check_letters(struct hte_entity *e, const struct hte_letter *first)
{
    struct outcome outcome = {.last_post = hte_last_post(e),
                              .kept = e->isolated->kept};

    if (first->kind >= HTE_ENDED) {
        return STAILQ_NEXT(first, link) == NULL;
    }
    for (const struct hte_letter *l = first; l != NULL;
         l = STAILQ_NEXT(l, link)) {
        if (e->shard != NULL ? !check_letter(e, l, &outcome)
                             : l->kind >= HTE_ENDED) {
            return false;
        }
    }
    e->isolated->kept = outcome.kept;
    return true;
}

bool hte_letters_take(struct hte_process *process, struct hti_cursor *in)
{
    struct hte_entity *e = get_entity(process, in);
    struct hte_letter *first = e != NULL ? hte_get_letters(in) : NULL;

    if (first == NULL || !check_letters(e, first)) {
        hte_letters_free(first);
        return false;
    }
    hte_entity_take(e, first);
    /* A record with too many posts could never be read again.  Only giving up
     * the shard drops changes that the entity has taken. */
    if (e->shard != NULL &&
        (e->posts_count > HTE_POSTS_MAX || e->posts_bytes > HTE_BODY_MAX)) {
        hte_shard_lose(e->shard);
        return false;
    }
    return true;
}
