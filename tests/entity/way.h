/* SPDX-License-Identifier: Apache-2.0 */
/* way.h - what way.c and way_storage.c share.  Tests use world.h. */
#ifndef TESTS_ENTITY_WAY_H
#define TESTS_ENTITY_WAY_H

#include "tests/entity/world.h"

/* A request and then its answer; a letter. */
struct trip {
    struct hte_queue_node link;
    uint64_t at_ms;
    /* Returns false if it must wait.  NULL: it is on its way back. */
    bool (*arrive)(struct trip *trip);
    ht_err (*back)(ht_actor *self, void *trip);
    bool silent; /* the answer is lost */
    const struct sim_node *from;
    uint64_t incarnation;
    ht_ref actor;
    ht_err err;
    struct hti_bytes in, out;
    /* to the store */
    const struct method *method;
    ht_call call;
    uint64_t sent_ms;
    /* to the storage */
    ht_entity_shard shard;
    ht_entity_record record;
    bool is_piece;
    size_t changes_len; /* `in` ends with so many bytes of changes of rows */
    const struct hte_type *type;
    char id[32];
    ht_entity_done_fn done;
    void *done_arg;
    ht_entity_record *found; /* their ids and data are in out */
    size_t found_count;
};

/* way.c */
extern struct hte_queue trips;
struct trip *trip_new(const struct trip *like, ht_bytes in, uint64_t at_ms);
void trip_free(void *arg);
/* Returns when a trip that begins now arrives. */
uint64_t soon(void);
/* Makes self the receiver of the answer. */
void address(const ht_actor *self, struct trip *like);
/* Sends a request, which may arrive late, twice or never. */
void set_out(ht_actor *self, struct trip *like, ht_bytes in);

/* way_storage.c */
void storage_new(void);
void storage_free(void);
Stored *storage_record(const char *name);
void storage_add_rows(struct hti_bytes *list, const char *name);

#endif /* TESTS_ENTITY_WAY_H */
