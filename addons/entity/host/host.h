/* SPDX-License-Identifier: Apache-2.0 */
/* host.h - the owner's side of entities.  The host keeps the entities of this
 * node's shards in memory, passes requests to their actors in order, stores
 * their changes, and sends an answer only when the changes before it are
 * stored.
 *
 * A *record* is what the storage holds for one entity: its state, its posts and
 * its remembered answers.  A *post* is a durable message or timer.  A *piece*
 * is a delta that is appended to a record.
 *
 * Thread: the manager's actor. */
#ifndef HTE_ENTITY_HOST_HOST_H
#define HTE_ENTITY_HOST_HOST_H

#include <errno.h>

#include "addons/entity/instance/instance.h"
#include "addons/entity/state/state.h"
#include "addons/entity/storage/storage.h"

/* ---- type.c -------------------------------------------------------------- */

/* Makes this node a host of the type, or gives a hosted type new settings.
 * abilities describes the storage that the program has given. */
HT_MUSTUSE ht_err hte_type_host(struct hte_type *type,
                                const ht_entity_type *spec,
                                struct hte_abilities abilities);
/* Starts the actor HT_ENTITY_HOST of a type.  service may be NULL.  Any thread
 * may call this function. */
HT_MUSTUSE ht_err hte_type_describe(ht_node *node,
                                    const char *type,
                                    const ProtobufCService *service,
                                    ht_ref *ret_ref);

/* ---- entity.c ------------------------------------------------------------ */

struct hte_entity *hte_entity_find(const struct hte_type *type, const char *id);
/* Returns the entity, and adds it if it is not in memory.  Returns NULL if
 * there is no room for it. */
struct hte_entity *hte_entity_get(struct hte_shard *shard, const char *id);
/* Makes the entity take a step after the present callback. */
void hte_entity_mark(struct hte_entity *e);
void hte_entity_step(struct hte_entity *e);
/* Starts the entity's actor.  If it returns false, e->failure has the reason,
 * or is NULL if the host lacked memory or could not spawn the actor. */
bool hte_entity_wake(struct hte_entity *e);
/* Sends one letter to the entity's actor, and takes ownership of it. */
void hte_entity_send(struct hte_entity *e, struct hte_letter *letter);
/* Applies a list of letters from the entity's actor, and takes ownership of
 * them. */
void hte_entity_take(struct hte_entity *e, struct hte_letter *first);
/* Tells the entity's actor to end, unless it has been told. */
void hte_entity_stop(struct hte_entity *e);
/* Forgets the entity's actor, which has ended. */
void hte_entity_ended(struct hte_entity *e);
/* Makes the entity answer with this reason for a while, without waking.  The
 * pause grows if that happens again. */
void hte_entity_pause(struct hte_entity *e, const char *reason);
/* Ends the pause, and forgets its length. */
void hte_entity_forgive(struct hte_entity *e);
/* Removes the entity from its shard, kills its actor, and returns its requests
 * to their fronts.  The entity is then *lost*. A later step frees it, once its
 * actor and its request to the storage have ended. */
void hte_entity_lose(struct hte_entity *e);
/* Takes an entity out of memory whose changes are stored and whose actor has
 * ended.  Its waiting requests go back to their fronts. */
void hte_entity_unload(struct hte_entity *e);
/* Returns whether all that the entity has begun is stored and answered. */
bool hte_entity_is_settled(const struct hte_entity *e);
/* Drops all changes that are not stored.  e becomes lost, and a new entity with
 * its id reads the record again. */
void hte_entity_reset(struct hte_entity *e);
/* Frees an entity that is lost. */
void hte_entity_free(struct hte_entity *e);
/* Puts the type's entities to sleep that have been idle for too long.  Returns
 * whether the type needs the next tick even if no event arrives. */
bool hte_entities_tick(struct hte_type *type);
char *hte_entity_name(const struct hte_entity *e, char name[HTE_KEY_MAX]);

/* ---- record.c ------------------------------------------------------------ */

#define HTE_RECORD_MAX   (((size_t)1 << 20) - 64)
#define HTE_ANSWER_BYTES 60 /* at most, without its data */
#define HTE_ANSWERS_MAX  (HTE_RECORD_MAX / HTE_ANSWER_BYTES)

/* Makes a packed record the write of the entity's present version, and takes
 * ownership of it.  No other write may be in progress, and the entity must be
 * unloaded when this one is stored. */
void hte_record_replace(struct hte_entity *e,
                        struct hti_bytes *record,
                        uint64_t due_ms);
/* Copies the packed state into the entity.  Returns false without memory. */
bool hte_record_set_state(struct hte_entity *e, ProtobufCBinaryData state);
/* Returns whether the entity needs a read or a write that has not begun. */
bool hte_record_has_work(const struct hte_entity *e);
void hte_record_step(struct hte_entity *e);
/* Begins the next read or write of any entity.  Returns false if none waits, or
 * if too many are in progress. */
bool hte_record_next(struct hte_manager *manager);
/* Returns the time at which the entity must be woken, or 0 if there is none. */
uint64_t hte_record_due(const struct hte_entity *e);
/* Returns a text that says why the record cannot be read.  It may use text as
 * its buffer. */
const char *hte_record_fault(const struct hte_entity *e,
                             char text[HTE_KEY_MAX]);

/* ---- format.c ------------------------------------------------------------ */

/* Returns the newest format version among a record and its pieces. */
uint32_t hte_format_of(const ht_entity_record *records, size_t count);
/* Writes to text why a record of that newer format is refused, and returns
 * text. */
const char *hte_format_fault(uint32_t format, char text[HTE_KEY_MAX]);
/* Moves the protobuf fields that this release does not know from one message to
 * another, where they replace unknown fields with equal numbers.  Returns false
 * without memory. */
bool hte_unknown_move(ProtobufCMessage *to, ProtobufCMessage *from);
void hte_unknown_free(ProtobufCMessage *message);
/* Saves the record's unknown fields in e->unknown.  Returns false without
 * memory. */
bool hte_unknown_keep(struct hte_entity *e, const Stored *stored);

/* ---- piece.c ------------------------------------------------------------- */

/* Appends the message to out as a protobuf field, and returns the size of that
 * field. */
uint32_t hte_add_field(struct hti_bytes *out,
                       uint32_t field,
                       const ProtobufCMessage *message);
/* Starts to collect changes after a whole record was packed.  entries is the
 * number of posts and answers in that record, and bytes is its size. */
void hte_piece_begin(struct hte_entity *e, uint32_t entries, size_t bytes);
/* Discards the collected changes, so that the next write is a whole record. */
void hte_piece_drop(struct hte_entity *e);
/* Call one of these three functions after each change of the state, of a post
 * or of a durable answer.  A change that is not noted is missing from the next
 * piece.  stays is false for a post that is removed. */
void hte_piece_note_state(struct hte_entity *e);
void hte_piece_note_post(struct hte_post *post, bool stays);
void hte_piece_note_answer(struct hte_entity *e, struct hte_request *request);
/* Packs head and the collected changes into *out.  Returns false if the record
 * must be written whole instead. */
bool hte_piece_pack(struct hte_entity *e, Stored head, struct hti_bytes *out);
/* Merges a record and its pieces, as a storage has read them, into one message
 * that the caller frees.  Returns NULL if they are damaged or memory is
 * short. */
Stored *hte_pieces_join(const ht_entity_record *records, size_t count);
/* Returns why hte_pieces_join(), or the copying of its result right after it,
 * has failed.  protobuf-c reports damage and a lack of memory alike, but a
 * failed allocation sets errno. */
static inline ht_err hte_load_error(void)
{
    return errno == ENOMEM ? HT_ENOMEM : HT_ECORRUPT;
}

/* ---- request.c ----------------------------------------------------------- */

/* Accepts a message from a front.  If the result is TAKEN, the answer will go
 * to pending, which is a call of this node, or else to other, which is the
 * manager of another node. */
Verdict hte_request_take(struct hte_manager *manager,
                         const Request *message,
                         ht_ref from,
                         const struct hte_caller *other,
                         struct hte_pending_call *pending);
/* Cancels a call that nobody waits for, and that its front will not send
 * again. */
void hte_request_cancel(struct hte_manager *manager,
                        const Request *message,
                        ht_ref sender);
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
void hte_requests_step(struct hte_entity *e);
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
/* Returns whether the answer is the stored error of a post's last try. */
static inline bool hte_dedupe_is_final(const struct hte_request *request)
{
    return request->durable && request->answer.of_post &&
           request->answer.err != HT_OK;
}
/* Records that the request has its answer.  changed says whether the request
 * has changed the entity, which normally makes the answer durable. */
void hte_dedupe_remember(struct hte_entity *e,
                         struct hte_request *request,
                         bool changed);

/* ---- compact.c ----------------------------------------------------------- */

/* Replaces the finished requests of an idle entity by one small block, if they
 * are few and small. */
void hte_requests_compact(struct hte_entity *e);
/* Undoes hte_requests_compact().  Call it before any use of the entity's
 * requests.  If memory is short, it gives up the entity's shard and returns
 * false. */
bool hte_requests_expand(struct hte_entity *e);

/* ---- post.c -------------------------------------------------------------- */

#define HTE_POSTS_EACH(post, e)                                                \
    for ((post) = hte_post_first(e); (post) != NULL;                           \
         (post) = hte_post_next(post))

/* These two functions iterate over the posts, sorted by due time and then by
 * id, and return NULL at the end.  The posts that wait for a write come after
 * the others, and the posts that are set aside come last. */
struct hte_post *hte_post_first(const struct hte_entity *e);
struct hte_post *hte_post_next(const struct hte_post *post);
/* Returns the earliest post that is not set aside, or NULL. */
const struct hte_post *hte_post_earliest(const struct hte_entity *e);
/* Adds a post to the entity, and always takes ownership of the message.
 * Returns false if the message is not valid or memory is short. */
bool hte_post_add(struct hte_entity *e, Post *is);
/* hte_post_add() for a post that the entity has just made. */
bool hte_post_add_new(struct hte_entity *e, Post *is);
/* The manager is about to follow a jump of the wall clock.  Moves the posts
 * that were made while it ignored that jump, so that they keep their delay. */
void hte_posts_shift(struct hte_entity *e, int64_t by_ms);
void hte_post_withdraw(struct hte_entity *e, uint64_t id);
/* Cancels a post for an operator.  Returns false if there is no such post. */
bool hte_post_cancel(struct hte_entity *e, uint64_t id);
/* Removes the post's name and its repetition, so that it gets one last try. */
void hte_post_retire(struct hte_entity *e, uint64_t id);
/* Call the first function when the delivery of a post has ended with an answer,
 * and the second when it has ended without an answer. */
void hte_post_answered(struct hte_post *post,
                       ht_err err,
                       ht_bytes reason,
                       Trial trial);
void hte_post_returned(struct hte_post *post);
void hte_posts_mark(struct hte_entity *e);
/* Lets the posts go on that have waited for the write that has just
 * succeeded. */
void hte_posts_stored(struct hte_entity *e);
void hte_posts_step(struct hte_entity *e);
/* Schedules the posts again that were set aside. */
void hte_posts_revive(struct hte_entity *e);
void hte_posts_free(struct hte_entity *e);
/* Returns whether this node may begin another post.  That needs a free slot, a
 * current shard map and a valid lease. */
bool hte_may_post(const struct hte_manager *manager);
void hte_slot_take(struct hte_manager *manager, struct hte_slot *slot);
void hte_slot_leave(struct hte_manager *manager, struct hte_slot *slot);
void hte_slots_tick(struct hte_manager *manager);

/* ---- stuck.c ------------------------------------------------------------- */

/* A post that has failed this often in a row is stuck.  That takes about two
 * minutes. */
#define HTE_STUCK_FAILURES 8
/* This is the earliest due time that a record can have. */
#define HTE_ALWAYS_DUE 1

static inline bool hte_post_is_stuck(const Post *is)
{
    return is->set_aside || is->failures >= HTE_STUCK_FAILURES;
}

/* Tells the entity's shard how many stuck posts the entity has. */
void hte_stuck_note(struct hte_entity *e, uint16_t posts);
/* Returns the latest due time for the record of an entity with stuck posts. */
uint64_t hte_stuck_due(const struct hte_entity *e);
/* These two set and return when an entity with stuck posts must be loaded.  The
 * time 0 means that this is unknown, and UINT64_MAX means never. */
void hte_stuck_set_needed(struct hte_shard *shard,
                          const char *id,
                          uint64_t at_ms);
uint64_t hte_stuck_needed_ms(const struct hte_shard *shard, const char *id);
void hte_stuck_clear(struct hte_shard *shard);

/* ---- due.c --------------------------------------------------------------- */

void hte_due_step(struct hte_manager *manager);
void hte_due_tick(struct hte_manager *manager);
/* Returns whether shards still wait to ask the type's storage which entities
 * are due. */
bool hte_due_tick_type(const struct hte_type *type);
/* Call this after each change of the shard's state, its list of due entities,
 * or its horizon. */
void hte_due_schedule(struct hte_shard *shard);
void hte_due_clear(struct hte_shard *shard);
/* Tells the shard that hte_wall() has jumped. */
void hte_due_clock_moved(struct hte_shard *shard, int64_t by_ms);

/* ---- deadlock.c ---------------------------------------------------------- */

/* Sends a deadlock probe if one is due.  Returns the time of the next probe, or
 * UINT64_MAX if none is planned. */
uint64_t hte_deadlock_look(struct hte_entity *e);
void hte_deadlock_probe(struct hte_manager *manager, const Probe *probe);

/* ---- clock.c ------------------------------------------------------------- */

void hte_clock_init(struct hte_manager *manager);
/* Compares hte_wall() with the system's wall clock, and corrects it as clock.c
 * describes. */
void hte_clock_look(struct hte_manager *manager);

/* ---- storage_request.c --------------------------------------------------- */

/* These two functions carry out a request in the process that has the type's
 * code.  The first one passes the token with which this node holds the shard.
 * done is called exactly once, with HT_ETIMEDOUT if the storage has not
 * answered within HTE_STORAGE_MS. */
void hte_storage_request(const struct hte_shard *shard,
                         enum hte_storage_op op,
                         const ht_entity_record *record,
                         ht_entity_done_fn done,
                         void *arg);
void hte_type_request(const struct hte_type *type,
                      enum hte_storage_op op,
                      const ht_entity_shard *shard,
                      const ht_entity_record *record,
                      ht_entity_done_fn done,
                      void *arg);
void hte_storage_tick(struct hte_manager *manager);
void hte_storage_fini(struct hte_manager *manager);

/* ---- health.c ------------------------------------------------------------ */

void hte_health_start(struct hte_type *type);
/* Computes the state of the storage again.  Call it after each change of the
 * type's key `storage`. */
void hte_health_step(struct hte_type *type);
/* Returns whether this node should write the identity of its storage to the
 * type's key `storage`. */
bool hte_health_must_name(const struct hte_type *type);
/* Returns whether a storage with this identity may be the one that this node
 * uses for the type. */
bool hte_health_may_be_same(const struct hte_type *type, const char *identity);
/* Counts and logs a request to the storage that has failed. */
void hte_storage_failed(struct hte_type *type, const char *what, ht_err err);
/* Counts and logs a write that is given up, or a record whose format is too
 * new. */
void hte_storage_refused(struct hte_type *type,
                         const char *what,
                         const char *why);
/* Takes the reason why a write to the shard map has failed.  If the store is
 * full, it counts and logs the write as refused. */
void hte_store_answered(struct hte_type *type,
                        const char *what,
                        const char *reason);

/* A successful write proves that the storage is reachable, so it postpones the
 * next check.  But only a check makes a lost storage usable again. */
static inline void hte_health_note_write(struct hte_type *type)
{
    if (type->health.state == HTE_USABLE) {
        type->health.rounds = 0;
    }
}

/* Returns whether this node should give up the type's shards because its
 * storage is lost or wrong.  A node that runs alone keeps them, because it has
 * no successor. */
static inline bool hte_lacks_storage(const struct hte_type *type)
{
    return type->health.state >= HTE_LOST && !type->manager->config.alone;
}

/* ---- restore.c ----------------------------------------------------------- */

/* Drops the shards of the entity's type, because the storage has an older
 * record of the entity than it has confirmed.  The entity is then lost. */
void hte_restore_found(struct hte_entity *e);
/* Makes all entities of the type that are in memory compare themselves with
 * their records, because the storage may have gone back. */
void hte_restore_suspect(struct hte_type *type);
/* Drops all that this node has from before a restore of the replicated store.
 * since is the revision with which the restored store has begun. */
void hte_restore_of_store(struct hte_manager *manager, uint64_t since);

/* ---- describe.c ---------------------------------------------------------- */

/* Answers Where from the shard map alone, because the entity's host has not
 * answered. */
void hte_reply_shard(const struct hte_shard *shard, ht_call call);
/* Answers a request for Where, Again or Unpost at the entity's host. */
void hte_answer_where(struct hte_entity *e, struct hte_request *request);

/* Answers Shards for the type with this name, or for all types if name is
 * "". */
void hte_reply_shards(struct hte_manager *manager,
                      const char *name,
                      ht_call call);

#endif /* HTE_ENTITY_HOST_HOST_H */
