/* SPDX-License-Identifier: Apache-2.0 */
/* trace.c - collects the spans of a trace, links them into a tree, corrects for
 * clock skew between nodes, and prints the result. */
#include "cli/send/trace.h"

#include <sodium.h>
#include <stdlib.h>

#include "actor/trace/spans.h"
#include "base/data/bytes.h"
#include "base/data/table.h"
#include "cli/shell/cli.h"
#include "cli/shell/out.h"
#include "cli/shell/table.h"
#include "proto/admin/admin.pb-c.h"

/* Limits recursion, since the spans that a node sends may be bogus. */
#define DEPTH_MAX  1000
#define INDENT_MAX 40

typedef Hardtack__Admin__Span Span;

/* A span and its position in the tree. */
struct branch {
    Span *span;
    unsigned clock;  /* index of the node whose clock timed the span */
    double begin_us; /* start time by that clock, relative to the first span */
    double shift_us; /* added to begin_us to correct for clock skew */
    struct branch *children, *next;
    UT_hash_handle hh; /* in a hash table keyed by span->id */
};

struct tree {
    struct client *client;
    Hardtack__Admin__SpansRequest request;
    struct branch *branches;
    size_t count, cap;
    unsigned nodes;
    json_t *rows; /* the JSON output, or NULL if rows go to `table` */
    struct table table;
};

/* ---- collecting --------------------------------------------------------- */

/* Moves the spans from one node's SpansReply into the tree, and frees the
 * reply. */
static void add_spans(struct tree *tree, const char *node, void *message)
{
    Hardtack__Admin__SpansReply *reply = message;
    struct branch *all =
        hti_grow(tree->branches, &tree->cap, tree->count + reply->n_spans + 1,
                 sizeof *all);

    if (all == NULL || reply->n_spans >= HTI_SPANS_KEPT_MAX) {
        cli_error("%s has more spans than are shown", node);
    }
    tree->branches = all != NULL ? all : tree->branches;
    for (size_t i = 0; all != NULL && i < reply->n_spans; i++) {
        all[tree->count++] =
            (struct branch){.span = reply->spans[i], .clock = tree->nodes};
        reply->spans[i] = NULL;
    }
    tree->nodes++;
    protobuf_c_message_free_unpacked(message, NULL);
}

static void ask_other(const char *node, void *arg)
{
    struct tree *tree = arg;
    char reason[CLIENT_REASON_MAX];
    ProtobufCMessage *reply = client_relay_admin(tree->client, node, "Spans",
                                                 &tree->request.base, reason);

    if (reply != NULL) {
        add_spans(tree, node, reply);
    } else {
        cli_error("the spans of %s are missing: %s", node, reason);
    }
}

static int collect(struct tree *tree)
{
    ProtobufCMessage *reply;
    int code =
        client_admin(tree->client, "Spans", &tree->request.base, 0, &reply);

    if (code != EXIT_OK) {
        return code;
    }
    add_spans(tree, tree->client->peer, reply);
    return client_each_peer(tree->client, ask_other, tree);
}

/* ---- the tree ----------------------------------------------------------- */

/* Compares spans by start time, for qsort().  The root span sorts first
 * regardless of its timestamp, since the nodes' clocks may disagree. */
static int compare_start_times(const void *a, const void *b)
{
    const Span *x = ((const struct branch *)a)->span;
    const Span *y = ((const struct branch *)b)->span;
    uint64_t x_ns = x->parent != 0 ? x->begin_ns : 0;
    uint64_t y_ns = y->parent != 0 ? y->begin_ns : 0;

    return (x_ns > y_ns) - (x_ns < y_ns);
}

/* Sorts the spans by start time, and links each one to its parent.  Returns the
 * list of roots, which are the spans whose parent is unknown. */
static struct branch *link_all(struct branch *all, size_t count)
{
    struct branch *by_id = NULL, *roots = NULL, *parent, **list;

    qsort(all, count, sizeof *all, compare_start_times);
    for (struct branch *b = all; b < all + count; b++) {
        b->begin_us =
            (double)(int64_t)(b->span->begin_ns - all->span->begin_ns) / 1e3;
        HASH_ADD_KEYPTR(hh, by_id, &b->span->id, sizeof b->span->id, b);
    }
    for (size_t i = count; i-- > 0;) {
        HASH_FIND(hh, by_id, &all[i].span->parent, sizeof(uint64_t), parent);
        list = parent != NULL ? &parent->children : &roots;
        all[i].next = *list;
        *list = &all[i];
    }
    HASH_CLEAR(hh, by_id);
    return roots;
}

static double took_us(const struct branch *b)
{
    return (double)b->span->took_ns / 1e3;
}

/* Sets child->shift_us to compensate for clock skew between the child's node
 * and its parent's.  We rely on two constraints: a child cannot start before
 * its parent, and the handler of a successful call must run within that call's
 * span. */
static void correct_skew(struct branch *child, const struct branch *parent)
{
    double after_us = child->begin_us - parent->begin_us - parent->shift_us;
    double slack_us = took_us(parent) - took_us(child);
    bool inside = parent->span->kind == HTI_SPAN_CLIENT &&
                  parent->span->error[0] == '\0' && slack_us >= 0;

    if (child->clock == parent->clock) {
        child->shift_us = parent->shift_us;
    } else if (after_us < 0 || (inside && after_us > slack_us)) {
        child->shift_us = (inside ? slack_us / 2 : 0) - after_us;
    }
}

/* ---- rows --------------------------------------------------------------- */

/* One row of output.  The caller's span and the handler's span for a call are
 * merged into a single row. */
struct row {
    int depth;
    const char *kind, *actor;
    const Span *span;
    /* handler_us is negative if unknown. */
    double start_us, took_us, handler_us;
};

static void add_time(struct table *table, double us)
{
    char text[40];

    snprintf(text, sizeof text, "%.3f ms", us / 1e3);
    table_text(table, us >= 0 ? text : "-");
}

static void add_line(struct table *table, const struct row *row)
{
    const Span *span = row->span;
    char text[512];

    add_time(table, row->start_us);
    add_time(table, row->took_us);
    add_time(table, row->handler_us);
    table_text(table, span->node);
    snprintf(text, sizeof text, "%*s%s %s%s%s%s%s",
             2 * (row->depth < INDENT_MAX ? row->depth : INDENT_MAX), "",
             row->kind, row->actor, row->actor[0] != '\0' ? " " : "",
             span->method, span->error[0] != '\0' ? ": " : "", span->error);
    table_text(table, text);
}

static json_t *json_of(const struct row *row)
{
    return json_pack("{s:i, s:s, s:s, s:s, s:s, s:s, s:I, s:I, s:o*}", "depth",
                     row->depth, "kind", row->kind, "node", row->span->node,
                     "actor", row->actor, "method", row->span->method, "error",
                     row->span->error, "start_us", (json_int_t)row->start_us,
                     "took_us", (json_int_t)row->took_us, "handler_us",
                     row->handler_us >= 0
                         ? json_integer((json_int_t)row->handler_us)
                         : NULL);
}

/* Adds the output row for span `b`.  If `b` is a call that is merged with its
 * handler, `last` is the handler's span.  Otherwise `last` is `b` itself. */
static void add_row(struct tree *tree,
                    const struct branch *b,
                    const struct branch *last,
                    int depth)
{
    uint32_t kind = b->span->kind;
    const struct row row = {
        .depth = depth,
        .kind = kind == HTI_SPAN_OWN    ? "span"
                : kind == HTI_SPAN_CAST ? "cast"
                                        : "call",
        .actor = b->span->actor[0] != '\0' ? b->span->actor : last->span->actor,
        .span = b->span,
        .start_us = b->begin_us + b->shift_us,
        .took_us = took_us(b),
        .handler_us = last->span->kind != HTI_SPAN_CLIENT ? took_us(last) : -1};

    if (tree->rows != NULL) {
        (void)json_array_append_new(tree->rows, json_of(&row));
    } else {
        add_line(&tree->table, &row);
    }
}

/* Adds the rows for `b` and its descendants, depth first. */
static void add_rows(struct tree *tree, const struct branch *b, int depth)
{
    const struct branch *last = b;
    struct branch *child = b->children;

    if (b->span->kind == HTI_SPAN_CLIENT && child != NULL &&
        child->next == NULL && child->span->kind == HTI_SPAN_SERVER) {
        correct_skew(child, b);
        last = child;
    }
    add_row(tree, b, last, depth);
    for (child = last->children; child != NULL && depth < DEPTH_MAX;
         child = child->next) {
        correct_skew(child, last);
        add_rows(tree, child, depth + 1);
    }
}

static void show(struct tree *tree, json_t *json)
{
    const ProtobufCBinaryData *id = &tree->request.trace_id;
    char hex[HT_TRACEPARENT_BYTES];

    sodium_bin2hex(hex, sizeof hex, id->data, id->len);
    tree->rows = json != NULL ? json_array() : NULL;
    table_init(&tree->table, ">START|>TOOK|>HANDLER|NODE|WHAT");
    for (const struct branch *root =
             tree->count > 0 ? link_all(tree->branches, tree->count) : NULL;
         root != NULL; root = root->next) {
        add_rows(tree, root, 0);
    }
    if (json != NULL) {
        (void)json_object_set_new(json, "trace", json_string(hex));
        (void)json_object_set_new(json, "spans", tree->rows);
    } else {
        say("trace %s\n", hex);
        table_print(&tree->table, stdout);
    }
    table_fini(&tree->table);
}

int trace_show(struct client *client, ProtobufCBinaryData id, json_t *json)
{
    struct tree tree = {.client = client,
                        .request = HARDTACK__ADMIN__SPANS_REQUEST__INIT};
    int code;

    tree.request.trace_id = id;
    code = collect(&tree);
    if (code == EXIT_OK) {
        show(&tree, json);
    }
    for (size_t i = 0; i < tree.count; i++) {
        hardtack__admin__span__free_unpacked(tree.branches[i].span, NULL);
    }
    free(tree.branches);
    return code;
}
