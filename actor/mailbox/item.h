/* SPDX-License-Identifier: Apache-2.0 */
/* item.h - declares the items of a mailbox.  An item is anything that an actor
 * handles in a turn: a message, a reply, the event of a monitor or a timer, and
 * so on.  Higher modules define the kinds that are not here.
 *
 * To bounce an item is to release it because no actor will handle it.  The
 * caller of a bounced call gets an error.
 *
 * Thread: an item belongs to its sender until it is pushed, and then to the
 * actor's runner. */
#ifndef HTI_ACTOR_MAILBOX_ITEM_H
#define HTI_ACTOR_MAILBOX_ITEM_H

#include "actor/state/state.h"

enum __attribute__((packed)) hti_item_kind {
    HTI_ITEM_MESSAGE = 0, /* struct ht_msg: a cast or a call */
    HTI_ITEM_REPLY,  /* struct hti_flight: a call of this actor has ended */
    HTI_ITEM_SIGNAL, /* struct hti_relation: down, exit or writable */
    HTI_ITEM_TIMER,  /* struct hti_timer */
    HTI_ITEM_WATCH,  /* struct hti_watch: a descriptor is ready */
    HTI_ITEM_EVENT,  /* struct hti_event_item */
    HTI_ITEM_DONE,   /* struct hti_function, of ht_block() */
    HTI_ITEM_RUN,    /* struct hti_function, of ht_run_in() */
    HTI_ITEM_LETTER, /* struct hti_letter */
};

struct hti_item {
    struct hti_mpsc_node node;
    uint64_t pid; /* the actor that it is for; set by the push */
    enum hti_item_kind kind;
    uint8_t restriction; /* ht_msg_restriction() of a message */
    bool timed : 1;      /* a message is of ht_send_after() */
    bool named : 1; /* a message has an entity's name after the variant's NUL */
    bool opened;    /* a message is of hti_msg_copy_open() */
    bool traced;    /* a message has an ht_trace before its variant */
    /* False: the message is a local cast that has no trace and no owner. */
    bool general;
};

static inline struct hti_item *hti_item_of(struct hti_mpsc_node *node)
{
    return node != NULL ? HTI_CONTAINER(node, struct hti_item, node) : NULL;
}

/* An event for on_event().  release is called once: after on_event(), or when
 * the item is bounced. */
struct hti_event_item {
    struct hti_item item;
    ht_event event;
    void (*release)(struct hti_item *item);
    ht_actor *counted_by; /* the slot whose `news` includes it, or NULL */
};

/* After this, the item needs nothing of its node. */
static inline void hti_event_item_uncount(struct hti_event_item *item)
{
    if (item->counted_by != NULL) {
        atomic_fetch_sub_explicit(&item->counted_by->news, 1,
                                  memory_order_relaxed);
        item->counted_by = NULL;
    }
}

/* A function to run in a turn of the actor.  If it is bounced, drop runs
 * instead, on any thread.  Made by hti_alloc(). */
struct hti_function {
    struct hti_item item;
    void (*run)(ht_actor *self, void *arg);
    void (*drop)(void *arg); /* may be NULL */
    void *arg;
    ht_trace trace;
};
/* Calls drop, and frees the function. */
void hti_function_drop(struct hti_function *function);

/* A letter is a local message that bypasses the mailbox's limit.  This header
 * precedes the memory that ht_letter_new() returns. */
struct hti_letter {
    _Alignas(16) struct hti_item item;
    ht_err (*run)(ht_actor *self, void *letter);
    void (*drop)(void *letter);
};

static inline struct hti_letter *hti_letter_of(struct hti_item *item)
{
    return HTI_CONTAINER(item, struct hti_letter, item);
}

/* ---- messages ------------------------------------------------------------ */

#define HTI_VARIANT_BYTES_MAX 65535
#define HTI_MESSAGE_BYTES_MAX (UINT32_C(1) << 30)
/* Larger messages from peers stay in the buffer that they were received in. */
#define HTI_COPY_BYTES_MAX 4096

struct hti_msg_call {
    struct hti_origin origin;
    uint64_t deadline_ns; /* UINT64_MAX: none */
};

struct ht_msg {
    struct hti_item item;
    uint32_t bytes; /* that count against the mailbox's limit */
    uint32_t via;   /* hti_view.via */
    ht_bytes metadata;
    struct hti_msg_call *call; /* NULL: a cast */
    struct hti_buf *owner;     /* what args or metadata point into, or NULL */
    /* A new message is zero from item.kind up to here. */
    ht_ref from; /* pid 0: unknown; node is then that of the peer, or 0 */
    const char *variant;
    ht_bytes args;
};

static inline ht_msg *hti_msg_of(struct hti_item *item)
{
    return HTI_CONTAINER(item, struct ht_msg, item);
}

/* Returns what an item adds to the load of a mailbox (HTI_LOAD_*). */
static inline uint64_t hti_item_load(struct hti_item *item)
{
    if (item->kind == HTI_ITEM_MESSAGE) {
        return HTI_LOAD_MESSAGE + hti_msg_of(item)->bytes;
    }
    return item->kind == HTI_ITEM_RUN ? HTI_LOAD_MESSAGE : 0;
}

#endif /* HTI_ACTOR_MAILBOX_ITEM_H */
