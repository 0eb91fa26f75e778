/* SPDX-License-Identifier: Apache-2.0 */
/* contract.h - conformance tests for entity storages (ht_entity_storage).  A
 * test program fills in `subject` and calls contract_run().  Call these
 * functions only from the test's thread. */
#ifndef TESTS_STORAGE_CONTRACT_H
#define TESTS_STORAGE_CONTRACT_H

#include <hardtack/entity.h>

#include "addons/entity/storage/storage.h"
#include "tests/node/fixture.h"

/* The storage must accept these entity types. */
#define TYPE       "cart"
#define OTHER_TYPE "cart2"

extern struct subject {
    ht_node *node;
    const ht_entity_storage *storage;
    void *arg, *other_arg; /* for the two types */
    /* Gives the shard a new owner, and returns its token.  If NULL, any greater
     * number will do as a token. */
    uint64_t (*new_token)(const ht_entity_shard *shard);
    const struct hte_rows_storage *rows;
} subject;

/* Runs the conformance tests, and returns the number of failures. */
int contract_run(const char *name);

/* ---- helpers for the tests of a particular storage ---------------------- */

/* Spawns the actor that makes the requests on subject.node.  contract_run()
 * does this itself. */
void contract_begin(void);

struct request {
    enum {
        OPEN,
        READ,
        WRITE,
        APPEND,
        DUE,
        CHECK,
        LIST,
        REMOVE,
        FORGOTTEN,
        ROWS
    } kind;
    ht_entity_shard shard;
    ht_entity_record record; /* READ uses only id, and DUE only due_ms */
    ht_bytes changes;        /* row changes, for WRITE and APPEND */
    struct hte_range range;  /* for ROWS */

    atomic_int answers;
    ht_err err;
    bool repeated;
    size_t count;
    ht_entity_record *records; /* copies of the records returned */
};

/* Starts the request from an actor, without waiting for the reply. */
void request_begin(struct request *request);
/* Waits for the reply.  Like a real host, it retries after inconclusive errors,
 * such as a timeout on a busy machine. */
ht_err request_end(struct request *request);
/* Frees the records of the answer. */
void free_records(struct request *request);
/* Calls request_end() for a write, and checks the outcome. */
void check_written(struct request *request, ht_err expected);

/* Opens and returns a shard that no test has used yet. */
ht_entity_shard new_shard(void);
/* Reopens the shard with a new token, as a new owner would, and returns it. */
ht_entity_shard taken_over(ht_entity_shard shard);
ht_err open_shard(ht_entity_shard shard);
struct request write_of(ht_entity_shard shard,
                        const char *id,
                        uint64_t number,
                        const char *text);
struct request piece_of(ht_entity_shard shard,
                        const char *id,
                        uint64_t number,
                        uint32_t piece,
                        const char *text);
/* Writes or appends, and checks the outcome. */
void check_write(struct request request, ht_err expected);
/* Reads a record and checks it.  A `number` of 0 expects no record. */
void check_read(ht_entity_shard shard,
                const char *id,
                uint64_t number,
                const char *text);

/* ---- contract_rows.c ---------------------------------------------------- */

int contract_run_rows(const char *name);

#define PUT(key, text) {HTE_ROW_PUT, key, {text, sizeof(text) - 1}}
#define DELETE(key)    {HTE_ROW_DELETE, key, {0}}
#define CLEAR(prefix)  {HTE_ROW_CLEAR, prefix, {0}}
#define ALL_ROWS       ((struct hte_range){"", "", HT_ENTITY_PAGE_MAX, false})

/* A write to an entity that has the rows a=1 and b=1. */
struct rows_case {
    const char *id;
    struct hte_row changes[4]; /* ends at the first one without a key */
    ht_err err;       /* HT_EDENIED makes the write skip a record number */
    const char *rows; /* the rows expected afterwards; see check_rows() */
};
/* Creates the entities, starts all their writes at once, and checks the rows.
 * PostgreSQL then gets the writes that follow the first as one batch. */
void check_concurrent_changes(ht_entity_shard shard,
                              const struct rows_case *cases,
                              size_t count);

/* Like check_write(), but the write also changes rows.  Returns whether the
 * storage reported that a clear has finished. */
#define CHANGE(write, expected, ...)                                           \
    check_changes(write, expected, (struct hte_row[]){__VA_ARGS__, {0}})
bool check_changes(struct request write,
                   ht_err expected,
                   const struct hte_row *changes);
/* Checks the rows in a range.  `expected` lists each as "KEY=VALUE ", and ends
 * with "+" if more rows follow. */
void check_rows(ht_entity_shard shard,
                const char *id,
                struct hte_range range,
                const char *expected);

#endif /* TESTS_STORAGE_CONTRACT_H */
