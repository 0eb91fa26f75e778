/* SPDX-License-Identifier: Apache-2.0 */
/* lease.h - tracks everything in the key-value store that expires: leases with
 * the keys that are bound to them, and keys with a time to live.
 *
 * A key that can expire has a *tie*, a record that connects it to a lease or to
 * a time of expiry.  Each lease, and each key with a time to live, has a
 * *timer*, a record of when it expires.  The timers are sorted by time, then
 * with leases before keys, and then by lease id or key.  This order depends
 * only on the replicated state, so all replicas expire the same keys when they
 * apply the same command, even after a restart from a snapshot.
 *
 * The keys of a lease that has ended may take several commands to delete.
 * Until its last key is deleted, the lease's timer stays and counts as expired,
 * but hts_kv_lease_find() no longer finds the lease.
 *
 * All times are in the store's logical time (member/clock.h), which the caller
 * passes in.
 *
 * Thread: one at a time. */
#ifndef HTI_KV_STATE_LEASE_H
#define HTI_KV_STATE_LEASE_H

#include "addons/store/kv/state/map.h"

struct hts_kv_timer {
    RB_ENTRY(hts_kv_timer) link;
    uint64_t due_ms;
    struct hts_kv_lease *lease; /* NULL: the timer belongs to a tie */
};

struct hts_kv_tie {
    struct hts_kv_item *item;
    struct hts_kv_lease *lease; /* NULL: no lease */
    RB_ENTRY(hts_kv_tie) in_lease;
    bool timed;
    struct hts_kv_timer timer;
};
RB_HEAD(hts_kv_ties, hts_kv_tie);

struct hts_kv_lease {
    RB_ENTRY(hts_kv_lease) link;
    uint64_t id;
    uint64_t ttl_ms;
    bool ended;
    struct hts_kv_timer timer;
    struct hts_kv_ties ties; /* in the order of their keys */
};
RB_HEAD(hts_kv_lease_tree, hts_kv_lease);
RB_HEAD(hts_kv_timers, hts_kv_timer);

struct hts_kv_leases {
    struct hts_kv_lease_tree leases; /* by id, including ended ones */
    struct hts_kv_timers timers;
    size_t count;   /* without ended ones */
    uint64_t bytes; /* memory that all this uses */
};

/* Frees the ties too, but not their items. */
void hts_kv_leases_fini(struct hts_kv_leases *leases);

/* NULL without memory. */
struct hts_kv_lease *hts_kv_lease_add(struct hts_kv_leases *leases,
                                      uint64_t id,
                                      uint64_t ttl_ms,
                                      uint64_t due_ms,
                                      bool ended);
/* NULL: there is no such lease, or it has ended. */
struct hts_kv_lease *hts_kv_lease_find(struct hts_kv_leases *leases,
                                       uint64_t id);
/* For snapshots: finds ended leases too. */
struct hts_kv_lease *hts_kv_lease_any(struct hts_kv_leases *leases,
                                      uint64_t id);
/* Returns the lease with the next higher id, or the first lease if lease is
 * NULL. */
struct hts_kv_lease *hts_kv_lease_next(struct hts_kv_leases *leases,
                                       struct hts_kv_lease *lease);
void hts_kv_lease_renew(struct hts_kv_leases *leases,
                        struct hts_kv_lease *lease,
                        uint64_t due_ms);
void hts_kv_lease_end(struct hts_kv_leases *leases, struct hts_kv_lease *lease);
/* The lease must have no keys. */
void hts_kv_lease_free(struct hts_kv_leases *leases,
                       struct hts_kv_lease *lease);

/* Iterates over the lease's ties, in the order of their keys; NULL at the
 * end. */
struct hts_kv_tie *hts_kv_lease_first(struct hts_kv_lease *lease);
struct hts_kv_tie *hts_kv_lease_following(struct hts_kv_tie *tie);
/* Returns the first tie whose key is not before that of item, or NULL. */
struct hts_kv_tie *hts_kv_lease_from(struct hts_kv_lease *lease,
                                     struct hts_kv_item *item);

/* Replaces the item's tie by a tie to lease and to the time to live of the
 * item's present version.  lease is the lease of that version, or NULL.  Fails
 * with HT_ENOMEM. */
HT_MUSTUSE ht_err hts_kv_tie_set(struct hts_kv_leases *leases,
                                 struct hts_kv_item *item,
                                 struct hts_kv_lease *lease);
void hts_kv_tie_clear(struct hts_kv_leases *leases, struct hts_kv_item *item);

/* The timer that ends next; NULL: there is none. */
struct hts_kv_timer *hts_kv_timers_first(struct hts_kv_leases *leases);
static inline struct hts_kv_tie *hts_kv_timer_tie(struct hts_kv_timer *timer)
{
    return (struct hts_kv_tie *)(void *)((char *)timer -
                                         offsetof(struct hts_kv_tie, timer));
}

#endif /* HTI_KV_STATE_LEASE_H */
