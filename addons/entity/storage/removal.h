/* SPDX-License-Identifier: Apache-2.0 */
/* removal.h - declares what Hardtack's own storages add to ht_entity_storage to
 * delete the records of forgotten entities.  libhardtack-postgres is compiled
 * with it, so later releases must keep the struct and the numbers.
 *
 * Thread: the actor that calls the storage. */
#ifndef HTE_ENTITY_STORAGE_REMOVAL_H
#define HTE_ENTITY_STORAGE_REMOVAL_H

#include <hardtack/entity.h>

/* The due time of a record that only waits for its deletion.  It never comes,
 * so the index of due times finds these records, but they delay no post. */
#define HTE_DUE_FORGOTTEN ((uint64_t)INT64_MAX)
/* A row of a database has no revision that tells under which token it was
 * written.  So there such a record is a *tombstone*, whose due time is this
 * number, 2^62, plus the token. */
#define HTE_DUE_TOMBSTONE 4611686018427387904

typedef void hte_storage_fn(void *storage,
                            ht_actor *self,
                            const ht_entity_shard *shard,
                            const ht_entity_record *record,
                            ht_entity_done_fn done,
                            void *arg);

struct ht_entity_storage_more {
    /* A program may copy a storage and wrap its functions.  Such a copy deletes
     * nothing, because the two functions below would bypass the wrappers. */
    const ht_entity_storage *of;
    /* Deletes the record with this id, number and was_due_ms, unless one of its
     * writes could still be repeated under this token.  A database deletes only
     * a tombstone, and gives any other record the due_ms of the request.
     *
     * After HT_OK or HT_EEXIST, a read shows the result.  After HT_ENOSPC or
     * HT_EARGS, this request has changed nothing. */
    hte_storage_fn *remove;
    /* Lists `number` ids after the id whose records wait for their deletion. */
    hte_storage_fn *forgotten;
};

#endif /* HTE_ENTITY_STORAGE_REMOVAL_H */
