/* SPDX-License-Identifier: Apache-2.0 */
/* handoff.h - declares scheduler handoff: if an actor's callback runs too long,
 * a watchdog thread gives its scheduler to another thread, so that other actors
 * keep running.  handoff.c explains the protocol.
 *
 * A handoff can happen at any time between hti_handoff_allow() and
 * hti_handoff_end().  In that span, a thread must not touch what belongs to the
 * scheduler: its deadlines, its free call records, and its file descriptors.
 * Code that needs them first blocks the handoff with hti_hold(), or calls
 * hti_use(), which also works after a handoff. */
#ifndef HTI_ACTOR_SCHED_HANDOFF_H
#define HTI_ACTOR_SCHED_HANDOFF_H

#include "actor/state/state.h"
#include "actor/state/thread.h"

/* hti_sched_thread.word */
#define HTI_HANDOFF_ALLOWED 1u /* the scheduler may be taken */
#define HTI_SETTLED         2u /* the callback has run a settled actor's init */
#define HTI_CALLBACK        4u /* a callback runs; adding it begins or ends one */

/* An actor whose callbacks take this long on average is slow enough for a
 * thread of its own: changing threads costs a fraction of one callback. */
#define HTI_LONG_NS UINT64_C(200000)

/* hti_sched_thread.asks */
#define HTI_ASKED    1u /* the watchdog asks the thread to check in */
#define HTI_UNFENCED 2u /* membarrier(2) is not available */

/* A callback that has run for more than a second. */
struct hti_slow {
    uint64_t ms; /* its duration when last noted; 0: no slow callback */
    uint64_t pid;
    long thread;
    char message[64];
    char label[128]; /* see ht_layer_set_label(); "": the actor has none */
};

/* What a scheduler's thread publishes about its current callback, for the
 * watchdog. */
struct hti_sched_thread {
    _Alignas(64) _Atomic uint32_t word;
    _Atomic uint32_t asks;
    _Atomic(const ht_actor *) actor; /* whose callback runs */
    const char *what;                /* its message */
    ht_node *node;
    struct hti_fiber *fiber; /* a free stack for this thread alone */

    _Atomic bool used;
    /* node->handoff_lock */
    struct hti_sched *sched; /* the thread's scheduler; NULL after a handoff */
    bool apart;              /* the handoff has parked settled actors */
    long thread;
    uint32_t seen;     /* at the last look: word / HTI_CALLBACK */
    uint64_t since_ns; /* when the watchdog first saw that value */
    struct hti_slow slow;
    uint64_t untold_ms; /* the duration that is still to be logged, or 0 */
};

/* Returns the label that the actor's layer has set, or "". */
static inline const char *hti_layer_label_of(const ht_actor *a)
{
    return a->layer != NULL && a->label != NULL ? a->label : "";
}

/* What one of the threads that run schedulers is doing. */
struct hti_callback {
    long thread;     /* the thread's id, or 0 if it runs no callback */
    uint32_t number; /* stays the same for as long as one callback runs */
};

/* Looks at the thread with this index, from any thread.  Returns false if the
 * index is beyond the last thread. */
bool hti_sched_callback(ht_node *node,
                        unsigned index,
                        struct hti_callback *ret);

/* If the watchdog has asked, finds out whether this thread has lost its
 * scheduler, and ends the round. */
void hti_sched_thread_check(struct hti_sched_thread *thread);

/* Publishes a word that forbids a handoff, and checks whether the watchdog has
 * stepped in. */
static inline void hti_sched_thread_say(struct hti_sched_thread *w,
                                        uint32_t word)
{
    atomic_store_explicit(&w->word, word, memory_order_relaxed);
    atomic_signal_fence(memory_order_seq_cst);
    if (HTI_SELDOM(atomic_load(&w->asks) != 0)) {
        hti_sched_thread_check(w);
    }
}

/* Allows a handoff.  Call it before a callback of a that is not nested in
 * another callback.  what names the callback for the log, and must stay valid
 * until hti_handoff_end(). */
static inline struct hti_sched_thread *hti_handoff_allow(const ht_actor *a,
                                                         const char *what)
{
    struct hti_sched_thread *w = hti_thread.sched_thread;

    if (w != NULL) {
        uint32_t word = atomic_load_explicit(&w->word, memory_order_relaxed);

        atomic_store_explicit(&w->actor, a, memory_order_release);
        w->what = what;
        atomic_store_explicit(&w->word,
                              word + HTI_CALLBACK + HTI_HANDOFF_ALLOWED,
                              memory_order_release);
    }
    return w;
}

static inline void hti_handoff_end(struct hti_sched_thread *w)
{
    if (w != NULL) {
        uint32_t word = atomic_load_explicit(&w->word, memory_order_relaxed);

        /* The carry ends the callback. */
        hti_sched_thread_say(w, (word | HTI_HANDOFF_ALLOWED | HTI_SETTLED) + 1);
    }
}

/* Forbids a handoff until hti_release().  Meanwhile hti_here() reliably says
 * whether this thread still has its scheduler.  Outside a callback it does
 * nothing. */
static inline struct hti_sched_thread *hti_hold(void)
{
    struct hti_sched_thread *w = hti_thread.sched_thread;
    uint32_t word =
        w != NULL ? atomic_load_explicit(&w->word, memory_order_relaxed) : 0;

    if ((word & HTI_HANDOFF_ALLOWED) == 0) {
        return NULL;
    }
    hti_sched_thread_say(w, word & ~HTI_HANDOFF_ALLOWED);
    return w;
}

static inline void hti_release(struct hti_sched_thread *w)
{
    if (w != NULL) {
        uint32_t word = atomic_load_explicit(&w->word, memory_order_relaxed);

        atomic_store_explicit(&w->word, word | HTI_HANDOFF_ALLOWED,
                              memory_order_release);
    }
}

struct hti_use {
    struct hti_sched_thread *held;
    struct hti_sched *borrowed; /* NULL unless the scheduler was lost */
};
struct hti_sched *hti_use_other(ht_node *node, struct hti_use *use);
void hti_unuse_other(struct hti_sched *sched);

/* Gives this thread exclusive use of its scheduler's data until hti_unuse().
 * If the scheduler was handed off, this borrows it from the new thread.
 * Returns the scheduler, or NULL in a thread that never had any. */
static inline struct hti_sched *hti_use(ht_node *node, struct hti_use *use)
{
    *use = (struct hti_use){.held = hti_hold()};
    return hti_thread.node == node ? hti_thread.sched
                                   : hti_use_other(node, use);
}

static inline void hti_unuse(struct hti_use *use)
{
    if (use->borrowed != NULL) {
        hti_unuse_other(use->borrowed);
    }
    hti_release(use->held);
}

/* Admits the threads that wait in hti_use(), and waits until they are done. */
void hti_sched_stand_aside(struct hti_sched *sched);

ht_err hti_sched_threads_new(ht_node *node);
void hti_sched_threads_free(ht_node *node);
/* Registers this thread as the scheduler's thread. */
void hti_sched_thread_enter(struct hti_sched *sched);
void hti_sched_thread_leave(ht_node *node, struct hti_sched_thread *thread);

#endif /* HTI_ACTOR_SCHED_HANDOFF_H */
