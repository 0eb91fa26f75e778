/* SPDX-License-Identifier: Apache-2.0 */
/* job.h - declares the imports and rewrites of entities that are in progress,
 * and the functions that end them.  The module data/ begins them.
 *
 * A job lives until its outcome is reported, and a batch until all its entries
 * have an outcome.
 *
 * Thread: the manager's actor. */
#ifndef HTE_ENTITY_WORK_JOB_H
#define HTE_ENTITY_WORK_JOB_H

#include "addons/entity/state/state.h"

/* The import or the rewrite of one entity. */
struct hte_job {
    uint64_t began_ms;
    struct hte_batch *batch;
    size_t place; /* of its entry in the batch */
    Hardtack__Entity__WriteRequest__What what;
    bool replace;
    Hardtack__Entity__RowStep__Kind step;
    size_t put_bytes; /* of the rows in `data` that the entity has got */
    /* The state, or with is_whole the record and its due time.  The step PUT
     * has its rows here. */
    struct hti_bytes data;
    bool is_whole;
    bool clears;       /* it is `entities delete` */
    bool is_forgotten; /* the record only waits for its deletion */
    uint64_t due_ms;
    uint64_t was_due_ms;  /* of the record that a purge has tried to delete */
    bool compared, equal; /* with the record that the entity has read */
    bool woken;           /* the job has started the entity's actor */
    /* The job is done when this version of the entity is stored.  It is 0 until
     * the job has made its change. */
    uint64_t version;
};

/* One call of Data.Write, which has an entry for each entity. */
struct hte_batch {
    struct hte_queue_node link;
    struct hte_type *type;
    ht_call call;
    uint64_t pause; /* of the request */
    /* The jobs and the requests to other owners that have not ended. */
    size_t waiting;
    struct hti_arena *arena;
    Hardtack__Entity__WriteReply reply;
};

/* Reports the outcome of a job that no entity has, and frees the job.  why may
 * be NULL. */
void hte_write_note(struct hte_job *job,
                    Hardtack__Entity__Outcome__Is is,
                    const char *why);
/* Shows the job what its entity has read.  stored is NULL if that is damaged.
 */
void hte_job_loaded(struct hte_job *job, const Stored *stored);
/* Takes the job from its entity, reports its outcome, and frees it. */
void hte_job_end(struct hte_entity *e,
                 Hardtack__Entity__Outcome__Is is,
                 const char *why);
/* Makes the job write this record. */
void hte_job_set_record(struct hte_job *job, Stored *stored, uint64_t wall_ms);
/* Frees the batch without answering its call. */
void hte_batch_free(struct hte_batch *batch);
/* Counts down batch->waiting.  At 0, it answers and frees the batch. */
void hte_batch_release(struct hte_batch *batch);
void hte_batch_set_outcome(struct hte_batch *batch,
                           size_t place,
                           Hardtack__Entity__Outcome__Is is,
                           const char *why);

#endif /* HTE_ENTITY_WORK_JOB_H */
