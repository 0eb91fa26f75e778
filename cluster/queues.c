/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/queues.h"

#include <assert.h>
#include <string.h>

#include "proto/erlang.h"

/* The numbers, from 1, of large frames that are sent in part.  A receiver takes
 * 16 at once. */
#define PIECES UINT32_C(0xfffe)
/* A longer frame, for a peer that takes no pieces, costs no more turns. */
#define DEBT_MAX (8 * HTI_TURN_BYTES)

enum { QUEUES = 256 };

/* Exists only while frames wait, as most peers never have so many. */
struct hti_pairs {
    struct hti_queue *by_hash[QUEUES];
    struct hti_queue *free; /* used before, chained by same */
    struct hti_queue *last; /* where the last frame was added */
    unsigned used;          /* of queue[], so far */
    struct {
        size_t elsewhere; /* its frames in the queues of pairs, and in rest */
        struct hti_queue queue;
    } senders[HTI_SENDERS];
    struct hti_queue queue[QUEUES];
};

void hti_queues_init(struct hti_queues *queues)
{
    memset(queues, 0, sizeof(*queues));
    queues->whole_max = UINT64_MAX;
}

/* ---- one queue ---------------------------------------------------------- */

static void queue_push(struct hti_queue *queue, struct hti_frame *frame)
{
    atomic_store_explicit(&frame->node.next, NULL, memory_order_relaxed);
    if (queue->head == NULL) {
        queue->head = frame;
    } else {
        atomic_store_explicit(&queue->tail->node.next, &frame->node,
                              memory_order_relaxed);
    }
    queue->tail = frame;
}

static struct hti_frame *queue_shift(struct hti_queue *queue)
{
    struct hti_frame *frame = queue->head;

    queue->head = (struct hti_frame *)(void *)atomic_load_explicit(
        &frame->node.next, memory_order_relaxed);
    /* It has left the cache, if many wait. */
    if (queue->head != NULL) {
        __builtin_prefetch(queue->head);
        __builtin_prefetch((const char *)queue->head + 64);
    }
    queue->offset = 0;
    queue->piece = 0;
    return frame;
}

/* Before all others, but for one that is sent in part. */
static void queue_unshift(struct hti_queue *queue, struct hti_frame *frame)
{
    struct hti_frame *begun = queue->piece != 0 ? queue->head : NULL;
    struct hti_mpsc_node *next =
        begun != NULL
            ? atomic_load_explicit(&begun->node.next, memory_order_relaxed)
        : queue->head != NULL ? &queue->head->node
                              : NULL;

    atomic_store_explicit(&frame->node.next, next, memory_order_relaxed);
    if (begun != NULL) {
        atomic_store_explicit(&begun->node.next, &frame->node,
                              memory_order_relaxed);
    } else {
        queue->head = frame;
    }
    if (next == NULL) {
        queue->tail = frame;
    }
}

static void queue_clear(struct hti_queue *queue)
{
    while (queue->head != NULL) {
        hti_frame_free(queue_shift(queue));
    }
}

void hti_queues_fini(struct hti_queues *queues)
{
    queue_clear(&queues->control);
    queue_clear(&queues->rest);
    for (unsigned i = 0; queues->pairs != NULL && i < queues->pairs->used;
         i++) {
        queue_clear(&queues->pairs->queue[i]);
    }
    for (unsigned i = 0; queues->pairs != NULL && i < HTI_SENDERS; i++) {
        queue_clear(&queues->pairs->senders[i].queue);
    }
    hti_free(queues->pairs);
    hti_queues_init(queues);
}

/* ---- the queue of a pair ------------------------------------------------ */

static void list_append(struct hti_queue_list *list, struct hti_queue *queue)
{
    queue->next = NULL;
    if (list->head == NULL) {
        list->head = queue;
    } else {
        list->tail->next = queue;
    }
    list->tail = queue;
}

static struct hti_pairs *pairs_new(void)
{
    struct hti_pairs *pairs = hti_alloc(sizeof(*pairs));

    if (pairs != NULL) {
        /* The queues themselves are set up as they are needed. */
        memset(pairs, 0, offsetof(struct hti_pairs, queue));
    }
    return pairs;
}

/* A queue for a pair that has none; NULL: all are in use. */
static struct hti_queue *pairs_add(struct hti_pairs *pairs, uint64_t pair)
{
    struct hti_queue *queue = pairs->free;

    if (queue != NULL) {
        pairs->free = queue->same;
    } else if (pairs->used < QUEUES) {
        queue = &pairs->queue[pairs->used++];
    } else {
        return NULL;
    }
    memset(queue, 0, sizeof(*queue));
    queue->pair = pair;
    queue->same = pairs->by_hash[pair % QUEUES];
    pairs->by_hash[pair % QUEUES] = queue;
    return queue;
}

static void pairs_remove(struct hti_pairs *pairs, struct hti_queue *queue)
{
    struct hti_queue **at = &pairs->by_hash[queue->pair % QUEUES];

    while (*at != queue) {
        at = &(*at)->same;
    }
    *at = queue->same;
    queue->same = pairs->free;
    pairs->free = queue;
    if (pairs->last == queue) {
        pairs->last = NULL;
    }
}

static struct hti_queue *pairs_find(const struct hti_pairs *pairs,
                                    uint64_t pair)
{
    struct hti_queue *queue = pairs->last;

    if (queue != NULL && queue->pair == pair) {
        return queue;
    }
    queue = pairs->by_hash[pair % QUEUES];
    while (queue != NULL && queue->pair != pair) {
        queue = queue->same;
    }
    return queue;
}

/* While the shared queue has frames, every pair without a queue of its own is
 * sent there: otherwise a pair could overtake itself. */
static struct hti_queue *queue_of_pair(struct hti_queues *queues, uint64_t pair)
{
    struct hti_queue *queue = pairs_find(queues->pairs, pair);

    if (queue == NULL && queues->rest.head == NULL) {
        queue = pairs_add(queues->pairs, pair);
    }
    queues->pairs->last = queue;
    queues->pairs->senders[pair / HTI_PAIR_SENDER].elsewhere++;
    return queue != NULL ? queue : &queues->rest;
}

/* Without memory, all frames wait in the shared queue until it is empty. */
static struct hti_queue *
queue_of(struct hti_queues *queues, const struct hti_frame *frame, bool first)
{
    struct hti_queue *own;

    if (queues->pairs == NULL && queues->rest.head == NULL) {
        queues->pairs = pairs_new();
    }
    if (queues->pairs == NULL) {
        return &queues->rest;
    }
    own = &queues->pairs->senders[frame->pair / HTI_PAIR_SENDER].queue;
    if (first || (frame->targets == 0 && own->head == NULL)) {
        return queue_of_pair(queues, frame->pair);
    }
    own->of_sender = true;
    return own;
}

/* A frame of that pair has left the queue. */
static void count_out(struct hti_queues *queues,
                      const struct hti_queue *queue,
                      uint64_t pair)
{
    queues->waiting--;
    if (queues->pairs != NULL && queue != &queues->control &&
        !queue->of_sender) {
        queues->pairs->senders[pair / HTI_PAIR_SENDER].elsewhere--;
    }
}

/* Where the frame is to wait. */
static struct hti_queue *
enlist(struct hti_queues *queues, const struct hti_frame *frame, bool first)
{
    struct hti_queue *queue = &queues->control;

    if (frame->pair != HTI_PAIR_CONTROL) {
        queue = queue_of(queues, frame, first);
        if (!queue->listed) {
            queue->listed = true;
            queue->credit = HTI_TURN_BYTES;
            list_append(&queues->fresh, queue);
        }
    }
    queues->waiting++;
    return queue;
}

void hti_queues_push(struct hti_queues *queues, struct hti_frame *frame)
{
    queue_push(enlist(queues, frame, false), frame);
}

void hti_queues_push_first(struct hti_queues *queues, struct hti_frame *frame)
{
    queue_unshift(enlist(queues, frame, true), frame);
}

/* ---- what goes next ----------------------------------------------------- */

/* Whether the queue's next frame may be sent.  A peer stores a limited number
 * of unfinished messages and of their bytes, and closes the link if we begin
 * more. */
static bool may_go_on(const struct hti_queues *queues,
                      const struct hti_queue *queue)
{
    if (queue->piece != 0) {
        return true;
    }
    if (queue->of_sender &&
        queues->pairs->senders[queue->head->pair / HTI_PAIR_SENDER].elsewhere !=
            0) {
        return false;
    }
    return queues->pieces == 0 || !hti_queues_is_large(queues, queue->head) ||
           (queues->pieces != PIECES &&
            queues->unfinished + queue->head->len - HTI_FRAME_HEAD <=
                queues->unfinished_max);
}

static void leave_lists(struct hti_queues *queues, struct hti_queue *queue)
{
    queue->listed = false;
    if (queue != &queues->rest && !queue->of_sender) {
        pairs_remove(queues->pairs, queue);
    }
}

/* Something waits, and what was begun may always go on: so there is one.  A
 * queue that has become empty stays for one more round, or else a pair that
 * sends one message after the other would always be the first. */
static struct hti_queue *next_queue(struct hti_queues *queues)
{
    if (queues->control.head != NULL && may_go_on(queues, &queues->control)) {
        return &queues->control;
    }
    for (;;) {
        bool is_fresh = queues->fresh.head != NULL;
        struct hti_queue_list *list =
            is_fresh ? &queues->fresh : &queues->turns;
        struct hti_queue *queue = list->head;

        assert(queue != NULL);
        if (queue->head != NULL && queue->credit > 0 &&
            may_go_on(queues, queue)) {
            return queue;
        }
        list->head = queue->next;
        if (queue->head == NULL && !is_fresh) {
            leave_lists(queues, queue);
            continue;
        }
        if (queue->credit <= 0) {
            queue->credit += HTI_TURN_BYTES;
        }
        list_append(&queues->turns, queue);
    }
}

static void slice_piece(struct hti_queues *queues,
                        struct hti_queue *queue,
                        struct hti_slice *ret)
{
    struct hti_frame *frame = queue->head;
    size_t body_at = queues->erlang ? HTI_ERL_BODY_AT : HTI_FRAME_HEAD;
    size_t total = frame->len - body_at;
    size_t left = total - queue->offset;
    size_t len = left < HTI_FRAGMENT_BYTES ? left : HTI_FRAGMENT_BYTES;
    bool begins = queue->piece == 0;

    if (begins) {
        queue->piece = (uint32_t)__builtin_ctz(~queues->pieces & PIECES);
        queues->pieces |= 1u << queue->piece;
        queues->unfinished += total;
    }
    ret->head_len =
        queues->erlang
            ? hti_erl_fragment_head(ret->head, begins, queue->piece,
                                    (left - 1) / HTI_FRAGMENT_BYTES + 1, len)
            : hti_fragment_head(ret->head, queue->piece, begins ? total : 0,
                                len);
    ret->data = frame->bytes + body_at + queue->offset;
    ret->len = len;
    ret->frame = frame;
    ret->is_last = len == left;
    queue->offset += len;
    if (ret->is_last) {
        queues->pieces &= ~(1u << queue->piece);
        queues->unfinished -= total;
        count_out(queues, queue, queue_shift(queue)->pair);
    }
}

static void all_sent(struct hti_queues *queues)
{
    hti_free(queues->pairs);
    queues->pairs = NULL;
    queues->rest.listed = false;
    queues->fresh.head = NULL;
    queues->turns.head = NULL;
}

/* Whether the queues have changed, so that another frame may be the next. */
static bool is_diverted(struct hti_queues *queues, struct hti_queue *queue)
{
    uint64_t pair = queue->head->pair;
    struct hti_frame *frame;

    if (queues->divert == NULL || queue->piece != 0) {
        return false;
    }
    if (queue->head->targets != 0 || queue->head->ends_wait) {
        size_t waiting = queues->waiting;

        (void)queues->divert(queues->divert_arg, queue->head);
        return queues->waiting != waiting;
    }
    frame = queue_shift(queue);
    if (!queues->divert(queues->divert_arg, frame)) {
        queue_unshift(queue, frame);
        return false;
    }
    count_out(queues, queue, pair);
    if (queues->waiting == 0) {
        all_sent(queues);
    }
    return true;
}

bool hti_queues_pop(struct hti_queues *queues, struct hti_slice *ret)
{
    struct hti_queue *queue;

    do {
        if (queues->waiting == 0) {
            return false;
        }
        queue = next_queue(queues);
    } while (is_diverted(queues, queue));
    if (queue->piece != 0 || hti_queues_is_large(queues, queue->head)) {
        slice_piece(queues, queue, ret);
    } else {
        hti_slice_whole(ret, queue_shift(queue));
        count_out(queues, queue, ret->frame->pair);
    }
    queue->credit -= (int32_t)(ret->len < DEBT_MAX ? ret->len : DEBT_MAX);
    if (queues->waiting == 0) {
        all_sent(queues);
    }
    return true;
}
