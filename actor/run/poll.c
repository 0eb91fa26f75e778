/* SPDX-License-Identifier: Apache-2.0 */
/* poll.c - notes the items that wait at the start of a poll, and runs the
 * rounds that finish them (poll.h). */
#include "actor/run/poll.h"

#include <stdlib.h>

#include "actor/mailbox/inbox.h"
#include "actor/run/turn.h"
#include "actor/sched/run_queue.h"
#include "actor/sched/sched.h"
#include "actor/sched/slice.h"

/* A poll looks at no more actors than this, and at no more items. */
#define LOOKS_MAX 16384

/* An actor has finished its backlog when ht_actor.handled has reached this. */
struct hti_goal {
    uint64_t pid, handled;
};

/* A pool's messages count as the pool's backlog until its workers have finished
 * them.  So this returns the pool for a worker, and otherwise the actor. */
static ht_actor *owner_of(ht_actor *a)
{
    ht_actor *pool = hti_actor_find(a->node, a->parent);

    return pool != NULL && pool->role == HTI_ROLE_POOL ? pool : a;
}

/* The load has the number of messages, but replies and events must be counted.
 * A pool handles two items for a message, of which the second is its end. */
static void note(struct hti_poll *p, ht_actor *a, unsigned *looks)
{
    struct hti_inbox *in = a->has_inbox ? hti_inbox_enter(a) : NULL;
    uint64_t count = HTI_LOAD_MESSAGES(a->load);

    for (struct hti_mpsc_node *n = hti_mpsc_first(&a->mailbox);
         n != NULL && ++*looks <= LOOKS_MAX; n = n->next) {
        enum hti_item_kind kind = hti_item_of(n)->kind;

        count += a->role == HTI_ROLE_POOL
                     ? kind != HTI_ITEM_LETTER
                     : kind != HTI_ITEM_MESSAGE && kind != HTI_ITEM_RUN;
    }
    if (in != NULL) {
        hti_inbox_leave(in);
    }
    /* A callback that has waited goes on without an item. */
    if (a->index < p->goals_count) {
        p->goals[a->index] = (struct hti_goal){
            a->self_pid, a->handled + (count > 0 ? count : a->has_inbox)};
    }
}

/* Without memory no actor gets a goal, so the poll has only its first round. */
static void note_all(struct hti_sched *s, struct hti_poll *p)
{
    const struct hti_run_queue *lists[] = {&s->urgent, &s->staying, &s->quick,
                                           &s->busy};
    uint32_t slots = s->node->slots_count + 1;
    unsigned looks = 0;
    ht_actor *a;

    if (p->goals_count < slots) {
        free(p->goals);
        p->goals = calloc(slots, 2 * sizeof *p->goals);
        p->goals_count = p->goals != NULL ? 2 * slots : 0;
    }
    hti_spin_lock(&s->lock);
    p->is_uncounted = s->queued > LOOKS_MAX;
    for (size_t i = 0; !p->is_uncounted && i < sizeof lists / sizeof lists[0];
         i++) {
        STAILQ_FOREACH (a, lists[i], run_entry) {
            note(p, a, &looks);
            if (owner_of(a) != a && owner_of(a)->run_state == HTI_RUN_IDLE) {
                note(p, owner_of(a), &looks);
            }
        }
    }
    hti_spin_unlock(&s->lock);
}

/* Returns how many items of its backlog the actor has not handled yet. */
static unsigned left_of(const struct hti_poll *p, const ht_actor *a)
{
    const struct hti_goal *goal =
        a->index < p->goals_count ? &p->goals[a->index] : NULL;

    return goal != NULL && goal->pid == a->self_pid &&
                   goal->handled > a->handled
               ? (unsigned)(goal->handled - a->handled)
               : 0;
}

/* A step that takes no item counts too.  Otherwise a callback that yields in a
 * loop would never reach its goal. */
static unsigned
run_towards_goal(struct hti_sched *s, ht_actor *a, unsigned left)
{
    uint64_t before = a->handled;
    unsigned n = hti_run_actor(s, a, left);

    if (n > 0 && left_of(&s->poll, a) == left) {
        s->poll.goals[a->index].handled = before + left - n;
    }
    return n;
}

static unsigned catch_up(struct hti_sched *s, struct hti_poll *p)
{
    struct hti_run_queue passed = STAILQ_HEAD_INITIALIZER(passed);
    unsigned handled = 0;
    ht_actor *a;

    while (!hti_thread.round_ends && (a = hti_queue_pop(s, true)) != NULL) {
        if (left_of(p, a) > 0) {
            handled += run_towards_goal(s, a, left_of(p, a));
        } else if (p->is_uncounted || left_of(p, owner_of(a)) > 0) {
            handled += hti_run_actor(s, a, HTI_SLICE_ITEMS);
        } else {
            STAILQ_INSERT_TAIL(&passed, a, run_entry);
        }
    }
    p->phase = s->queued != 0 ? HTI_POLL_CATCHES_UP : HTI_POLL_NONE;
    while ((a = STAILQ_FIRST(&passed)) != NULL) {
        STAILQ_REMOVE_HEAD(&passed, run_entry);
        hti_schedule_anywhere(a, hti_place_at_end(a));
    }
    hti_thread.last_items = 0;
    return handled;
}

unsigned hti_poll_run(struct hti_sched *s, unsigned budget)
{
    if (s->poll.phase == HTI_POLL_CATCHES_UP) {
        return catch_up(s, &s->poll);
    }
    note_all(s, &s->poll);
    s->poll.phase = HTI_POLL_CATCHES_UP;
    /* The first actor must not count as slow for the time of the counting. */
    hti_thread.round.timed_ns = hti_now(s->node);
    return hti_run_actors(s, budget);
}

void hti_poll_track(ht_node *node, bool on)
{
    node->scheds->poll.phase = on ? HTI_POLL_BEGINS : HTI_POLL_NONE;
}

bool hti_poll_has_backlog(const ht_node *node)
{
    return node->scheds->poll.phase == HTI_POLL_CATCHES_UP &&
           node->scheds->queued != 0;
}
