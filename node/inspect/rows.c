/* SPDX-License-Identifier: Apache-2.0 */
#include "node/inspect/rows.h"

#include <hardtack/node.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "actor/call/shed.h"
#include "actor/sched/busy.h"
#include "actor/state/slot.h"
#include "actor/supervise/health.h"
#include "base/data/bytes.h"
#include "base/text/utf8.h"
#include "proto/pb.h"

#define ROWS_MAX 500u
/* The maximum number of actor slots scanned per page.  This keeps a request
 * fast even if its filter rejects most actors. */
#define SLOTS_MAX 20000u
/* How long a supervisor stays listed after it has given up. */
#define GIVEN_UP_MS 3600000

typedef Hardtack__Inspect__Other Other;
typedef Hardtack__Inspect__Others Others;
typedef Hardtack__Inspect__Refusals Refusals;
typedef Hardtack__Inspect__Row Row;
typedef Hardtack__Admin__Trouble Trouble;

/* ---- refs and titles ---------------------------------------------------- */

static char *printable(struct hti_rows *rows, const char *text)
{
    size_t len = strlen(text);
    char *copy = hti_arena_alloc(rows->memory, len + 1);

    if (copy != NULL) {
        hti_utf8_copy_printable(copy, len + 1, text, len);
    }
    return copy;
}

/* Returns the text of a local ref up to the pid, computing it on first use.  We
 * format a ref with pid 0, because formatting the ref of a real actor in a
 * subprocess would make the parent create a proxy for that actor. */
static const char *prefix_of(struct hti_rows *rows)
{
    if (rows->prefix[0] == '\0') {
        char *dot;

        (void)ht_ref_format(rows->node, (ht_ref){rows->node->local_handle, 0},
                            rows->prefix, sizeof(rows->prefix));
        dot = strrchr(rows->prefix, '.');
        *(dot != NULL ? dot + 1 : rows->prefix) = '\0';
    }
    return rows->prefix;
}

static bool is_of_this_node(const ht_node *node, ht_ref ref)
{
    return hti_is_local(node, ref) || ref.node == HTI_COPROCESS_HANDLE;
}

static char *ref_text(struct hti_rows *rows, ht_ref ref)
{
    char text[HTI_REF_SIZE] = "";

    if (ref.pid != 0 && is_of_this_node(rows->node, ref)) {
        (void)hti_utf8_format(text, sizeof(text), "%s%" PRIu64 ">",
                              prefix_of(rows), ref.pid);
    } else if (ref.pid != 0) {
        (void)ht_ref_format(rows->node, ref, text, sizeof(text));
    }
    return printable(rows, text);
}

static char *pid_text(struct hti_rows *rows, uint64_t pid)
{
    return ref_text(rows, (ht_ref){rows->node->local_handle, pid});
}

/* Creates the message that refers to another actor.  If only the actor's node
 * is known, the title is set to "NAME on NODE". */
static Other *other_new(struct hti_rows *rows, ht_ref ref, const char *name)
{
    Other *other = HTI_ROWS_NEW(rows, other);
    char title[2 * HTI_REF_SIZE];

    if (other == NULL) {
        return NULL;
    }
    other->ref = ref_text(rows, ref);
    if (ref.pid == 0 && ref.node != 0) {
        (void)hti_utf8_format(title, sizeof(title), "%s on %s",
                              name[0] != '\0' ? name : "somebody",
                              ht_ref_node_name(rows->node, ref));
        other->title = printable(rows, title);
    }
    return other;
}

void hti_rows_title(struct hti_rows *rows, Other *other)
{
    char name[HTI_NAME_BYTES_MAX + 1], title[HTI_NAME_BYTES_MAX + 1];
    uint64_t pid;

    if (other == NULL || hti_arena_starved(rows->memory) ||
        other->title[0] != '\0' || !hti_begins(other->ref, prefix_of(rows))) {
        return;
    }
    pid = strtoull(other->ref + strlen(rows->prefix), NULL, 10);
    other->title = printable(
        rows, hti_actor_title(rows->node, pid,
                              hti_actor_name(rows->node, pid, name), title));
}

/* Replaces the list *to with a new one that also contains `refs`, adding
 * entries until there are `max`.  *to may be NULL. */
static void add_others(struct hti_rows *rows,
                       Others **to,
                       const struct hti_refs *refs,
                       size_t max)
{
    Others *had = *to;

    *to = HTI_ROWS_NEW(rows, others);
    if (*to == NULL) {
        return;
    }
    (*to)->total = refs->total + (had != NULL ? had->total : 0);
    for (size_t i = 0; had != NULL && i < had->n_first; i++) {
        (void)hti_arena_push(rows->memory, &(*to)->first, &(*to)->n_first,
                             had->first[i]);
    }
    for (size_t i = 0; i < refs->count && (*to)->n_first < max; i++) {
        if (hti_arena_push(rows->memory, &(*to)->first, &(*to)->n_first,
                           other_new(rows, refs->first[i], "")) == NULL) {
            return;
        }
    }
}

/* Returns a summary of the actor's casts that were refused, or NULL if there
 * were none. */
static Refusals *refusals_of(struct hti_rows *rows, uint64_t pid)
{
    struct hti_refusals r;
    Refusals *out = hti_refusals_of(rows->node, pid, &r)
                        ? HTI_ROWS_NEW(rows, refusals)
                        : NULL;

    if (out != NULL) {
        uint64_t now_ns = hti_now(rows->node);

        out->count = r.count;
        out->to = other_new(rows, r.to, r.to_name);
        out->method = printable(rows, r.method);
        out->ago_ms = now_ns > r.at_ns ? (now_ns - r.at_ns) / 1000000 : 0;
        hti_rows_title(rows, out->to);
    }
    return out;
}

/* ---- troubles ----------------------------------------------------------- */

/* Adds a problem report of the given kind to the row and returns it.  If
 * `count` is 0, adds nothing and returns NULL. */
static Trouble *
add_trouble(struct hti_rows *rows, Row *row, const char *kind, uint64_t count)
{
    Trouble *trouble =
        count > 0
            ? hti_arena_add(rows->memory, &row->troubles, &row->n_troubles,
                            &hardtack__admin__trouble__descriptor)
            : NULL;

    if (trouble != NULL) {
        trouble->kind = (char *)kind;
        trouble->count = count;
    }
    return trouble;
}

/* Returns the title of an unnamed actor's parent, `pid`.  A nested supervisor
 * often has no name, so we fall back on the child id that its own supervisor
 * gave it. */
static char *title_of_parent(struct hti_rows *rows, uint64_t pid)
{
    char name[HTI_NAME_BYTES_MAX + 1], title[HTI_NAME_BYTES_MAX + 1];

    (void)hti_actor_title(rows->node, pid,
                          hti_actor_name(rows->node, pid, name), title);
    if (title[0] == '\0') {
        hti_directory_child_id(rows->node->directory, pid, title);
    }
    return printable(rows, title);
}

static void add_troubles(struct hti_rows *rows, Row *row, uint64_t parent)
{
    struct hti_supervisor_health health;

    if (hti_supervisor_health(rows->node, row->pid, &health)) {
        Trouble *restarts =
            add_trouble(rows, row, "restarts", health.recent_restarts);

        if (restarts != NULL) {
            restarts->child = printable(rows, health.failed);
        }
        (void)add_trouble(rows, row, "held_back", health.held);
        (void)add_trouble(rows, row, "waiting", health.waiting);
    }
    (void)add_trouble(rows, row, "overload", hti_shed_of(rows->node, row->pid));
    for (size_t i = 0; parent != 0 && i < row->n_troubles; i++) {
        row->troubles[i]->parent = title_of_parent(rows, parent);
    }
}

static bool is_same(const struct hti_given_up *a, const struct hti_given_up *b)
{
    return strcmp(a->name, b->name) == 0 && strcmp(a->child, b->child) == 0;
}

/* Adds rows for the supervisors that have recently given up.  A nested
 * supervisor may be restarted and give up again; it then gets a single row,
 * with its latest pid. */
void hti_rows_given_up(struct hti_rows *rows,
                       Hardtack__Inspect__ListReply *page)
{
    struct hti_given_up all[HTI_GIVEN_UP_MAX];
    size_t count = hti_supervisors_given_up(rows->node, all);
    uint64_t now_ms = ht_now_ms(rows->node);

    while (count > 0 && all[count - 1].at_ms + GIVEN_UP_MS < now_ms) {
        count--;
    }
    for (size_t i = 0; i < count; i++) {
        size_t times = 0;
        bool is_latest = true;
        Trouble *trouble;
        Row *row;

        for (size_t k = 0; k < count; k++) {
            times += is_same(&all[k], &all[i]);
            is_latest &= k >= i || !is_same(&all[k], &all[i]);
        }
        row = is_latest
                  ? hti_arena_add(rows->memory, &page->rows, &page->n_rows,
                                  &hardtack__inspect__row__descriptor)
                  : NULL;
        trouble = row != NULL ? add_trouble(rows, row, "gave_up", times) : NULL;
        if (trouble != NULL) {
            row->ref = pid_text(rows, all[i].pid);
            row->pid = all[i].pid;
            row->name = printable(rows, all[i].name);
            trouble->child = printable(rows, all[i].child);
        }
    }
}

/* ---- rows --------------------------------------------------------------- */

struct grouping {
    struct hti_rows *rows;
    Row *row;
};

static void add_group(const char *scope, const char *name, void *arg)
{
    const struct grouping *to = arg;
    Hardtack__Inspect__Group *group =
        hti_arena_add(to->rows->memory, &to->row->groups, &to->row->n_groups,
                      &hardtack__inspect__group__descriptor);

    if (group != NULL) {
        group->scope = hti_arena_text(to->rows->memory, scope);
        group->group = hti_arena_text(to->rows->memory, name);
    }
}

static void add_lists(struct hti_rows *rows, Row *row, size_t each)
{
    struct hti_relatives relatives;

    hti_relatives_read(rows->node, row->pid, &relatives);
    add_others(rows, &row->links, &relatives.links, each);
    add_others(rows, &row->monitors, &relatives.monitors, each);
    add_others(rows, &row->monitored_by, &relatives.monitored_by, each);
    row->groups_total = hti_groups_each(rows->node, row->pid, each, add_group,
                                        &(struct grouping){rows, row});
}

static size_t at_most(size_t wanted, size_t max)
{
    return wanted < max ? wanted : max;
}

Row *hti_rows_row(struct hti_rows *rows, uint64_t pid, uint32_t each)
{
    char label[HT_LABEL_MAX + 1];
    struct hti_outside o;
    Row *row =
        hti_outside_read(rows->node, pid, &o) ? HTI_ROWS_NEW(rows, row) : NULL;

    if (row == NULL) {
        return NULL;
    }
    row->ref = pid_text(rows, pid);
    row->pid = pid;
    row->name = hti_arena_text(rows->memory, o.name);
    row->label = printable(rows, hti_actor_label(rows->node, pid, label));
    row->parent = pid_text(rows, o.parent);
    row->child_id = hti_arena_text(rows->memory, o.child_id);
    row->system = hti_actor_is_internal(rows->node, pid);
    row->mailbox_messages = o.mailbox_messages;
    row->mailbox_bytes = o.mailbox_bytes;
    row->handled = o.handled;
    row->dropped = o.dropped;
    row->waits_for = printable(rows, o.waits_for);
    row->running = printable(rows, o.running);
    row->running_ms = o.running_ms;
    row->ending = o.ending;
    row->refused = refusals_of(rows, pid);
    row->busy_percent = hti_busy_percent(rows->node, pid);
    add_troubles(rows, row,
                 o.name[0] == '\0' && label[0] == '\0' ? o.parent : 0);
    if (each > 0) {
        add_lists(rows, row, at_most(each, HTI_REFS_MAX));
    }
    return row;
}

Row *hti_rows_entity(struct hti_rows *rows, char *name, uint64_t pid)
{
    Row *row = hti_rows_row(rows, pid, 0);

    if (row == NULL && (row = HTI_ROWS_NEW(rows, row)) != NULL) {
        row->ref = pid != 0 ? pid_text(rows, pid) : name;
        row->pid = pid;
    }
    return row;
}

Row *hti_rows_find(const Hardtack__Inspect__ListReply *page, uint64_t pid)
{
    for (size_t i = 0; i < page->n_rows; i++) {
        if (page->rows[i]->pid == pid) {
            return page->rows[i];
        }
    }
    return NULL;
}

void *hti_rows_unpack(struct hti_rows *rows,
                      const ProtobufCMessageDescriptor *type,
                      const ht_reply *reply)
{
    struct hti_pb_in in = hti_pb_open((ht_bytes){reply->data, reply->len});
    ht_bytes packed;

    return hti_pb_len(&in, &packed)
               ? protobuf_c_message_unpack(type,
                                           hti_arena_allocator(rows->memory),
                                           packed.len, packed.data)
               : NULL;
}

bool hti_rows_may_list(ht_node *node, uint64_t pid)
{
    return hti_actor_find(node, pid) != NULL &&
           (node->coprocess.subprocess == NULL ||
            pid != ht_self(ht_current()).pid);
}

static bool is_listed(ht_node *node,
                      const Hardtack__Inspect__ListRequest *request,
                      uint64_t pid)
{
    return hti_rows_may_list(node, pid) &&
           !(request->without_system && hti_actor_is_internal(node, pid)) &&
           !(request->without_entities && hti_actor_has_layer(node, pid));
}

uint32_t hti_rows_list(struct hti_rows *rows,
                       const Hardtack__Inspect__ListRequest *request,
                       unsigned process,
                       uint32_t after,
                       Hardtack__Inspect__ListReply *page)
{
    for (uint32_t seen = 0; seen < SLOTS_MAX && page->n_rows < ROWS_MAX;
         seen++) {
        const ht_actor *slot = hti_slot_at(rows->node, ++after);
        uint64_t pid = slot != NULL ? atomic_load(&slot->pid) : 0;

        if (slot == NULL) {
            return 0;
        }
        if (pid != 0 && hti_pid_process(pid) == process &&
            is_listed(rows->node, request, pid)) {
            (void)hti_arena_push(rows->memory, &page->rows, &page->n_rows,
                                 hti_rows_row(rows, pid, request->each));
        }
    }
    return after;
}

/* Completes the row of an actor in a subprocess with data from the proxy that
 * represents it in the parent.  The proxy holds the actor's entire backlog,
 * refuses messages on its behalf, and is what other processes monitor. */
void hti_rows_merge_proxy(struct hti_rows *rows,
                          Row *row,
                          const char *subprocess,
                          uint32_t each)
{
    struct hti_relatives relatives;
    struct hti_outside proxy_info;

    row->subprocess = hti_arena_text(rows->memory, subprocess);
    hti_rows_title(rows, row->refused != NULL ? row->refused->to : NULL);
    if (!hti_outside_read(rows->node, row->pid, &proxy_info)) {
        return;
    }
    if (proxy_info.mailbox_messages > row->mailbox_messages) {
        row->mailbox_messages = proxy_info.mailbox_messages;
        row->mailbox_bytes = proxy_info.mailbox_bytes;
    }
    row->dropped += proxy_info.dropped;
    if (each > 0) {
        hti_relatives_read(rows->node, row->pid, &relatives);
        add_others(rows, &row->monitored_by, &relatives.monitored_by,
                   at_most(each, HTI_REFS_MAX));
    }
}

/* ---- inspections -------------------------------------------------------- */

static void add_queued(struct hti_rows *rows,
                       Hardtack__Inspect__Inside *out,
                       const char *method,
                       uint64_t count)
{
    Hardtack__Inspect__Queued *queued =
        count > 0 ? hti_arena_add(rows->memory, &out->queued, &out->n_queued,
                                  &hardtack__inspect__queued__descriptor)
                  : NULL;

    if (queued != NULL) {
        queued->method = printable(rows, method);
        queued->count = count;
    }
}

Hardtack__Inspect__Inside *hti_rows_inside(struct hti_rows *rows,
                                           const struct hti_inside *in)
{
    Hardtack__Inspect__Inside *out = HTI_ROWS_NEW(rows, inside);

    if (out == NULL) {
        return NULL;
    }
    out->suspended_in = printable(rows, in->suspended_in);
    for (size_t i = 0; i < HTI_QUEUED_METHODS; i++) {
        add_queued(rows, out, in->queued[i].method, in->queued[i].count);
    }
    add_queued(rows, out, "", in->queued_others);
    out->stashed = in->stashed;
    for (size_t i = 0; i < at_most(in->timers_total, HTI_TIMERS_SHOWN); i++) {
        Hardtack__Inspect__Timer *timer =
            hti_arena_add(rows->memory, &out->timers, &out->n_timers,
                          &hardtack__inspect__timer__descriptor);

        if (timer != NULL) {
            timer->left_ms = in->timers[i].left_ms;
            timer->every_ms = in->timers[i].every_ms;
        }
    }
    out->timers_total = in->timers_total;
    out->calls_open = in->calls_open;
    add_others(rows, &out->calls_made, &in->calls_made, HTI_REFS_MAX);
    out->traps_exits = in->traps_exits;
    return out;
}

void hti_rows_fill_titles(struct hti_rows *rows,
                          Hardtack__Inspect__Inspection *in)
{
    const Others *const lists[] = {
        in->actor->links, in->actor->monitors, in->actor->monitored_by,
        in->inside != NULL ? in->inside->calls_made : NULL};

    for (size_t l = 0; l < sizeof(lists) / sizeof(lists[0]); l++) {
        for (size_t i = 0; lists[l] != NULL && i < lists[l]->n_first; i++) {
            hti_rows_title(rows, lists[l]->first[i]);
        }
    }
}

/* ---- taps --------------------------------------------------------------- */

Hardtack__Inspect__TapReply *hti_rows_tapped(struct hti_rows *rows,
                                             const struct hti_tap_batch *news)
{
    Hardtack__Inspect__TapReply *out = HTI_ROWS_NEW(rows, tap_reply);
    const struct hti_tapped *m;

    if (out == NULL) {
        return NULL;
    }
    STAILQ_FOREACH (m, &news->messages, entry) {
        Hardtack__Inspect__Tapped *line =
            hti_arena_add(rows->memory, &out->messages, &out->n_messages,
                          &hardtack__inspect__tapped__descriptor);

        if (line == NULL) {
            return NULL;
        }
        line->at_ms = m->wall_ms;
        line->from = other_new(rows, m->from, "");
        hti_rows_title(rows, line->from);
        line->method = printable(rows, m->method);
        line->call = m->is_call;
        line->bytes = m->bytes;
        line->payload.len = m->payload_len;
        line->payload.data = (uint8_t *)hti_arena_copy(
            rows->memory, (const char *)m->payload, m->payload_len);
    }
    out->skipped = news->skipped;
    out->over = news->over;
    out->actor_ended = news->actor_ended;
    return out;
}
