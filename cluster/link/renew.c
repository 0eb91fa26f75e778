/* SPDX-License-Identifier: Apache-2.0 */
/* renew.c - follows a change of this node's credentials on the connections that
 * are already open.
 *
 * A peer closes a connection when the certificate that this node showed on it
 * has expired or is no longer trusted.  So a node that has got a new
 * certificate closes its old connections first, and each link resumes on a new
 * connection.  Only a few links move at a time, because thousands of handshakes
 * at once would take longer than the links' grace periods. */
#include <sys/param.h>

#include "cluster/link/link.h"

#define MOVING_MAX 8
/* A link that has not resumed after this time no longer holds up the others. */
#define MOVE_MS 1000
/* The interval at which the moving links are checked. */
#define CHECK_MS 10

bool hti_link_conn_is_revoked(const struct hti_link_conn *conn)
{
    struct hti_cluster *c = conn->link->cluster;
    bool is_revoked;

    pthread_mutex_lock(&c->lock);
    is_revoked = hti_role_is_revoked(c, conn->role, conn->key_id);
    hti_cluster_unlock(c);
    return is_revoked;
}

bool hti_link_conn_renew(struct hti_link_conn *conn)
{
    struct hti_link *link = conn->link;
    struct hti_cluster *c = link->cluster;

    if (!conn->is_counted) {
        return !conn->is_moving && link->attached;
    }
    pthread_mutex_lock(&c->lock);
    pthread_mutex_lock(&link->gate);
    conn->is_outdated = true;
    pthread_mutex_unlock(&link->gate);
    link->is_outdated = true;
    hti_link_reindex(link);
    hti_cluster_unlock(c);
    c->io->tick_at(c->io_arg, ht_now_ms(c->node));
    return true;
}

/* Closes the link's outdated connections, unless the link is broken: it would
 * then lose the longer grace period of a silent connection.  Returns false when
 * the move is over. */
static bool move(struct hti_link *link, uint64_t now_ms)
{
    struct hti_link_conn *conn;
    bool has_outdated = false, has_writer;

    pthread_mutex_lock(&link->gate);
    TAILQ_FOREACH (conn, &link->conns, entry) {
        has_outdated = has_outdated || conn->is_outdated;
        if (conn->is_outdated && !link->is_broken) {
            conn->io->close(conn->io_arg, HT_ENOCONN);
            link->moved_ms = now_ms;
        }
    }
    has_writer = link->writer != NULL;
    pthread_mutex_unlock(&link->gate);
    if (has_outdated && link->is_broken) {
        hti_link_requeue(link, HTI_LINKS_OUTDATED);
    }
    return has_outdated || (!has_writer && now_ms < link->moved_ms + MOVE_MS);
}

uint64_t
hti_links_renew(struct hti_cluster *c, uint64_t now_ms, uint64_t next_ms)
{
    struct hti_index_entry *at =
        TAILQ_FIRST(&c->index.sets[HTI_LINKS_OUTDATED]);
    unsigned moving = 0;

    while (at != NULL && moving < MOVING_MAX) {
        struct hti_link *link = at->link;

        at = TAILQ_NEXT(at, entry);
        /* A node that leaves neither dials nor is dialled. */
        if (!c->leaving && !link->leaving && move(link, now_ms)) {
            moving++;
        } else {
            link->is_outdated = false;
            hti_link_reindex(link);
        }
    }
    return moving > 0 ? MIN(next_ms, now_ms + CHECK_MS) : next_ms;
}
