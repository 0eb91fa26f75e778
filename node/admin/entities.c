/* SPDX-License-Identifier: Apache-2.0 */
/* entities.c - merges the busy entities into lists of actors; see entities.h.
 * An entity's row has its name, the calls that wait for it as its mailbox, and
 * the calls that it has begun as its handled messages. */
#include "node/admin/entities.h"

#include <hardtack/args.h>
#include <hardtack/entity.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime.h"

/* An overloaded manager must not hold up the tools that show the overload. */
#define WAIT_MS     250
#define WAITING_MAX 16
#define REF_MAX     320

typedef Hardtack__Admin__Actor Actor;

/* A reply that waits for the manager.  It lives in its own arena. */
struct waiting {
    struct hti_asked asked;
    Hardtack__Admin__LookReply *look;   /* either this, */
    Hardtack__Admin__ActorsReply *page; /* or this */
    size_t max;
};

/* Returns NULL at the end of the manager's answer. */
static Actor *read_entity(const struct hti_asked *asked, ht_reader *in)
{
    ht_node *node = asked->admin->node;
    ht_bytes name = ht_read_str(in);
    ht_ref ref = {hti_rt_local_handle(node), ht_read_u64(in)};
    uint64_t waiting = ht_read_u64(in), handled = ht_read_u64(in);
    Actor *row = in->err == HT_OK
                     ? hti_arena_message(asked->memory,
                                         &hardtack__admin__actor__descriptor)
                     : NULL;
    char text[REF_MAX];

    if (row != NULL) {
        row->name = hti_arena_copy(asked->memory, name.data, name.len);
        row->ref =
            ref.pid == 0
                ? row->name
                : hti_arena_text(asked->memory,
                                 ht_ref_format(node, ref, text, sizeof(text)));
        row->pid = ref.pid;
        row->mailbox_messages = waiting;
        row->handled = handled;
    }
    return hti_arena_starved(asked->memory) ? NULL : row;
}

/* Replaces the row of the entity's actor.  Returns false if there is none. */
static bool replace(Actor **list, size_t count, Actor *entity)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(list[i]->ref, entity->ref) == 0) {
            entity->waits_for = list[i]->waits_for;
            list[i] = entity;
            return true;
        }
    }
    return false;
}

static void
merge(struct hti_arena *memory, Actor ***list, size_t *count, Actor *entity)
{
    if (!replace(*list, *count, entity)) {
        (void)hti_arena_push(memory, list, count, entity);
    }
}

static int by_mailbox(const void *a, const void *b)
{
    uint64_t left = (*(Actor *const *)a)->mailbox_messages;
    uint64_t right = (*(Actor *const *)b)->mailbox_messages;

    return (left < right) - (left > right);
}

static int by_handled(const void *a, const void *b)
{
    uint64_t left = (*(Actor *const *)a)->handled;
    uint64_t right = (*(Actor *const *)b)->handled;

    return (left < right) - (left > right);
}

static size_t keep_top(Actor **list,
                       size_t count,
                       size_t max,
                       int (*compare)(const void *, const void *))
{
    if (count > 0) {
        qsort(list, count, sizeof(void *), compare);
    }
    return count < max ? count : max;
}

static void add_to_look(const struct waiting *w, ht_reader *in)
{
    Hardtack__Admin__LookReply *look = w->look;
    Actor *entity;

    while ((entity = read_entity(&w->asked, in)) != NULL) {
        if (entity->mailbox_messages > 0) {
            merge(w->asked.memory, &look->by_mailbox, &look->n_by_mailbox,
                  entity);
        }
        if (entity->handled > 0) {
            merge(w->asked.memory, &look->by_handled, &look->n_by_handled,
                  entity);
        }
    }
    look->n_by_mailbox =
        keep_top(look->by_mailbox, look->n_by_mailbox, w->max, by_mailbox);
    look->n_by_handled =
        keep_top(look->by_handled, look->n_by_handled, w->max, by_handled);
}

/* An entity whose actor is not in this process is on no page.  It is added to
 * the last page, as long as that stays shorter than a full one. */
static void add_to_page(const struct waiting *w, ht_reader *in)
{
    Hardtack__Admin__ActorsReply *page = w->page;
    ht_node *node = w->asked.admin->node;
    Actor *entity;

    while ((entity = read_entity(&w->asked, in)) != NULL) {
        ht_ref ref = {hti_rt_local_handle(node), entity->pid};

        if (!replace(page->actors, page->n_actors, entity) &&
            page->n_actors + 1 < w->max && !ht_is_alive(node, ref)) {
            (void)hti_arena_push(w->asked.memory, &page->actors,
                                 &page->n_actors, entity);
        }
    }
}

static const void *reply_of(const struct waiting *w)
{
    return w->look != NULL ? (const void *)w->look : w->page;
}

static void on_busy(ht_actor *self, const ht_reply *reply, void *arg)
{
    const struct waiting *w = arg;
    ht_reader in = ht_reader_block(reply->data, reply->len);

    (void)self;
    w->asked.admin->asking_entities--;
    if (reply->err == HT_OK) {
        (w->look != NULL ? add_to_look : add_to_page)(w, &in);
    }
    hti_admin_answer(&w->asked, reply_of(w));
}

static void drop(void *arg)
{
    hti_arena_free(((struct waiting *)arg)->asked.memory);
}

static void ask(struct hti_asked *asked, struct waiting like)
{
    ht_ref manager = ht_whereis(asked->admin->node, HT_ENTITIES);
    struct waiting *w = reply_of(&like) != NULL && like.max > 0 &&
                                !ht_ref_is_none(manager) &&
                                asked->admin->asking_entities < WAITING_MAX
                            ? hti_arena_alloc(asked->memory, sizeof(*w))
                            : NULL;
    ht_call_id call;

    if (w == NULL || ht_call_async(asked->self, manager, HT_ENTITIES_BUSY, NULL,
                                   0, WAIT_MS, on_busy, w, &call) != HT_OK) {
        hti_admin_answer(asked, reply_of(&like));
        return;
    }
    *w = like;
    w->asked = *asked;
    (void)ht_call_set_drop(asked->self, call, drop);
    asked->admin->asking_entities++;
    asked->memory = NULL;
}

void hti_admin_answer_look(struct hti_asked *asked,
                           Hardtack__Admin__LookReply *look,
                           size_t max)
{
    ask(asked, (struct waiting){.look = look, .max = max});
}

void hti_admin_answer_actors(struct hti_asked *asked,
                             Hardtack__Admin__ActorsReply *page,
                             size_t max)
{
    ask(asked, (struct waiting){.page = page, .max = max});
}
