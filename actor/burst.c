/* SPDX-License-Identifier: Apache-2.0 */
#include "actor/burst.h"

#include <sys/param.h>

#include "actor/put.h"

#define RESERVED 256 /* messages that are added to the load at once */
/* Of a message.  Else the reserved bytes could keep large messages out. */
#define BYTES_MAX 256

struct contents {
    bool open;     /* whoever lets go of it second frees it */
    uint64_t room; /* is in the receiver's load, and not used yet */
    struct hti_mpsc_node *first, *last;
};

struct hti_burst {
    struct hti_item item;
    ht_actor *to;
    unsigned sched;
    struct hti_spin lock;
    struct contents is; /* under the lock */
};

static struct hti_burst *burst_of(struct hti_item *item)
{
    return HTI_CONTAINER(item, struct hti_burst, item);
}

/* The caller must give back the room that is returned. */
static struct contents let_go(struct hti_burst *b)
{
    struct contents was;

    hti_spin_lock(&b->lock);
    was = b->is;
    b->is.open = false;
    b->is.room = 0;
    hti_spin_unlock(&b->lock);
    if (!was.open) {
        hti_free(b);
    }
    return was;
}

/* ---- the sender --------------------------------------------------------- */

/* Returns the room, or 0.  It is only in the first half of the mailbox, so that
 * nobody is refused for its sake unless the mailbox is long anyway. */
static uint64_t reserve(ht_actor *a, uint64_t bytes)
{
    uint64_t room = RESERVED * (HTI_LOAD_MESSAGE + bytes);
    uint64_t load = atomic_load(&a->load);

    do {
        if (hti_is_half_full(a, load + room)) {
            return 0;
        }
    } while (!atomic_compare_exchange_weak(&a->load, &load, load + room));
    if (atomic_load(&a->control) != 0) {
        hti_uncharge(a, room);
        return 0;
    }
    return room;
}

/* more is new room, which it takes on success. */
static inline bool append(struct hti_burst *b,
                          struct hti_item *item,
                          uint64_t bytes,
                          uint64_t more)
{
    uint64_t room;
    bool fits;

    hti_spin_lock(&b->lock);
    room = b->is.room + more;
    fits = b->is.open && HTI_LOAD_MESSAGES(room) > 0 &&
           HTI_LOAD_BYTES(room) >= bytes;
    if (HTI_MOSTLY(fits)) {
        atomic_store_explicit(&b->is.last->next, &item->node,
                              memory_order_relaxed);
        b->is.last = &item->node;
        b->is.room = room - HTI_LOAD_MESSAGE - bytes;
    }
    hti_spin_unlock(&b->lock);
    return fits;
}

static HTI_RARE bool
extend(struct hti_burst *b, struct hti_item *item, uint64_t bytes)
{
    uint64_t room = reserve(b->to, bytes);

    if (room != 0 && !append(b, item, bytes, room)) {
        hti_uncharge(b->to, room);
        return false;
    }
    return room != 0;
}

static HTI_RARE bool begin(ht_actor *a, struct hti_item *item, uint64_t bytes)
{
    struct hti_burst *b =
        a->node == hti_thread.node ? hti_alloc(sizeof(*b)) : NULL;
    uint64_t room = b != NULL ? reserve(a, bytes) : 0;

    if (room == 0) {
        hti_free(b);
        return false;
    }
    *b = (struct hti_burst){.item.kind = HTI_ITEM_BURST,
                            .to = a,
                            .sched = hti_thread.sched->index,
                            .is = {.open = true,
                                   .room = room - HTI_LOAD_MESSAGE - bytes,
                                   .first = &item->node,
                                   .last = &item->node}};
    hti_thread.burst = b;
    hti_push(a, item->pid, &b->item);
    return true;
}

bool hti_burst_add(ht_actor *a,
                   uint64_t pid,
                   struct hti_item *item,
                   uint64_t bytes)
{
    struct hti_burst *b = hti_thread.burst;

    if (b != NULL && b->to != a) {
        return false;
    }
    item->pid = pid;
    if (item->kind != HTI_ITEM_MESSAGE || bytes > BYTES_MAX ||
        atomic_load(&a->control) != 0 ||
        !(b == NULL ? begin(a, item, bytes)
                    : append(b, item, bytes, 0) || extend(b, item, bytes))) {
        hti_burst_end();
        return false;
    }
    hti_flood_count(a, 1);
    return true;
}

void hti_burst_end(void)
{
    struct hti_burst *b = hti_thread.burst;
    ht_actor *to = b != NULL ? b->to : NULL;
    struct contents was = b != NULL ? let_go(b) : (struct contents){0};

    hti_thread.burst = NULL;
    hti_thread.bursts = false;
    hti_thread.expects = was.open;
    if (was.room != 0) {
        hti_uncharge(to, was.room);
    }
}

/* ---- the receiver ------------------------------------------------------- */

void hti_burst_unpack(ht_actor *a, struct hti_item *burst)
{
    struct contents was = let_go(burst_of(burst));

    if (was.room != 0) {
        atomic_fetch_sub(&a->load, was.room);
    }
    hti_mpsc_put_back(&a->mailbox, was.first, was.last);
}

bool hti_burst_unpack_here(ht_actor *a, struct hti_item *burst)
{
    unsigned sched = burst_of(burst)->sched;

    if (sched == hti_thread.sched->index || hti_thread.lost != NULL ||
        atomic_load(&a->pinned)) {
        hti_burst_unpack(a, burst);
        return true;
    }
    hti_mpsc_put_back(&a->mailbox, &burst->node, &burst->node);
    atomic_store(&a->home, sched);
    return false;
}

/* ---- whether bursts pay ------------------------------------------------- */

/* The time of each window of so many messages is compared with that of a window
 * without bursts.  Bursts go on while they have saved time in all. */
#define WINDOW_MESSAGES 32768
#define GAIN_SHARE      8   /* they must save this part, for a second core */
#define TRIAL_SHARE     256 /* trials may lose this part of the other time */
#define DRIFT_SHARE     16  /* that time may rise by this part in a window */
#define SETTLING        2   /* windows, until the senders follow */
#define SAVED_MAX       4   /* windows: a short stall does not end bursts */
#define LOST_MAX        2   /* windows: nor a long one for long */
#define WINDOWS_MAX     256 /* then the other time is measured again */

/* The least of the latest times counts, because a window may have a pause. */
static void end_plain_window(struct hti_burst_trial *t, int64_t took_ns)
{
    int64_t most_ns = t->plain_ns + t->plain_ns / DRIFT_SHARE;

    t->plain_ns = most_ns != 0 ? MIN(took_ns, most_ns) : took_ns;
    if (t->windows > SETTLING) {
        t->saved_ns += t->plain_ns / TRIAL_SHARE;
    }
}

static void end_window(struct hti_burst_trial *t, int64_t took_ns)
{
    bool on = t->on;

    t->windows++;
    if (on) {
        t->saved_ns += t->plain_ns - t->plain_ns / GAIN_SHARE - took_ns;
    } else {
        end_plain_window(t, took_ns);
    }
    t->saved_ns =
        MAX(-LOST_MAX * t->plain_ns, MIN(t->saved_ns, SAVED_MAX * t->plain_ns));
    if (on ? t->saved_ns <= 0 || t->windows == WINDOWS_MAX
           : t->saved_ns > 0 && t->windows > SETTLING) {
        t->on = !on;
        t->windows = 0;
    }
}

bool hti_bursts_pay(ht_node *node, unsigned sent)
{
    struct hti_burst_trial *t = &node->burst_trial;
    uint64_t before = atomic_fetch_add(&t->sent, sent);

    /* The thread that ends a window has the other members until the store. */
    if (before < WINDOW_MESSAGES && before + sent >= WINDOW_MESSAGES) {
        uint64_t now_ns = hti_now(node);
        uint64_t took_ns = MIN(now_ns - t->began_ns, UINT32_MAX);

        end_window(t, (int64_t)(took_ns * WINDOW_MESSAGES / (before + sent)));
        t->began_ns = now_ns;
        atomic_store(&t->sent, 0);
    }
    return t->on;
}
