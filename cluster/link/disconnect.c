/* SPDX-License-Identifier: Apache-2.0 */
/* disconnect.c - ends links at the request of the program or an operator.
 *
 * A request acts on nodes, by whichever address it names them and whoever has
 * dialled.  So it first marks the peers, then removes all targets that lead to
 * those, and then ends their links. */
#include <string.h>

#include "cluster/dial/dial.h"
#include "cluster/link/link.h"
#include "cluster/route/route.h"

/* ---- ending the links of peers ------------------------------------------ */

/* A handshake with the same incarnation is refused from now on, whichever list
 * names it (admit.c). */
static void mark(struct hti_cluster *c, const char *name, uint64_t order)
{
    struct hti_peer *peer = hti_peer_find(c, name);

    if (peer == NULL) {
        return;
    }
    peer->parted_at = order;
    if (peer->slot != NULL) {
        peer->slot->left_at = order;
        hti_peer_reindex(c, peer);
    }
}

static bool leads_to_marked(struct hti_cluster *c,
                            const struct hti_dial *dial,
                            uint64_t order)
{
    const struct hti_peer *peer = hti_peer_find(c, hti_dial_peer_name(dial));

    return peer != NULL && peer->parted_at == order;
}

static void cancel_handshake(const struct hti_dial *dial)
{
    if (dial->link != NULL && dial->link->peer == NULL) {
        hti_link_close(dial->link, HT_ECLOSED);
    }
}

/* Returns a new reference, or NULL.  It takes the cluster's lock. */
static struct hti_link *next_marked(struct hti_cluster *c, uint64_t order)
{
    struct hti_link *link;

    pthread_mutex_lock(&c->lock);
    TAILQ_FOREACH (link, &c->links, entry) {
        if (link->peer != NULL && link->peer->parted_at == order &&
            link->order < order && !link->is_closing) {
            hti_link_ref(link);
            break;
        }
    }
    hti_cluster_unlock(c);
    return link;
}

static void end_marked_links(struct hti_cluster *c, uint64_t order)
{
    struct hti_link *link;

    while ((link = next_marked(c, order)) != NULL) {
        hti_link_leave(link, 0, "disconnected");
        hti_link_close(link, HT_ECLOSED);
        hti_link_unref(link);
    }
}

/* ---- disconnects -------------------------------------------------------- */

/* Returns whether the text is the name of the target's node, or the address of
 * the target or of a list that has it. */
static bool dial_is_for(const struct hti_dial *dial, const char *text)
{
    while (dial != NULL && strcmp(hti_dial_peer_name(dial), text) != 0 &&
           strcmp(dial->target.address, text) != 0) {
        dial = dial->source;
    }
    return dial != NULL;
}

/* Only a member is believed when it states its address. */
static bool link_is_for(const struct hti_link *link, const char *text)
{
    return link->peer != NULL && (strcmp(link->name, text) == 0 ||
                                  (link->standing == HTI_STANDING_MEMBER &&
                                   strcmp(link->connection_string, text) == 0));
}

static bool is_avoided(const struct hti_dial *dial)
{
    return dial->transitive && dial->parked;
}

/* Returns whether the text names any link or target. */
static bool mark_all(struct hti_cluster *c, const char *text, uint64_t order)
{
    const struct hti_link *link;
    const struct hti_dial *dial;
    bool found = false;

    TAILQ_FOREACH (link, &c->links, entry) {
        if (link_is_for(link, text)) {
            mark(c, link->name, order);
            found = true;
        }
    }
    TAILQ_FOREACH (dial, &c->dials, entry) {
        if (dial_is_for(dial, text) && !is_avoided(dial)) {
            mark(c, hti_dial_peer_name(dial), order);
            found = true;
        }
    }
    return found;
}

/* A ractor node has no incarnation, and that of a node which was never met is
 * unknown.  So no handshake would refuse them. */
static void
keep_off_lists(struct hti_cluster *c, const char *name, const char *address)
{
    const struct hti_peer *peer = hti_peer_find(c, name);

    if (name[0] != '\0' && (peer == NULL || peer->slot == NULL)) {
        hti_topology_avoid(c, name, address);
    }
}

static void stop_dialling(struct hti_cluster *c, struct hti_dial *dial)
{
    cancel_handshake(dial);
    if (dial->source != NULL) {
        dial->parked = true;
        return;
    }
    if (!dial->target.erlang && dial->peer_name[0] == '\0') {
        keep_off_lists(c, hti_dial_peer_name(dial), dial->target.address);
    }
    hti_dial_free(c, dial, HT_ECANCELLED);
}

ht_err hti_cluster_disconnect(struct hti_cluster *c, const char *name)
{
    struct hti_dial *dial, *next;
    const struct hti_link *link;
    uint64_t order;

    pthread_mutex_lock(&c->lock);
    order = ++c->next_order;
    if (name[0] == '\0' || !mark_all(c, name, order)) {
        hti_cluster_unlock(c);
        return HT_ENOENT;
    }
    for (dial = TAILQ_FIRST(&c->dials); dial != NULL; dial = next) {
        next = TAILQ_NEXT(dial, entry);
        if (!is_avoided(dial) &&
            (dial_is_for(dial, name) || leads_to_marked(c, dial, order))) {
            stop_dialling(c, dial);
        }
    }
    TAILQ_FOREACH (link, &c->links, entry) {
        if (link->peer != NULL && link->peer->parted_at == order) {
            keep_off_lists(c, link->name, link->connection_string);
        }
    }
    hti_cluster_unlock(c);
    end_marked_links(c, order);
    return HT_OK;
}
