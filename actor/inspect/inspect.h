/* SPDX-License-Identifier: Apache-2.0 */
/* inspect.h - lets operators look at the actors of this process.  It knows
 * nothing of rights, protobuf or other processes; node/inspect adds those.
 *
 * There are three ways to look:
 *
 * - Any thread can read some facts *from outside*, even if the actor hangs.
 * - An *inspection* is a request to the actor's runner, which alone may read
 *   the state, the timers and the mailbox.  The request is a control bit, so it
 *   overtakes the mailbox, and reaches an actor that waits.
 * - A *tap* records the messages that an actor takes.
 *
 * Their data is kept beside the slots, so an actor that nobody looks at needs
 * no memory for them.
 *
 * Thread: any, unless a comment says otherwise. */
#ifndef HTI_ACTOR_INSPECT_INSPECT_H
#define HTI_ACTOR_INSPECT_INSPECT_H

#include <hardtack/inspect.h>

#include "actor/mailbox/item.h"
#include "actor/registry/notes.h"

#define HTI_REFS_MAX 32

/* The first of a number of actors. */
struct hti_refs {
    uint64_t total;
    size_t count;
    ht_ref first[HTI_REFS_MAX];
};

static inline void hti_refs_add(struct hti_refs *refs, ht_ref ref)
{
    refs->total++;
    if (refs->count < HTI_REFS_MAX) {
        refs->first[refs->count++] = ref;
    }
}

/* These create and free node->probes. */
ht_err hti_probes_new(ht_node *node);
void hti_probes_free(ht_node *node);

/* ---- from outside (outside.c) ------------------------------------------- */

struct hti_outside {
    char name[HTI_NAME_BYTES_MAX + 1]; /* hti_actor_name() */
    char child_id[HTI_NAME_BYTES_MAX + 1];
    uint64_t parent;
    uint64_t mailbox_messages, mailbox_bytes, handled, dropped;
    bool ending;
    char waits_for[HTI_NAME_BYTES_MAX + 128];
    char running[HTI_METHOD_SIZE]; /* "": no callback is slow */
    uint64_t running_ms;
};

struct hti_relatives {
    struct hti_refs links, monitors, monitored_by;
};

/* Returns whether operators must leave the actor alone. */
bool hti_actor_is_internal(ht_node *node, uint64_t pid);
/* Returns whether the actor has a layer, as an entity's has. */
bool hti_actor_has_layer(ht_node *node, uint64_t pid);
/* Returns false if the actor has ended. */
bool hti_outside_read(ht_node *node, uint64_t pid, struct hti_outside *ret);
void hti_relatives_read(ht_node *node, uint64_t pid, struct hti_relatives *ret);
/* Calls fn for at most max groups of an actor, with the directory lock held.
 * Returns the number of its groups. */
size_t
hti_groups_each(ht_node *node,
                uint64_t pid,
                size_t max,
                void (*fn)(const char *scope, const char *group, void *arg),
                void *arg);

/* ---- inspections (inspection.c) ----------------------------------------- */

#define HTI_QUEUED_METHODS 16
#define HTI_TIMERS_SHOWN   8

/* What only the runner can read. */
struct hti_inside {
    char suspended_in[HTI_METHOD_SIZE]; /* "": no callback waits */
    struct {
        char method[HTI_METHOD_SIZE];
        uint64_t count; /* 0: this entry and those after it are unused */
    } queued[HTI_QUEUED_METHODS];
    uint64_t queued_others, stashed;
    struct {
        uint64_t left_ms, every_ms;
    } timers[HTI_TIMERS_SHOWN];
    uint64_t timers_total, calls_open;
    struct hti_refs calls_made;
    bool traps_exits;
};

/* How far an inspection has come. */
enum hti_shown {
    HTI_SHOWN_NOTHING,  /* the runner has not seen the request */
    HTI_SHOWN_NO_SHOW,  /* the behavior has no show */
    HTI_SHOWN_NO_STATE, /* init or restore waits, and has set no state */
    HTI_SHOWN_DEFERRED, /* hti_show_finish() has not been called */
    HTI_SHOWN_CUT,
    HTI_SHOWN_WHOLE,
};

struct hti_inspection {
    uint64_t pid;
    /* The results may be read after hti_inspection_stop(). */
    enum hti_shown shown;
    struct hti_inside inside;
    char *state; /* valid UTF-8, or NULL; the owner must free it */

    /* private */
    ht_node *node;
    uint64_t tag; /* of the call that waits */
    bool listed;
    LIST_ENTRY(hti_inspection) entry;
};

/* Lists the inspection arg, and asks its actor's runner to fill it in and then
 * to answer the call.  It is the hti_how.take of ask/inspect.c. */
ht_err hti_inspection_take_call(const struct hti_msg_call *call, void *arg);

/* Keeps other threads from using the struct.  It may be called again. */
void hti_inspection_stop(struct hti_inspection *inspection);

/* An actor whose state belongs to another thread, as Python's does, calls the
 * first function in its show.  That thread then passes the text to the second,
 * which does nothing if nobody waits any more. */
void hti_show_defer(ht_actor *self);
void hti_show_finish(ht_node *node, uint64_t pid, const char *text, size_t len);

/* ---- taps (tap.c) ------------------------------------------------------- */

#define HTI_TAPS_MAX        16
#define HTI_TAP_PAYLOAD_MAX 4096
/* A tap that nobody has read for this long ends. */
#define HTI_TAP_LEASE_MS 10000

struct hti_tap_spec {
    uint64_t pid;
    const char *method; /* "": all */
    bool payload;
    uint32_t count; /* 0: no limit */
    ht_ref from;    /* none: all senders */
};

/* A message that a tap has recorded. */
struct hti_tapped {
    STAILQ_ENTRY(hti_tapped) entry;
    uint64_t wall_ms;
    ht_ref from;
    bool is_call;
    size_t bytes, payload_len;
    char method[HTI_METHOD_SIZE];
    uint8_t payload[];
};

struct hti_tap_news {
    STAILQ_HEAD(hti_tapped_list, hti_tapped) messages;
    uint64_t skipped;
    bool over, actor_ended;
};

/* Fails with HT_ENOPROC, HT_ENOMEM, and HT_EOVERLOAD above HTI_TAPS_MAX. */
ht_err
hti_tap_start(ht_node *node, const struct hti_tap_spec *spec, uint64_t *ret_id);
/* Takes what the tap has recorded, and ends the tap if it is over or close is
 * true.  Free *ret_news with hti_tap_news_fini().  Fails with HT_ENOENT if
 * there is no such tap. */
ht_err hti_tap_read(ht_node *node,
                    uint64_t id,
                    bool close,
                    struct hti_tap_news *ret_news);
void hti_tap_news_fini(struct hti_tap_news *news);

/* ---- waits and slow callbacks (any thread) ------------------------------- */

/* Returns whether the actor waits for an answer, or for the end of a poll. */
bool hti_wait_is_busy(const ht_actor *actor);
/* Writes what the actor waits for, or "". */
void hti_wait_describe(const ht_actor *actor, char *text, size_t size);

/* Returns whether the slot's actor has no message and no open call, and neither
 * runs nor waits for an answer.  A drain waits for that. */
bool hti_slot_is_idle(const ht_actor *actor);

/* Adds the metric of slow callbacks.  Fails with HT_ENOMEM. */
ht_err hti_sched_threads_show_metrics(ht_node *node);

#endif /* HTI_ACTOR_INSPECT_INSPECT_H */
