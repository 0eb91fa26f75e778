/* SPDX-License-Identifier: Apache-2.0 */
/* erlang_table.h - a hash table for the state needed to translate between
 * Erlang's protocol and Hardtack's, such as monitors and pending calls.  Values
 * are copied in and out, so callers never hold a pointer to an entry.
 *
 * Tables are thread-safe.  Each has its own lock, and no other lock is taken
 * while it is held. */
#ifndef HTI_CLUSTER_STATE_ERLANG_TABLE_H
#define HTI_CLUSTER_STATE_ERLANG_TABLE_H

#include <pthread.h>

#include <hardtack/base.h>

/* The kinds of entries.  Each is described as "key -> value". */
enum hti_erl_kind {
    /* Entries in a link's table: */
    HTI_ERL_WATCH,     /* remote pid, monitor id -> what it monitors */
    HTI_ERL_CALL,      /* tag of our call -> its caller and target */
    HTI_ERL_UNLINKING, /* our pid, remote pid -> pending unlink's id */
    HTI_ERL_SHOWN,     /* actor's slot -> its pid, as sent to the peer */
    HTI_ERL_OFFER,     /* scope's pid -> nothing; the peer has the scope */
    HTI_ERL_ASKED,     /* scope's pid -> nothing; we monitor it by name */
    /* Entries in the node-wide table: */
    HTI_ERL_NAME, /* pid that represents a name -> the name */
    HTI_ERL_ATOM, /* atom that has been counted -> nothing */
    HTI_ERL_FULL, /* hash of a full entity's name -> nothing */
    HTI_ERL_KINDS,
};

struct hti_erl_key {
    uint64_t kind, a, b;
};
#define HTI_ERL_KEY(kind, a, b) ((struct hti_erl_key){HTI_ERL_##kind, (a), (b)})

struct hti_erl_table {
    pthread_mutex_t lock;
    struct hti_erl_entry *entries;
    uint32_t counts[HTI_ERL_KINDS];
};

void hti_erl_table_init(struct hti_erl_table *table);
void hti_erl_table_fini(struct hti_erl_table *table);

/* Adds an entry, or replaces its value.  Fails with HT_EBUSY if there are too
 * many entries of that kind, or with HT_ENOMEM. */
HT_MUSTUSE ht_err hti_erl_put(struct hti_erl_table *table,
                              struct hti_erl_key key,
                              const void *value,
                              size_t len);
/* These two return whether the table contains the key.  If it does, they copy
 * the value to ret_value, which may be NULL.  hti_erl_take() also removes the
 * entry. */
bool hti_erl_get(struct hti_erl_table *table,
                 struct hti_erl_key key,
                 void *ret_value);
bool hti_erl_take(struct hti_erl_table *table,
                  struct hti_erl_key key,
                  void *ret_value);

#endif /* HTI_CLUSTER_STATE_ERLANG_TABLE_H */
