/* SPDX-License-Identifier: Apache-2.0 */
/* request.h - declares the functions that keep, find and end the requests of an
 * entity on its host, and that remember their answers.
 *
 * These functions begin no request.  They mark the entity, and host/accept.c
 * begins the next request in a later step.
 *
 * Thread: the manager's actor. */
#ifndef HTE_ENTITY_WORK_REQUEST_H
#define HTE_ENTITY_WORK_REQUEST_H

#include "addons/entity/instance/instance.h"
#include "addons/entity/state/state.h"

/* ---- request.c ----------------------------------------------------------- */

/* Adds a request to the entity's waiting requests.  Returns NULL without
 * memory. */
struct hte_request *
hte_request_new(struct hte_entity *e, const Request *message, ht_ref from);
/* Gives the request its answer, and takes ownership of the letter.  letter is
 * NULL if there was no memory for the answer, and the request then fails. */
void hte_request_end(struct hte_entity *e,
                     struct hte_request *request,
                     struct hte_letter *letter);
void hte_request_answer(struct hte_entity *e,
                        struct hte_request *request,
                        ht_err err,
                        ht_bytes data);
/* Frees the data of the request's answer, but remembers that it was
 * answered. */
void hte_request_leave_out(struct hte_entity *e, struct hte_request *request);
void hte_request_free(struct hte_entity *e, struct hte_request *request);
/* Frees all requests of one stage, and tells their fronts to send them
 * again. */
void hte_requests_return(struct hte_entity *e, struct hte_queue *stage);
/* Puts the running requests of an isolated entity back before those that wait,
 * so that they run again. */
void hte_requests_rewind(struct hte_entity *e);
/* Fails the requests whose changes are in a write that the storage has
 * refused. */
void hte_requests_refuse(struct hte_entity *e, bool full, const char *why);
void hte_reply(struct hte_manager *manager, ht_call call, const Reply *reply);
/* Moves the request to one of the entity's queues, or with NULL out of them. */
void hte_request_set_stage(struct hte_entity *e,
                           struct hte_request *request,
                           struct hte_queue *stage);
/* Sends the verdict to the request's front, and with TAKEN also the answer. */
void hte_request_reply(struct hte_entity *e,
                       struct hte_request *request,
                       Verdict verdict);
/* Frees the request's arguments or answer, and takes them out of the sums. */
void hte_request_drop_letter(struct hte_entity *e, struct hte_request *request);
/* Frees the request, and tells its front to send it again. */
void hte_request_return(struct hte_entity *e, struct hte_request *request);

/* ---- index.c ------------------------------------------------------------- */

/* These functions maintain and search the trees of an entity's requests.  A
 * search returns NULL if no request matches. */
void hte_index_add_number(struct hte_entity *e, struct hte_request *request);
void hte_index_drop_number(struct hte_entity *e, struct hte_request *request);
void hte_index_add_key(struct hte_entity *e, struct hte_request *request);
void hte_index_drop_key(struct hte_entity *e, struct hte_request *request);
void hte_index_add_tag(struct hte_entity *e, struct hte_request *request);
void hte_index_drop_tag(struct hte_entity *e, struct hte_request *request);
/* Call this after each change of a request's stage, or of the answer of a
 * finished request. */
void hte_index_set_age(struct hte_entity *e, struct hte_request *request);
struct hte_request *hte_request_oldest(const struct hte_entity *e,
                                       enum hte_class which);
struct hte_request *hte_request_newest(const struct hte_entity *e,
                                       enum hte_class which);
/* Returns the next older request of this request's class. */
struct hte_request *hte_request_older(struct hte_request *request);
/* Returns the latest request with this front and number. */
struct hte_request *
hte_request_find(const struct hte_entity *e, uint64_t front, uint64_t number);
/* These three functions iterate over the requests, sorted by front and then by
 * number.  hte_request_from() returns the first request that is not before the
 * given pair. */
struct hte_request *
hte_request_from(const struct hte_entity *e, uint64_t front, uint64_t number);
struct hte_request *hte_request_next(struct hte_request *request);
struct hte_request *hte_request_previous(struct hte_request *request);
/* Takes a waiting request, and returns the request that has an equal
 * idempotency key and has already begun. */
struct hte_request *hte_request_twin(struct hte_entity *e,
                                     struct hte_request *request);
/* Returns the running request with this tag. */
struct hte_request *hte_request_running(const struct hte_entity *e,
                                        uint64_t tag);

/* ---- dedupe.c ------------------------------------------------------------ */

void hte_dedupe_set_key(struct hte_request *request, const char *key);
/* Call this after each change of a request's answer, or of whether that answer
 * is durable. */
void hte_dedupe_changed(struct hte_entity *e, struct hte_request *request);
/* Adds a finished request with this answer.  Returns NULL without memory. */
struct hte_request *
hte_dedupe_add(struct hte_entity *e, const Answer *answer, bool durable);
/* Adds the answers of a stored record to the entity.  Returns false without
 * memory. */
bool hte_dedupe_restore(struct hte_entity *e, const Stored *stored);
/* Sets the fields of a record from which a later reader computes the ages of
 * its answers. */
void hte_dedupe_stamp(const struct hte_entity *e, Stored *head);
/* Forgets the answers that are too old or exceed a limit.  If by is not NULL,
 * it also forgets the answers that the front of this request has received. */
void hte_dedupe_forget(struct hte_entity *e, const struct hte_request *by);
/* Answers a request that must not reach the actor, such as a repetition of
 * twin.  Returns whether it has answered. */
bool hte_dedupe_answer(struct hte_entity *e,
                       struct hte_request *request,
                       struct hte_request *twin);
/* Forgets the answers that are not durable, if answers take too much memory and
 * the entity has no request in progress. */
void hte_dedupe_shrink(struct hte_entity *e);
/* Records that the request has its answer.  changed says whether the request
 * has changed the entity, which normally makes the answer durable. */
void hte_dedupe_remember(struct hte_entity *e,
                         struct hte_request *request,
                         bool changed);

/* Returns whether the answer is the stored error of a post's last try. */
static inline bool hte_dedupe_is_final(const struct hte_request *request)
{
    return request->durable && request->answer.of_post &&
           request->answer.err != HT_OK;
}

#endif /* HTE_ENTITY_WORK_REQUEST_H */
