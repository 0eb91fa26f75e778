/* SPDX-License-Identifier: Apache-2.0 */
/* local_lease.h - a lease that this node holds in the key-value store and
 * renews periodically.
 *
 * The node starts without a lease.  It requests one, and holds it from the time
 * the store grants it.  If the lease is lost, the node may request a new one.
 *
 * We consider the lease lost when the store says so, or when only a fifth of
 * its time to live remains.  We measure that time from when we sent the last
 * successful request, which is before the store started counting.  Since the
 * store's clock runs no faster than real time (member/clock.h), this node gives
 * up the lease before the store can expire it.
 *
 * Thread: the actor that owns the lease. */
#ifndef HTI_KV_CLIENT_LOCAL_LEASE_H
#define HTI_KV_CLIENT_LOCAL_LEASE_H

#include <hardtack/kv.pb-ht.h>
#include <hardtack/service.h>

/* A lease's time to live is divided into this many intervals.  The lease is
 * renewed once per interval, and given up one interval before it would
 * expire. */
#define HTI_KV_LOCAL_LEASE_PARTS 5u

struct hts_kv_local_lease_ops {
    void (*granted)(void *arg);
    /* Called if a request for a lease fails.  `error_message` comes from
     * ht_reason(). */
    void (*refused)(void *arg, ht_err err, const char *error_message);
    void (*lost)(void *arg); /* the lease's `id` has already been reset to 0 */
};

struct hts_kv_local_lease {
    const struct hts_kv_local_lease_ops *ops;
    void *arg;
    ht_node *node;
    ht_dest store; /* the store's front */
    uint32_t ttl_ms;
    /* If true, the lease is considered lost only when the store says so.  When
     * its time runs out, it is merely in doubt, and a later renewal may make it
     * valid again. */
    bool patient;
    uint64_t id; /* the lease's id, or 0 if we have no lease */
    /* The earliest time at which the store may expire the lease.  Meaningful
     * only while `id` is nonzero. */
    uint64_t deadline_ms;
    uint64_t asked_ms; /* when the latest request was sent */
    bool asking;       /* a request is in progress */
    /* The request id (client and sequence number) of the latest request for a
     * new lease.  Both are 0 until the first such request. */
    uint64_t client, grants;
};

/* Requests a new lease.  Call this only if there is no lease and no request in
 * progress. */
void hts_kv_local_lease_ask(struct hts_kv_local_lease *lease);
/* Returns whether the lease is valid right now.  Check this before relying on
 * the lease: if the process has been paused, it may handle messages before the
 * tick that would notice the loss. */
bool hts_kv_local_lease_holds(const struct hts_kv_local_lease *lease);
/* Renews the lease when that is due.  Unless `patient` is set, it also reports
 * the lease as lost once its time has run out.  Call this several times per
 * renewal interval (see HTI_KV_LOCAL_LEASE_PARTS). */
void hts_kv_local_lease_tick(struct hts_kv_local_lease *lease);
/* Handles a restore of the store from a backup, by treating the lease as lost
 * if it predates the restore.  Leases with ids up to `since` do; that value
 * comes from the HTI_KV_RESTORED message. */
void hts_kv_local_lease_restored(struct hts_kv_local_lease *lease,
                                 uint64_t since);

/* Arranges for the lease to be revoked once all of the node's actors have
 * ended.  If that fails, the lease simply expires. */
void hts_kv_local_lease_revoke_at_end(const struct hts_kv_local_lease *lease,
                                      const char *store);

#endif /* HTI_KV_CLIENT_LOCAL_LEASE_H */
