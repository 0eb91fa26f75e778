/* SPDX-License-Identifier: Apache-2.0 */
/* conn_revalidation.c - keeps a connection to another node from outliving the
 * credentials that it was established with.
 *
 * A connection is revalidated when its peer's certificate chain expires, and
 * after each reload.  We close it if a new handshake would reject the peer's
 * certificate or the cookie for its role.  Its link may still resume on another
 * connection that has valid credentials.  If this node itself has a new
 * certificate, the cluster moves the link to a new connection. */
#include <sys/param.h>

#include "base/os/clock.h"
#include "node/net/conn_internal.h"

/* The maximum time to wait before rechecking whether a certificate chain has
 * expired.  Our timers do not follow the wall clock, which may be adjusted, or
 * keep running while the machine is suspended. */
#define WAIT_MS_MAX 60000
/* The minimum time to wait before rechecking.  OpenSSL's clock may lag slightly
 * behind ours, and its versions disagree on whether a certificate is still
 * valid during its last second. */
#define WAIT_MS_MIN 100

static void revoke_conn(struct hti_conn *conn, ht_err why, const char *text)
{
    hti_server_log_limited(conn->server, &conn->server->log_handshake,
                           HT_LOG_WARN, "HT-CONN-REVOKED",
                           "peer=%s err=%s text=\"%s\"", conn->address,
                           ht_errname(why), text);
    conn->is_revoked = true;
    hti_conn_close(conn, why, text);
}

static void on_timer(struct hti_loop_timer *timer, uint64_t)
{
    hti_conn_revalidate(
        HTI_CONTAINER(timer, struct hti_conn, revalidation_timer));
}

static void revalidate_in(struct hti_conn *conn, uint64_t ms)
{
    conn->revalidation_timer.fire = on_timer;
    hti_timer_set(&conn->loop->timers, &conn->revalidation_timer,
                  conn->loop->now_ms + ms);
}

static bool has_certificates(const struct hti_conn *conn)
{
    return conn->tls != NULL && hti_tls_mode(conn->tls) == HTI_MODE_TLS;
}

void hti_conn_plan_revalidation(struct hti_conn *conn)
{
    if (hti_conn_needs_revalidation(conn)) {
        revalidate_in(conn, WAIT_MS_MIN);
    } else if (has_certificates(conn)) {
        uint64_t now_ms = hti_wall_ms(), end = hti_tls_peer_expiry(conn->tls);
        uint64_t end_ms = MIN(end, UINT64_MAX / 1000) * 1000;

        end_ms = MAX(end_ms, now_ms + WAIT_MS_MIN);
        revalidate_in(conn, MIN(end_ms - now_ms, WAIT_MS_MAX));
    }
}

/* Verifies the peer's certificate again after a reload or once it has expired,
 * and tells the link if our own certificate has been replaced.  Returns HT_ETLS
 * if the peer's certificate is rejected, or HT_EBUSY if the check must be
 * repeated later. */
static ht_err revalidate_certificates(struct hti_conn *conn, bool has_reloaded)
{
    struct hti_tls *tls = hti_server_tls(conn->server);
    uint64_t now = hti_wall_ms() / 1000;
    ht_err err = has_reloaded || now >= hti_tls_peer_expiry(conn->tls)
                     ? hti_tls_verify_again(conn->tls, tls)
                     : HT_OK;

    if (err == HT_OK && hti_tls_is_outdated(conn->tls, tls, now) &&
        !hti_link_conn_renew(conn->link_conn)) {
        err = HT_EBUSY;
    }
    hti_tls_unref(tls);
    return err;
}

void hti_conn_revalidate(struct hti_conn *conn)
{
    unsigned reloads = atomic_load(&conn->server->reloads);
    ht_err err = HT_OK;

    if (hti_link_conn_is_revoked(conn->link_conn)) {
        revoke_conn(conn, HT_EAUTH,
                    "the cookie of the peer's role was removed");
        return;
    }
    if (has_certificates(conn)) {
        err = revalidate_certificates(conn, reloads != conn->validated_reloads);
    }
    if (err == HT_ETLS) {
        revoke_conn(conn, err, hti_tls_why(conn->tls));
        return;
    }
    if (err == HT_OK) {
        conn->validated_reloads = reloads;
    }
    hti_conn_plan_revalidation(conn);
}

/* Schedules the revalidation of all of a loop's connections.  Each would be
 * revalidated before its next read anyway, so this matters for idle ones.  We
 * space them a millisecond apart, because verifying a certificate chain takes a
 * while. */
static void revalidate_all(struct hti_task *task)
{
    struct hti_residents *r =
        HTI_CONTAINER(task, struct hti_residents, revalidate_all);
    struct hti_conn *conn;
    uint64_t ms = 0;

    atomic_store(&r->revalidation_is_posted, false);
    TAILQ_FOREACH (conn, &r->conns, entry) {
        if (conn->state == HTI_CONN_LINKED) {
            revalidate_in(conn, ms++);
        }
    }
    hti_server_leave(r->server);
}

void hti_conns_revalidate(struct hti_server *server)
{
    atomic_fetch_add(&server->reloads, 1);
    for (unsigned i = 0; i < server->settings->scheds; i++) {
        struct hti_residents *r = &server->residents[i];

        if (!atomic_exchange(&r->revalidation_is_posted, true)) {
            r->revalidate_all.run = revalidate_all;
            hti_server_enter(server);
            hti_loop_post(r->loop, &r->revalidate_all);
        }
    }
}
