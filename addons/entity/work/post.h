/* SPDX-License-Identifier: Apache-2.0 */
/* post.h - declares the functions that keep, schedule and end the posts of an
 * entity that is in memory.  A *post* is a durable message or timer.
 *
 * These functions send no post.  They mark the entity, and step/send_posts.c
 * sends in a later step.
 *
 * Thread: the manager's actor. */
#ifndef HTE_ENTITY_WORK_POST_H
#define HTE_ENTITY_WORK_POST_H

#include "addons/entity/instance/instance.h"
#include "addons/entity/state/state.h"

/* ---- post.c -------------------------------------------------------------- */

/* The tries of a post that may have crashed its host are spread over this time,
 * so that it does not run beside the same posts again. */
#define HTE_APART_MS 2000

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
/* Lets the posts go on that have waited for the write that has just
 * succeeded. */
void hte_posts_stored(struct hte_entity *e);
/* Schedules the posts again that were set aside. */
void hte_posts_revive(struct hte_entity *e);
void hte_posts_free(struct hte_entity *e);
bool hte_post_is_to_self(const struct hte_post *post);
/* Call this after each change of post->is. */
void hte_post_change(struct hte_post *post, uint64_t due_ms);
/* Moves the next try, and leaves the schedule as it is. */
void hte_post_try_at(struct hte_post *post, uint64_t due_ms);
/* Corrects the retries and rounds that are implausibly far ahead. */
void hte_posts_replan(struct hte_entity *e, uint64_t wall_ms);
/* Logs the post, which gets no further try until hte_posts_revive(). */
void hte_post_set_aside(struct hte_post *post);
/* Returns whether the post has used up its tries if `more` of them fail.  It
 * has not while an earlier release hosts one of the two types, because that
 * host might lose the limits, or let a late copy succeed. */
bool hte_post_runs_out(const struct hte_post *post, uint32_t more);
/* Returns the first post that waits for nothing but its time, or NULL. */
struct hte_post *hte_post_next_due(const struct hte_entity *e);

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

#endif /* HTE_ENTITY_WORK_POST_H */
