/* SPDX-License-Identifier: Apache-2.0 */
/* election.c - decides which of several simultaneous handshakes with one Erlang
 * node continues.
 *
 * If both nodes dial at once, the dial of the node with the greater name
 * continues.  This node also starts no handshake while another handshake with
 * that node is under way.  If it did, the peer would end the earlier connection
 * in favour of the new one, perhaps just after it had begun to use the earlier
 * connection.
 *
 * At this stage no name is authenticated, so an incoming connection may claim a
 * false name.  Therefore such a connection never makes this node abandon its
 * own dial to the node of that name; that is left to the dialled node.  The
 * incoming connection can delay the dial by at most the time of one
 * handshake. */
#include "cluster/erlang/erlang.h"

static bool
is_under_way(const struct hti_cluster *c, const char *name, bool only_ours)
{
    const struct hti_link *link;

    TAILQ_FOREACH (link, &c->links, entry) {
        if (link->erl != NULL && (link->initiated || !only_ours) &&
            !link->was_attached && !atomic_load(&link->is_closing) &&
            strcmp(link->erl->greets, name) == 0) {
            return true;
        }
    }
    return false;
}

bool hti_erl_is_connected(void *arg, const char *name)
{
    const struct hti_link *link = arg;

    return hti_rt_find_node(link->cluster->node, name) != 0;
}

static bool yields(const struct hti_link *link, struct hti_dial *dial)
{
    if (dial->yields_ms == 0) {
        dial->yields_ms = link->since_ms + link->cluster->config.handshake_ms;
    }
    return link->since_ms < dial->yields_ms;
}

bool hti_erl_may_greet(struct hti_link *link, const char *name)
{
    struct hti_cluster *c = link->cluster;
    const struct hti_peer *peer;
    bool may;

    pthread_mutex_lock(&c->lock);
    peer = hti_peer_find(c, name);
    /* The name of a Hardtack node is refused later, as a failure. */
    may = link->dial != NULL &&
          (peer == NULL || peer->hardtack || TAILQ_EMPTY(&peer->links)) &&
          !(is_under_way(c, name, false) && yields(link, link->dial));
    if (may) {
        (void)hti_erl_name(hti_bytes_of(name), link->erl->greets);
    }
    hti_cluster_unlock(c);
    return may;
}

enum hti_admission hti_erl_on_name(struct hti_link *link, const char *name)
{
    bool crosses = is_under_way(link->cluster, name, true);

    if (crosses && strcmp(name, link->cluster->name) < 0) {
        return HTI_ADMISSION_NOT_OK;
    }
    (void)hti_erl_name(hti_bytes_of(name), link->erl->greets);
    return crosses ? HTI_ADMISSION_OK_SIMULTANEOUS : HTI_ADMISSION_OK;
}
