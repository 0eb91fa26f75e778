/* SPDX-License-Identifier: Apache-2.0 */
/* drops.c - counts the messages that were dropped for an actor, and notifies
 * the actor if it has called ht_monitor_drops().
 *
 * The notification is allocated with ht_letter_new(), so it is delivered even
 * if the actor's mailbox is full.  At most one notification is on its way at a
 * time, so many drops take no more memory than a single drop. */
#include "actor/event/drops.h"

#include "actor/event/enter.h"
#include "actor/mailbox/inbox.h"

static ht_err run_drops(ht_actor *self, void *letter);

/* The pid is read after the flag is set.  Otherwise the flag could be that of
 * the slot's next actor, which would never get the letter that clears it. */
static void tell_drops(ht_actor *a)
{
    uint64_t *count = ht_letter_new(sizeof(*count));
    uint64_t word = count != NULL ? atomic_fetch_or(&a->dropped, HTI_DROPS_TOLD)
                                  : HTI_DROPS_TOLD;

    if ((word & HTI_DROPS_TOLD) != 0) {
        ht_letter_free(count);
        return;
    }
    *count = HTI_DROPS_COUNT(word);
    ht_letter_send(a->node,
                   (ht_ref){a->node->local_handle, atomic_load(&a->pid)}, count,
                   run_drops, ht_letter_free);
}

/* Messages from before a later drop may be behind this letter, so that drop
 * needs another.  A drop for the slot's previous actor can cause a letter that
 * this one has not asked for. */
static ht_err run_drops(ht_actor *self, void *letter)
{
    uint64_t word = atomic_fetch_and(&self->dropped, ~HTI_DROPS_TOLD);
    const ht_event event = {.kind = HT_EVENT_DROPPED,
                            .u.dropped.count = *(uint64_t *)letter};

    ht_letter_free(letter);
    if ((word & HTI_DROPS_WANTED) == 0) {
        return HT_OK;
    }
    if (HTI_DROPS_COUNT(word) != event.u.dropped.count) {
        tell_drops(self);
    }
    return event.u.dropped.count > 0 &&
                   event.u.dropped.count <= HTI_DROPS_COUNT(word)
               ? hti_actor_event(self, &event)
               : HT_OK;
}

void hti_count_dropped(ht_actor *a)
{
    uint64_t word = atomic_fetch_add(&a->dropped, 1);

    atomic_fetch_add_explicit(&a->node->dropped, 1, memory_order_relaxed);
    if ((word & (HTI_DROPS_WANTED | HTI_DROPS_TOLD)) == HTI_DROPS_WANTED) {
        tell_drops(a);
    }
}

/* A late sender to the slot's previous actor may have left HTI_DROPS_TOLD. */
ht_err ht_monitor_drops(ht_actor *self)
{
    HTI_ENTER(self);

    if (!hti_is_current(self)) {
        return HT_EINVAL;
    }
    if ((atomic_load(&self->dropped) & HTI_DROPS_WANTED) == 0) {
        atomic_fetch_and(&self->dropped, ~HTI_DROPS_TOLD);
        atomic_fetch_or(&self->dropped, HTI_DROPS_WANTED);
    }
    return HT_OK;
}
