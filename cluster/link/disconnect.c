/* SPDX-License-Identifier: Apache-2.0 */
/* disconnect.c - ends links at the request of the program or an operator. */
#include <string.h>

#include "cluster/dial/dial.h"
#include "cluster/link/link.h"
#include "cluster/route/route.h"

/* Links to one node that are told of a disconnect. */
#define LEFT_MAX 32

/* Whether text is the node's name or the address that is dialled. */
static bool dial_is_for(const struct hti_dial *dial, const char *text)
{
    return strcmp(hti_dial_peer_name(dial), text) == 0 ||
           strcmp(dial->target.address, text) == 0;
}

static bool link_is_for(const struct hti_link *link, const char *text)
{
    const struct hti_dial *dial = link->dial;

    if (link->peer != NULL && strcmp(link->name, text) == 0) {
        return true;
    }
    while (dial != NULL && !dial_is_for(dial, text)) {
        dial = dial->source;
    }
    return dial != NULL;
}

/* Neither we nor what other nodes tell us shall undo it. */
static void part(struct hti_cluster *c, const struct hti_link *link)
{
    struct hti_node_slot *slot = hti_slots_get(&c->slots, link->handle);

    if (slot != NULL) {
        slot->left_at = ++c->next_order;
    }
    if (slot != NULL && slot->peer != NULL) {
        hti_peer_reindex(c, slot->peer); /* The link may have just ended. */
    }
}

ht_err hti_cluster_disconnect(struct hti_cluster *c, const char *name)
{
    struct hti_link *link, *left[LEFT_MAX];
    struct hti_dial *dial, *next_dial;
    size_t count = 0;
    bool found = false;

    if (name[0] == '\0') {
        return HT_ENOENT;
    }
    pthread_mutex_lock(&c->lock);
    TAILQ_FOREACH (link, &c->links, entry) {
        if (link_is_for(link, name)) {
            found = true;
            if (count < LEFT_MAX) {
                left[count++] = hti_link_ref(link);
                part(c, link);
            } else {
                hti_link_close(link, HT_ECLOSED);
            }
        }
    }
    for (dial = TAILQ_FIRST(&c->dials); dial != NULL; dial = next_dial) {
        next_dial = TAILQ_NEXT(dial, entry);
        if (!dial_is_for(dial, name)) {
            continue;
        }
        found = true;
        if (dial->source != NULL) {
            dial->parked = true;
        } else {
            hti_dial_free(c, dial, HT_ECANCELLED);
        }
    }
    hti_cluster_unlock(c);
    while (count > 0) {
        link = left[--count];
        hti_link_leave(link, 0, "disconnected");
        hti_link_close(link, HT_ECLOSED);
        hti_link_unref(link);
    }
    return found ? HT_OK : HT_ENOENT;
}
