/* SPDX-License-Identifier: Apache-2.0 */
/* way.h - declarations shared by way.c and way_storage.c, which simulate the
 * unreliable path to a storage.  Tests should use world.h. */
#ifndef TESTS_ENTITY_WAY_H
#define TESTS_ENTITY_WAY_H

#include "tests/entity/world.h"

/* A request in flight, and later its reply.  It is allocated as a letter. */
struct trip {
    struct hte_queue_node link;
    uint64_t at_ms;
    /* Executes the request, or returns false if it must wait.  NULL once the
     * reply is on its way back. */
    bool (*arrive)(struct trip *trip);
    ht_err (*back)(ht_actor *self, void *trip);
    bool silent; /* the answer is lost */
    const struct sim_node *from;
    uint64_t incarnation;
    ht_ref actor;
    ht_err err;
    struct hti_bytes in, out;
    /* For a request to the store. */
    const struct method *method;
    ht_call call;
    uint64_t sent_ms;
    /* For a request to way_storage. */
    ht_entity_shard shard;
    ht_entity_record record;
    bool is_piece;
    size_t changes_len; /* bytes of row changes at the end of `in` */
    const struct hte_type *type;
    char id[32];
    ht_entity_done_fn done;
    void *done_arg;
    ht_entity_record *found; /* their ids and data point into `out` */
    size_t found_count;
};

/* way.c */
extern struct hte_queue trips;
struct trip *trip_new(const struct trip *like, ht_bytes in, uint64_t at_ms);
void trip_free(void *arg);
/* Returns a random arrival time for a message that is sent now. */
uint64_t soon(void);
/* Addresses the trip's reply to `self`. */
void address(const ht_actor *self, struct trip *like);
/* Sends a request, which may arrive late, twice or never. */
void set_out(ht_actor *self, struct trip *like, ht_bytes in);

/* way_storage.c */
void storage_new(void);
void storage_free(void);
Stored *storage_record(const char *name);
void storage_add_rows(struct hti_bytes *list, const char *name);

#endif /* TESTS_ENTITY_WAY_H */
