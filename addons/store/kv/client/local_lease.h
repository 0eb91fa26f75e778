/* SPDX-License-Identifier: Apache-2.0 */
/* local_lease.h - a lease that this node holds in the key-value store, and
 * renews regularly.
 *
 * At first there is no lease.  The node asks for one, and holds it once the
 * store has granted it.  After the lease is lost, the node may ask for a new
 * one.
 *
 * The lease counts as lost when the store says so, or when only a fifth of its
 * time to live is left.  The node counts that time from the moment at which it
 * sent the last request that was answered, which is before the store began to
 * count.  And the store's time runs no faster than real time (member/clock.h).
 * So this node gives the lease up before the store can end it.
 *
 * Thread: the actor that owns the field `store`, which is the client handle
 * through which the requests are sent. */
#ifndef HTI_KV_CLIENT_LOCAL_LEASE_H
#define HTI_KV_CLIENT_LOCAL_LEASE_H

#include <hardtack/service.h>

/* The lease's time is divided into this many parts: it is kept alive once in
 * each part, and given up one part before its end. */
#define HTI_KV_LOCAL_LEASE_PARTS 5u

struct hts_kv_local_lease_ops {
    void (*granted)(void *arg);
    /* The lease was not granted; error_message is that of ht_stub_error(). */
    void (*refused)(void *arg, ht_err err, const char *error_message);
    void (*lost)(void *arg); /* id is already 0 */
};

struct hts_kv_local_lease {
    const struct hts_kv_local_lease_ops *ops;
    void *arg;
    ht_node *node;
    ht_stub *store; /* borrowed; it must be freed before this struct */
    uint32_t ttl_ms;
    /* If this is set, the lease is lost only when the store says so.  When its
     * time runs out, it is merely in doubt, and may become valid again. */
    bool patient;
    uint64_t id; /* 0: none */
    /* The lease has not ended before this time; valid while id is not 0. */
    uint64_t deadline_ms;
    uint64_t asked_ms; /* when the present request was sent */
    bool asking;       /* a request is in progress */
    /* The id of the last request for a lease; both are 0 before the first. */
    uint64_t client, grants;
};

/* Requests a lease, unless there is one, or a request for one. */
void hts_kv_local_lease_ask(struct hts_kv_local_lease *lease);
/* Returns whether the lease is valid at this moment.  Check this before acting
 * on the lease: after the process has been paused, messages may be handled
 * before the tick that notices the loss. */
bool hts_kv_local_lease_holds(const struct hts_kv_local_lease *lease);
/* Keeps the lease alive.  Call it several times in each part of its time. */
void hts_kv_local_lease_tick(struct hts_kv_local_lease *lease);
/* Loses the lease if it is from before a restore of the store.  `since` is the
 * argument of HTI_KV_RESTORED. */
void hts_kv_local_lease_restored(struct hts_kv_local_lease *lease,
                                 uint64_t since);

/* Revokes the lease when all actors of the node have ended.  If that fails, the
 * lease expires. */
void hts_kv_local_lease_revoke_at_end(const struct hts_kv_local_lease *lease,
                                      const char *store);

#endif /* HTI_KV_CLIENT_LOCAL_LEASE_H */
