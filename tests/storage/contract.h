/* SPDX-License-Identifier: Apache-2.0 */
/* contract.h - what every storage of entities must do (ht_entity_storage).
 *
 * A test program sets `subject`, and runs contract_run().  Thread: the test's.
 */
#ifndef TESTS_STORAGE_CONTRACT_H
#define TESTS_STORAGE_CONTRACT_H

#include <hardtack/entity.h>

#include "addons/entity/storage/removal.h"
#include "tests/node/fixture.h"

/* The storage must take these types. */
#define TYPE       "cart"
#define OTHER_TYPE "cart2"

extern struct subject {
    ht_node *node;
    const ht_entity_storage *storage;
    void *arg, *other_arg; /* for the two types */
    /* Gives the shard to a new owner.  NULL: any greater number is a token. */
    uint64_t (*new_token)(const ht_entity_shard *shard);
} subject;

/* Returns how many tests have failed. */
int contract_run(const char *name);

/* ---- for more tests of one storage -------------------------------------- */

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
        FORGOTTEN
    } kind;
    ht_entity_shard shard;
    ht_entity_record record; /* READ: its id; DUE: its due_ms */

    atomic_int answers;
    ht_err err;
    bool repeated;
    size_t count;
    ht_entity_record *records; /* copies */
};

/* Makes the request in a turn of an actor, and does not wait. */
void request_begin(struct request *request);
/* Waits for the answer.  As a host does, it asks again after errors that decide
 * nothing, such as a timeout on a busy machine. */
ht_err request_end(struct request *request);
/* Frees the records of the answer. */
void free_records(struct request *request);
/* request_end() for a write, whose outcome it checks. */
void check_written(struct request *request, ht_err expected);

/* A shard that no test has used, opened. */
ht_entity_shard new_shard(void);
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
/* number 0: there is no record. */
void check_read(ht_entity_shard shard,
                const char *id,
                uint64_t number,
                const char *text);

#endif /* TESTS_STORAGE_CONTRACT_H */
