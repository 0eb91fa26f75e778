/* SPDX-License-Identifier: Apache-2.0 */
/* shed.c - refuses the calls of an overloaded actor, and reports them (shed.h).
 *
 * The counters belong to names and not to actors, so they outlive a restart. */
#include "actor/call/shed.h"

#include <stdlib.h>

#include "actor/call/cancel.h"
#include "actor/registry/notes.h"

/* Further names share the counter of the actors that have none. */
#define NAMES_MAX     64
#define LOG_PERIOD_NS UINT64_C(10000000000)
/* An actor counts as overloaded for this long after its last refusal. */
#define RECENT_MS 60000

/* node->lock guards the writes.  The list only grows at its head, so the reader
 * of metrics needs no lock. */
struct hti_shed_counter {
    struct hti_shed_counter *next;
    _Atomic uint64_t count;
    uint64_t logged, log_ns; /* the count at the last line; the next is due */
    char name[];
};

bool hti_shed_refuses(ht_actor *a,
                      struct hti_overload **queue,
                      const struct hti_msg_call *call,
                      uint64_t now_ns)
{
    if (!hti_shed_applies(a, call) ||
        (queue == NULL && hti_inbox_allocate(a) == NULL)) {
        return false;
    }
    if (hti_overload_judge_lazily(
            queue != NULL ? queue : &hti_inbox_of(a)->overload,
            (struct hti_queued_call){call->deadline_ns, call->origin.timeout_ms,
                                     !hti_origin_waits(a->node, &call->origin)},
            now_ns) != HTI_VERDICT_REFUSE) {
        return false;
    }
    hti_shed_count(a);
    return true;
}

void hti_shed_end(ht_actor *a)
{
    struct hti_inbox *in = hti_inbox_of(a);

    if (in != NULL && in->overload != NULL) {
        free(in->overload);
        in->overload = NULL;
    }
}

/* Returns the counter of a name, or NULL without memory.  (lock) */
static struct hti_shed_counter *counter_of(ht_node *node, const char *name)
{
    size_t size = strlen(name) + 1, names = 0;
    struct hti_shed_counter *c;

    for (c = node->shed; c != NULL; c = c->next, names++) {
        if (strcmp(c->name, name) == 0) {
            return c;
        }
    }
    if (names > NAMES_MAX && name[0] != '\0') {
        return counter_of(node, "");
    }
    c = calloc(1, sizeof(*c) + size);
    if (c != NULL) {
        memcpy(c->name, name, size);
        c->next = node->shed;
        node->shed = c;
    }
    return c;
}

void hti_shed_count(ht_actor *a)
{
    ht_node *node = a->node;
    char name[HTI_NAME_BYTES_MAX + 1], title[HTI_NAME_BYTES_MAX + 1];
    uint64_t now_ns = hti_recent(node), unlogged = 0;
    struct hti_shed_counter *c;

    hti_shed_note_add(a, now_ns);
    atomic_store_explicit(&node->shed_ns, now_ns, memory_order_relaxed);
    (void)hti_actor_name(node, a->self_pid, name);
    pthread_mutex_lock(&node->lock);
    c = counter_of(node, name);
    if (c != NULL) {
        c->count++;
    }
    if (c != NULL && now_ns >= c->log_ns) {
        unlogged = c->count - c->logged;
        c->logged = c->count;
        c->log_ns = now_ns + LOG_PERIOD_NS;
    }
    pthread_mutex_unlock(&node->lock);
    if (unlogged != 0) {
        hti_log(&node->log, HT_LOG_WARN, "HT-ACTOR-OVERLOAD",
                "actor=\"%s\" pid=%llu count=%llu",
                hti_actor_title(node, a->self_pid, name, title),
                (unsigned long long)a->self_pid, (unsigned long long)unlogged);
    }
}

static uint64_t ms_since(ht_node *node, uint64_t at_ns)
{
    uint64_t now_ns = hti_recent(node);

    return now_ns > at_ns ? (now_ns - at_ns) / 1000000 : 0;
}

bool hti_shed_is_recent(ht_node *node)
{
    uint64_t at_ns = atomic_load(&node->shed_ns);

    return at_ns != 0 && ms_since(node, at_ns) < RECENT_MS;
}

uint64_t hti_shed_of(ht_node *node, uint64_t pid)
{
    struct hti_shed_note note = hti_shed_note_of(node, pid);

    return note.count > 0 && ms_since(node, note.last_ns) < RECENT_MS
               ? note.count
               : 0;
}

static const ht_metric table[] = {
    {"hardtack_calls_shed_total",
     "Calls that an overloaded actor has refused, because they had waited too "
     "long.",
     HT_COUNTER, offsetof(struct hti_shed_counter, count), NULL},
};

static void read_counters(ht_metric_rows *rows, void *arg)
{
    const ht_node *node = arg;

    for (struct hti_shed_counter *c = node->shed; c != NULL; c = c->next) {
        ht_metrics_row(rows, c, (const char *[]){"actor", c->name, NULL});
    }
}

/* The counter without a name exists from the start, so that a sum over all
 * names is 0, and not absent, on a calm node. */
ht_err hti_shed_show(ht_node *node)
{
    return counter_of(node, "") != NULL
               ? ht_metrics_add(node, table, 1, read_counters, node)
               : HT_ENOMEM;
}

void hti_shed_free(ht_node *node)
{
    for (struct hti_shed_counter *c = node->shed, *next; c != NULL; c = next) {
        next = c->next;
        free(c);
    }
}
