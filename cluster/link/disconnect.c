/* SPDX-License-Identifier: Apache-2.0 */
/* disconnect.c - ends links at the request of the program or an operator.
 *
 * A disconnect applies to nodes, no matter which address was used to name them
 * or which side dialled.  It therefore works in three steps: it marks the
 * peers, removes all the dial targets that lead to them, and then ends their
 * links.
 *
 * A configuration reload that removes a section only *withdraws* that section's
 * targets.  Their links stay up if another target or a peer's node list
 * *claims* them in time, because the node would also have those links if it
 * were restarted with the new file. */
#include <string.h>
#include <sys/param.h>

#include "base/os/locked.h"
#include "cluster/dial/dial.h"
#include "cluster/flow/flow.h"
#include "cluster/link/link.h"
#include "cluster/route/route.h"

/* ---- ending the links of peers ------------------------------------------ */

/* Marks the named peer's links to be ended.  Unless may_return is set, admit.c
 * will from now on refuse a handshake with the same incarnation, no matter
 * which list the node appears on. */
static void mark_peer(struct hti_cluster *c,
                      const char *name,
                      uint64_t order,
                      bool may_return)
{
    struct hti_peer *peer = hti_peer_find(c, name);

    if (peer == NULL) {
        return;
    }
    peer->parted_at = order;
    if (peer->slot != NULL) {
        peer->slot->left_at = order;
        peer->slot->may_return = may_return;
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

/* Returns a new reference to a link that was marked with `order` and is not yet
 * closing, or NULL if there is none.  Takes the cluster lock. */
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

static void
end_marked_links(struct hti_cluster *c, uint64_t order, bool may_return)
{
    struct hti_link *link;

    while ((link = next_marked(c, order)) != NULL) {
        hti_link_disconnect(link, may_return);
        hti_link_unref(link);
    }
}

/* ---- disconnects -------------------------------------------------------- */

/* Returns whether `text` matches the dial target.  It may be the name of the
 * target's node, the target's address, or the address of a list that contains
 * the target. */
static bool dial_is_for(const struct hti_dial *dial, const char *text)
{
    while (dial != NULL && strcmp(hti_dial_peer_name(dial), text) != 0 &&
           strcmp(dial->target.address, text) != 0) {
        dial = dial->source;
    }
    return dial != NULL;
}

/* Returns whether `text` is the name or the advertised address of the link's
 * peer.  We trust the advertised address only if the peer is a cluster
 * member. */
static bool link_is_for(const struct hti_link *link, const char *text)
{
    return link->peer != NULL && (strcmp(link->name, text) == 0 ||
                                  (link->peer_class == HTI_PEER_CLASS_MEMBER &&
                                   strcmp(link->connection_string, text) == 0));
}

static bool is_avoided(const struct hti_dial *dial)
{
    return dial->transitive && dial->parked;
}

/* Returns whether the target's node has apparently moved: nothing answers at
 * the target's address, and a caller has since given a different address for
 * the same node. */
static bool has_moved(const struct hti_cluster *c, const struct hti_dial *dial)
{
    const struct hti_dial *other;

    if (!dial->found_nobody) {
        return false;
    }
    TAILQ_FOREACH (other, &c->dials, entry) {
        if (hti_dial_root(other)->asked_at > hti_dial_root(dial)->asked_at &&
            strcmp(hti_dial_peer_name(other), hti_dial_peer_name(dial)) == 0) {
            return true;
        }
    }
    return false;
}

/* Marks every peer that `text` refers to.  Returns whether it matched any link
 * or target. */
static bool mark_all(struct hti_cluster *c, const char *text, uint64_t order)
{
    const struct hti_link *link;
    const struct hti_dial *dial;
    bool found = false;

    TAILQ_FOREACH (link, &c->links, entry) {
        if (link_is_for(link, text)) {
            mark_peer(c, link->name, order, false);
            found = true;
        }
    }
    TAILQ_FOREACH (dial, &c->dials, entry) {
        if (!dial_is_for(dial, text) || is_avoided(dial)) {
            continue;
        }
        found = true;
        /* An address that resolves to a list is not marked itself.  The
         * addresses on its list are matched individually. */
        if (dial->listed == 0 && !has_moved(c, dial)) {
            mark_peer(c, hti_dial_peer_name(dial), order, false);
        }
    }
    return found;
}

/* Keeps a disconnected node from being redialled when it appears in a peer's
 * node list.  Normally this is unnecessary, because the handshake recognizes
 * the disconnected process by its incarnation and refuses it.  But a ractor
 * node has no incarnation, and we do not know the incarnation of a node that we
 * have never met. */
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
    end_marked_links(c, order, false);
    return HT_OK;
}

/* ---- withdrawn targets -------------------------------------------------- */

/* The interval at which we ask all peers for their node lists after a reload
 * has removed a link's dial target.  The link is kept if a list names its peer
 * in time. */
#define SETTLE_INTERVAL_MS 1000

static struct hti_link *link_of(struct hti_cluster *c,
                                const struct hti_dial *dial)
{
    const struct hti_peer *peer = hti_peer_find(c, hti_dial_peer_name(dial));

    return peer != NULL ? TAILQ_FIRST(&peer->links) : NULL;
}

/* Returns whether a dial target that is still in use leads to the link's peer
 * and is satisfied by the link. */
static bool is_claimed(struct hti_cluster *c, const struct hti_link *link)
{
    const struct hti_dial *dial;

    TAILQ_FOREACH (dial, &c->dials, entry) {
        const struct hti_dial *root = hti_dial_root(dial);

        if (!dial->unlisted && !dial->parked &&
            (!root->transitive || root->listed_at != 0) &&
            strcmp(hti_dial_peer_name(dial), link->name) == 0 &&
            (dial->link == link || hti_dial_allows(dial, link))) {
            return true;
        }
    }
    return false;
}

/* Decides what happens to the link of a dial target that a reload has removed.
 * Returns false if the link is still waiting for another target to need it.
 * Otherwise frees the target and returns true, having marked the link to be
 * ended if no other target needed it in time. */
static bool settle(struct hti_cluster *c, struct hti_dial *dial, uint64_t order)
{
    struct hti_link *link = link_of(c, dial);
    bool stays = link != NULL && is_claimed(c, link);

    if (link != NULL && !stays) {
        if (ht_now_ms(c->node) < dial->withdrawn_until_ms) {
            return false;
        }
        mark_peer(c, link->name, order, true);
    }
    hti_dial_free(c, dial, HT_ECANCELLED);
    if (stays) {
        /* Recompute the link's heartbeat interval and silence timeout from the
         * remaining targets. */
        hti_link_set_times(link, (struct hti_link_times){});
        hti_dials_attached(c, link);
    }
    return true;
}

/* Calls settle() for every dial target that a reload has removed, releases the
 * cluster lock, and ends the links that are marked to be ended.  Returns
 * whether any link is still waiting for another target to need it. */
static bool settle_all_and_unlock(struct hti_cluster *c, uint64_t order)
{
    struct hti_dial *dial, *next;
    bool waits = false;

    HTI_ASSERT_LOCKED(&c->lock);
    for (dial = TAILQ_FIRST(&c->dials); dial != NULL; dial = next) {
        next = TAILQ_NEXT(dial, entry);
        waits |= dial->withdrawn_until_ms != 0 && !settle(c, dial, order);
    }
    for (dial = TAILQ_FIRST(&c->dials); dial != NULL; dial = next) {
        next = TAILQ_NEXT(dial, entry);
        if (dial->transitive && leads_to_marked(c, dial, order)) {
            hti_dial_free(c, dial, HT_ECANCELLED);
        }
    }
    c->settle_ms = waits ? ht_now_ms(c->node) + SETTLE_INTERVAL_MS : 0;
    hti_cluster_unlock(c);
    end_marked_links(c, order, true);
    return waits;
}

uint64_t hti_links_settle(struct hti_cluster *c, uint64_t now_ms)
{
    uint64_t due_ms = c->settle_ms;

    if (due_ms != 0 && now_ms >= due_ms) {
        pthread_mutex_lock(&c->lock);
        if (settle_all_and_unlock(c, ++c->next_order)) {
            hti_ask_all(c);
        }
        due_ms = c->settle_ms;
    }
    return due_ms != 0 ? due_ms : UINT64_MAX;
}

static void unconfigure(struct hti_cluster *c, const char *name)
{
    struct hti_peer *peer = name != NULL ? hti_peer_find(c, name) : NULL;

    if (peer != NULL && peer->configured) {
        peer->configured = false;
        hti_peer_release(c, peer);
    }
}

ht_err hti_cluster_withdraw(struct hti_cluster *c,
                            const struct hti_withdrawal *w)
{
    uint64_t now_ms = ht_now_ms(c->node), order;
    struct hti_dial *dial;
    ht_err err = HT_ENOENT;

    pthread_mutex_lock(&c->lock);
    order = ++c->next_order;
    unconfigure(c, w->name);
    TAILQ_FOREACH (dial, &c->dials, entry) {
        const struct hti_dial *root = hti_dial_root(dial);

        if (root->transitive) {
            /* From now on, only a new node list may keep a link alive, so
             * forget that connected nodes appeared in earlier lists. */
            dial->listed_at = link_of(c, dial) != NULL ? 0 : dial->listed_at;
        } else if (strcmp(root->target.address, w->address) == 0) {
            cancel_handshake(dial);
            dial->unlisted = true;
            dial->withdrawn_until_ms = MAX(now_ms + w->grace_ms, 1);
            if (w->ends_links && link_of(c, dial) != NULL) {
                mark_peer(c, hti_dial_peer_name(dial), order, true);
            }
            err = HT_OK;
        }
    }
    (void)settle_all_and_unlock(c, order);
    c->io->tick_at(c->io_arg, now_ms);
    return err;
}
