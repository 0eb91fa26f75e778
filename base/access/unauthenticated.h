/* SPDX-License-Identifier: Apache-2.0 */
/* unauthenticated.h - limits the number of unauthenticated connections, in
 * total and from one address.
 *
 * Each connection has a rank (enum hti_rank), which says how far it has come
 * towards authenticating.  At the limit, a random connection of the lowest rank
 * is closed.  So a flood of connections that prove nothing cannot keep out a
 * genuine peer.
 *
 * A new connection needs a moment to send its first bytes, and would have a low
 * rank until then.  The limit may therefore be exceeded by an eighth with
 * connections that rank below HTI_RANK_HEARD (has sent something valid).
 * Whether such a connection may stay is decided when it first sends something.
 *
 * The connections are counted in a table (struct hti_unauthenticated).  The
 * port on which a node listens has one table.  A gateway for web clients has
 * two: one for connections, and one for the sessions of disconnected clients.
 *
 * Thread: any.  No other lock is taken while the table's lock is held. */
#ifndef BASE_ACCESS_UNAUTHENTICATED_H
#define BASE_ACCESS_UNAUTHENTICATED_H

#include <hardtack/base.h>
#include <pthread.h>
#include <stdatomic.h>

#include "base/text/ip.h"

enum hti_rank {
    /* Nothing proved, and too many wrong proofs from its address. */
    HTI_RANK_SUSPECT,
    HTI_RANK_SILENT, /* has sent nothing yet */
    HTI_RANK_HEARD,  /* has sent something valid */
    HTI_RANK_PROVED, /* has proved that it knows a secret */
};
#define HTI_RANKS 4

/* This many wrong proofs within the period make an address suspect until the
 * period ends. */
#define HTI_OFFENCES_MAX      20
#define HTI_OFFENCE_PERIOD_MS 10000
#define HTI_OFFENDERS_MAX     64

/* The entries of a table, or those of one address. */
struct hti_places {
    struct hti_unauthenticated_conn **all; /* sorted by rank, lowest first */
    size_t counts[HTI_RANKS];
    bool of_address;
};

struct hti_unauthenticated_conn {
    struct hti_unauthenticated_address *address; /* NULL for a Unix socket */
    size_t at[2]; /* its index, by hti_places.of_address */
    enum hti_rank rank;
    bool listed;
    _Atomic bool evicted; /* set once, never cleared */
};

struct hti_offender {
    uint8_t key[HTI_ADDRESS_KEY_BYTES];
    uint64_t since_ms;
    unsigned count; /* wrong proofs; 0: the record is free */
};

struct hti_unauthenticated {
    pthread_mutex_t lock;
    struct hti_places places;
    size_t max, per_address_max;
    /* Set it if the connections are long-lived.  A connection that was heard
     * then keeps its place against newcomers of its rank.  Otherwise a stream
     * of short connections would evict them all. */
    bool lasting;
    struct hti_unauthenticated_address *addresses;
    struct hti_offender offenders[HTI_OFFENDERS_MAX];
    uint64_t evicted, suspect; /* since the start */
    /* Close this connection soon.  Called with the lock held, so it must not
     * call the table. */
    void (*evict)(struct hti_unauthenticated_conn *conn);
};

/* Fails with HT_ENOMEM. */
HT_MUSTUSE ht_err
hti_unauthenticated_init(struct hti_unauthenticated *table,
                         size_t max,
                         size_t per_address_max,
                         void (*evict)(struct hti_unauthenticated_conn *));
/* The table must be empty.  Zeroed memory is fine too. */
void hti_unauthenticated_fini(struct hti_unauthenticated *table);

/* Adds a connection with this rank.  After an error the caller must close it.
 * HT_EBUSY means that there are too many connections in total, and HT_EOVERLOAD
 * too many from its address.  It also fails with HT_ENOMEM. */
HT_MUSTUSE ht_err
hti_unauthenticated_add(struct hti_unauthenticated *table,
                        struct hti_unauthenticated_conn *conn,
                        const uint8_t key[HTI_ADDRESS_KEY_BYTES],
                        enum hti_rank rank,
                        uint64_t now_ms);
/* Raises the rank of a connection, unless it is that high already.  After
 * HT_EBUSY or HT_EOVERLOAD the caller must close the connection; evict() is not
 * called for it. */
HT_MUSTUSE ht_err
hti_unauthenticated_rise(struct hti_unauthenticated *table,
                         struct hti_unauthenticated_conn *conn,
                         enum hti_rank rank);
/* Removes a connection that has authenticated or is closed.  It may be called
 * twice. */
void hti_unauthenticated_remove(struct hti_unauthenticated *table,
                                struct hti_unauthenticated_conn *conn);
/* Evicts a connection of the lowest rank, at random.  Returns false if the
 * table is empty. */
bool hti_unauthenticated_shed(struct hti_unauthenticated *table);
/* Counts a wrong proof from that address. */
void hti_unauthenticated_blame(struct hti_unauthenticated *table,
                               const uint8_t key[HTI_ADDRESS_KEY_BYTES],
                               uint64_t now_ms);

struct hti_unauthenticated_stats {
    uint64_t waiting, evicted, suspect;
};
void hti_unauthenticated_stats(struct hti_unauthenticated *table,
                               struct hti_unauthenticated_stats *ret);

/* ---- descriptors -------------------------------------------------------- */

/* The last file descriptors of the process are reserved for links, logs and
 * files.  Web clients must leave HTI_KEPT_FROM_CLIENTS of them free, and
 * connections to a node's port half as many, so clients cannot keep out other
 * nodes.  If the process has a low limit, a quarter of its descriptors is
 * reserved instead. */
#define HTI_KEPT_FROM_CLIENTS 256
#define HTI_KEPT_FROM_NODES   128
/* The number of descriptors that are not reserved. */
size_t hti_descriptors_before(unsigned kept);
/* Whether fd is a reserved one.  The kernel always returns the lowest free
 * number, so a new descriptor shows how many are in use. */
bool hti_descriptor_is_kept(int fd, unsigned kept);

#endif /* BASE_ACCESS_UNAUTHENTICATED_H */
