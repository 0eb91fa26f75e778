/* SPDX-License-Identifier: Apache-2.0 */
/* erlang_table.h - a hash table in which this node remembers what it needs to
 * translate between Erlang's protocol and Hardtack's, such as monitors and open
 * calls.  Values are copied in and out, so no caller holds a pointer to an
 * entry.
 *
 * Any thread may use a table.  Each table has a lock, and no other lock is
 * taken while that lock is held. */
#ifndef HTI_CLUSTER_STATE_ERLANG_TABLE_H
#define HTI_CLUSTER_STATE_ERLANG_TABLE_H

#include <pthread.h>

#include <hardtack/base.h>

/* The kinds of entries, with their keys and values. */
enum hti_erl_kind {
    /* In a link's table. */
    HTI_ERL_WATCH,     /* the peer's pid, a monitor's id: what it monitors */
    HTI_ERL_CALL,      /* the tag of our call: its caller and target */
    HTI_ERL_UNLINKING, /* our pid, the peer's: the id that is not answered */
    HTI_ERL_SHOWN,     /* an actor's slot: its pid, which the peer was given */
    HTI_ERL_OFFER,     /* a scope's pid: nothing; the peer has such a scope */
    HTI_ERL_ASKED,     /* a scope's pid: nothing; we monitor its name there */
    /* In the node's table. */
    HTI_ERL_NAME, /* the pid that stands for a name: the name */
    HTI_ERL_ATOM, /* an atom that was counted: nothing */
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

/* Adds or replaces a value.  Fails with HT_EBUSY if there are too many entries
 * of its kind, or with HT_ENOMEM. */
HT_MUSTUSE ht_err hti_erl_put(struct hti_erl_table *table,
                              struct hti_erl_key key,
                              const void *value,
                              size_t len);
/* These two return whether the key has an entry, and copy its value unless
 * ret_value is NULL.  hti_erl_take() also removes the entry. */
bool hti_erl_get(struct hti_erl_table *table,
                 struct hti_erl_key key,
                 void *ret_value);
bool hti_erl_take(struct hti_erl_table *table,
                  struct hti_erl_key key,
                  void *ret_value);

#endif /* HTI_CLUSTER_STATE_ERLANG_TABLE_H */
