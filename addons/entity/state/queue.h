/* SPDX-License-Identifier: Apache-2.0 */
/* queue.h - declares the intrusive queues and the timers that the entity
 * manager, the actor that handles a node's entities, uses internally.  A queue
 * node or a timer is embedded in the struct that is queued or timed.
 *
 * Thread: the manager's actor. */
#ifndef HTE_ENTITY_STATE_QUEUE_H
#define HTE_ENTITY_STATE_QUEUE_H

#include <hardtack/actor.h>
#include <sys/queue.h>

/* A list of the letters of instance/letter.h. */
STAILQ_HEAD(hte_letters, hte_letter);

/* A struct embeds a node in order to stand in a queue.  A node is in at most
 * one queue at a time, and a zeroed node is in none. */
struct hte_queue_node {
    struct hte_queue_node *next, *previous;
    struct hte_queue *queue;
};

struct hte_queue {
    struct hte_queue_node *first, *last;
    size_t count;
};

/* Moves the node from its present queue to the end of queue.  If the node is
 * already in that queue, it keeps its position.  If queue is NULL, the node is
 * only removed. */
void hte_queue_move(struct hte_queue_node *link, struct hte_queue *queue);
/* Removes and returns the first node.  The queue must not be empty. */
struct hte_queue_node *hte_queue_pop(const struct hte_queue *queue);

struct hte_manager;

struct hte_timer {
    ht_timer_id id;
    uint64_t at_ms;
    void (*fire)(struct hte_timer *timer);
};
/* Makes the timer fire in after_ms at the latest.  It may fire earlier, because
 * a timer that is already set for an earlier time stays as it is, and no timer
 * runs for more than a minute.  Without memory, timer->id stays 0. */
void hte_timer_set(struct hte_manager *manager,
                   struct hte_timer *timer,
                   uint64_t after_ms);
/* Stops the timer if it is set. */
void hte_timer_clear(struct hte_manager *manager, struct hte_timer *timer);

#endif /* HTE_ENTITY_STATE_QUEUE_H */
