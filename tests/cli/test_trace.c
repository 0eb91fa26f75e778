/* SPDX-License-Identifier: Apache-2.0 */
/* A traced call walks over simulated nodes whose clocks differ, while links are
 * cut and nodes restarted.  The tree of `hardtack trace` and the exporter's
 * JSON must show what the actors have done. */
#include "actor/trace/spans.h"
#include "cli/send/trace.h"
#include "cli/shell/cli.h"
#include "node/telemetry/otlp_json.h"
#include "proto/admin/admin.pb-c.h"
#include "tests/lib/check.h"
#include "tests/sim/sim_faults.h"

enum { HOPS = 3, ENTRY = HOPS, NODES = HOPS + 1, ROUNDS = 16 };

/* On each hop the actor "walker" gets the call StepN.  It begins a span of its
 * own, and in that casts NoteN to the next hop's node and calls its walker. */
enum kind { CALL, WORK, CAST, KINDS };
static const char *const kinds[KINDS] = {"call", "span", "cast"};
static const char *const methods[KINDS][HOPS] = {
    {"Step0", "Step1", "Step2"},
    {"\"work\" 0", "work \\ 1", "w\xc3\xb6rk 2"},
    {"Note0", "Note1", "Note2"}};
static const char *const names[NODES] = {"n0@sim", "n1@sim", "n2@sim",
                                         "n3@sim"};

static ht_sim *sim;
static struct client client;
static unsigned lives[NODES];
static unsigned whole_trees, torn_trees, failed_spans;

/* Its trace id is its number, which is also the argument of its messages. */
static struct walk {
    unsigned first; /* the node of the first hop */
    bool fails;     /* on its last hop */
    struct work {
        unsigned life;             /* of its node; 0: it has not ended */
        uint64_t begin_ms, end_ms; /* by that node's time of day */
        ht_err result;
        bool exported;
    } works[HOPS];
} walks[1 + ROUNDS + 2];
static uint8_t last_walk;

static unsigned node_of(const struct walk *w, enum kind kind, unsigned hop)
{
    return (w->first + hop + (kind == CAST)) % HOPS;
}

static unsigned hop_of(enum kind kind, const char *method)
{
    for (unsigned hop = 0; hop < HOPS; hop++) {
        if (strcmp(method, methods[kind][hop]) == 0) {
            return hop;
        }
    }
    ht_sim_fail(sim, "there is no %s %s", kinds[kind], method);
}

/* ---- the program -------------------------------------------------------- */

static ht_err go_on(ht_actor *self, uint8_t number, unsigned hop)
{
    const char *next = names[node_of(&walks[number], CAST, hop)];
    ht_node *node = ht_actor_node(self);
    ht_reply reply = {};
    ht_err err = ht_sleep(self, 1 + ht_sim_random(sim, 30));

    (void)!ht_cast_name(node, next, "notes", methods[CAST][hop], &number, 1);
    if (err != HT_OK || hop == HOPS - 1) {
        return walks[number].fails ? HT_EFAILED : err;
    }
    err = ht_call_name_wait(node, next, "walker", methods[CALL][hop + 1],
                            &number, 1, 0, &reply);
    ht_reply_fini(&reply);
    return err;
}

static ht_err step(ht_actor *self, const ht_msg *msg, ht_call call)
{
    uint8_t number = *(const uint8_t *)ht_msg_args(msg).data;
    unsigned hop = hop_of(CALL, ht_msg_variant(msg));
    struct work *work = &walks[number].works[hop];
    ht_node *node = ht_actor_node(self);
    ht_span *span = ht_span_begin(node, methods[WORK][hop]);

    work->begin_ms = ht_wall_ms(node);
    work->result = go_on(self, number, hop);
    work->end_ms = ht_wall_ms(node);
    work->life = lives[ht_sim_number(node)];
    ht_span_end(span, work->result);
    if (work->result != HT_OK) {
        ht_reply_error(self, call, HT_EFAILED, NULL);
    } else {
        ht_reply_ok(self, call, NULL, 0);
    }
    return HT_OK;
}

static ht_err take_note(ht_actor *, const ht_msg *, ht_call)
{
    return HT_OK;
}

static ht_err start(ht_node *node, void *)
{
    static const ht_behavior walker = {.handle = step};
    static const ht_behavior notes = {.handle = take_note};
    const ht_actor_spec spec = {
        .name = "walker", .behavior = &walker, .waits = true};

    lives[ht_sim_number(node)]++;
    CHECK_OK(ht_spawn(node, &spec, NULL));
    return ht_spawn(node, &(ht_actor_spec){.name = "notes", .behavior = &notes},
                    NULL);
}

/* A node that ends loses its spans. */
static bool is_kept(const struct walk *w, unsigned hop)
{
    unsigned node = node_of(w, WORK, hop);

    return ht_sim_node(sim, node) != NULL && w->works[hop].life == lives[node];
}

/* It asks the administration for the call, as the command does. */
static struct walk *begin_walk(ht_probe *caller)
{
    Hardtack__Admin__CallRequest call = HARDTACK__ADMIN__CALL_REQUEST__INIT;
    Hardtack__Admin__Target target = HARDTACK__ADMIN__TARGET__INIT;
    uint8_t id[16] = {[15] = ++last_walk};
    struct walk *w = &walks[last_walk];
    ht_args args = HT_ARGS_INIT;

    *w = (struct walk){.first = ht_sim_random(sim, HOPS)};
    w->fails = ht_sim_random(sim, 4) == 0;
    target.node = (char *)names[w->first];
    target.name = (char *)"walker";
    call.target = &target;
    call.variant = (char *)methods[CALL][0];
    call.args = (ProtobufCBinaryData){1, &last_walk};
    call.trace_id = (ProtobufCBinaryData){sizeof(id), id};
    ht_args_message(&args, &call.base);
    HT_SIM_OK(sim,
              ht_probe_call(caller, ht_whereis(client.node, "hardtack.admin"),
                            "Call", args.data, args.len, 20000));
    ht_args_fini(&args);
    return w;
}

/* ---- the tree ----------------------------------------------------------- */

struct row {
    bool shown;
    int depth;
    json_int_t start_us, took_us, handler_us;
    const char *error;
    const struct row *parent;
};

struct tree {
    json_t *json;
    char *complaints;
    struct row rows[KINDS][HOPS];
    unsigned count, roots;
};

static enum kind kind_named(const char *name)
{
    return strcmp(name, kinds[CALL]) == 0   ? CALL
           : strcmp(name, kinds[WORK]) == 0 ? WORK
                                            : CAST;
}

/* above has the latest row of each depth. */
static void read_row(struct tree *t,
                     const struct walk *w,
                     json_t *json,
                     const struct row **above)
{
    static const char *const actors[KINDS] = {"walker", "", "notes"};
    const char *kind_name, *node, *actor, *method;
    struct row row = {.shown = true, .handler_us = -1};
    enum kind kind;
    unsigned hop;

    CHECK(json_unpack(json, "{s:i, s:s, s:s, s:s, s:s, s:s, s:I, s:I, s?I !}",
                      "depth", &row.depth, "kind", &kind_name, "node", &node,
                      "actor", &actor, "method", &method, "error", &row.error,
                      "start_us", &row.start_us, "took_us", &row.took_us,
                      "handler_us", &row.handler_us) == 0);
    kind = kind_named(kind_name);
    hop = hop_of(kind, method);
    HT_SIM_CHECK(sim, !t->rows[kind][hop].shown && row.depth <= 2 * HOPS);
    HT_SIM_CHECK(sim, strcmp(actor, actors[kind]) == 0);
    HT_SIM_CHECK(sim, strcmp(node, names[node_of(w, kind, hop)]) == 0);
    row.parent = row.depth > 0 ? above[row.depth - 1] : NULL;
    t->rows[kind][hop] = row;
    above[row.depth] = &t->rows[kind][hop];
    t->count++;
    t->roots += row.depth == 0;
}

/* A row whose parent's span is lost is a root. */
static void check_place(const struct row *row, const struct row *parent)
{
    HT_SIM_CHECK(sim, row->parent == NULL || row->parent == parent);
    HT_SIM_CHECK(sim, row->parent == NULL || row->start_us >= parent->start_us);
}

static void check_hop(const struct tree *t, const struct walk *w, unsigned hop)
{
    const struct row *call = &t->rows[CALL][hop], *row = &t->rows[WORK][hop];
    const struct work *work = &w->works[hop];

    check_place(call, hop > 0 ? &t->rows[WORK][hop - 1] : NULL);
    check_place(row, call);
    check_place(&t->rows[CAST][hop], row);
    if (!row->shown) {
        return;
    }
    HT_SIM_CHECK(sim, row->parent == call && call->handler_us == row->took_us);
    HT_SIM_CHECK(sim, (uint64_t)row->took_us ==
                          (work->end_ms - work->begin_ms) * 1000);
    HT_SIM_CHECK(sim, strcmp(row->error, work->result != HT_OK
                                             ? ht_errname(work->result)
                                             : "") == 0);
    HT_SIM_CHECK(sim,
                 call->error[0] != '\0' || row->start_us + row->took_us <=
                                               call->start_us + call->took_us);
}

/* Runs the command's code, and checks what holds whichever spans are missing.
 */
static void tree_init(struct tree *t, const struct walk *w)
{
    uint8_t id[16] = {[15] = (uint8_t)(w - walks)};
    const struct row *above[2 * HOPS + 1] = {NULL};
    FILE *terminal = stderr;
    json_t *row;
    size_t i, len;
    int code;

    *t = (struct tree){.json = json_object()};
    stderr = open_memstream(&t->complaints, &len);
    code = trace_show(&client, (ProtobufCBinaryData){sizeof(id), id}, t->json);
    fclose(stderr);
    stderr = terminal;
    HT_SIM_CHECK(sim, code == EXIT_OK);
    json_array_foreach(json_object_get(t->json, "spans"), i, row)
    {
        read_row(t, w, row, above);
    }
    for (unsigned hop = 0; hop < HOPS; hop++) {
        check_hop(t, w, hop);
    }
}

static void tree_fini(struct tree *t)
{
    whole_trees += t->count == KINDS * HOPS && t->roots == 1;
    torn_trees += t->roots > 1;
    json_decref(t->json);
    free(t->complaints);
}

/* ---- the exporter's JSON ------------------------------------------------ */

static json_t *exported; /* all spans, by their ids */

static const char *text_of(const json_t *object, const char *field)
{
    const char *text = json_string_value(json_object_get(object, field));

    return text != NULL ? text : "";
}

static const char *attribute_of(const json_t *object, const char *key)
{
    json_t *pair;
    size_t i;

    json_array_foreach(json_object_get(object, "attributes"), i, pair)
    {
        if (strcmp(text_of(pair, "key"), key) == 0) {
            return text_of(json_object_get(pair, "value"), "stringValue");
        }
    }
    return "";
}

static uint64_t time_of(const json_t *span, const char *field)
{
    return strtoull(text_of(span, field), NULL, 10);
}

static bool is_hex(const char *text, size_t len)
{
    return strlen(text) == len && strspn(text, "0123456789abcdef") == len;
}

static void keep_span(json_t *span, unsigned node)
{
    const char *id = text_of(span, "spanId");

    HT_SIM_CHECK(sim, is_hex(text_of(span, "traceId"), 32) && is_hex(id, 16));
    HT_SIM_CHECK(sim, json_object_get(exported, id) == NULL);
    json_object_set_new(span, "from", json_integer(node));
    json_object_set(exported, id, span);
}

/* Plays the collector for one request, and returns the number of its spans. */
static unsigned export_batch(unsigned node)
{
    struct hti_bytes body = {};
    const struct hti_pairs own = {
        {{(char *)"service.name", (char *)"a\"b"},
         {(char *)"service.instance.id", (char *)names[node]}},
        2};
    unsigned count = hti_otlp_take_batch(ht_sim_node(sim, node), &own, &body);
    json_t *json = json_loadb((const char *)body.data, body.len,
                              JSON_REJECT_DUPLICATES, NULL);
    json_t *resource, *spans;

    HT_SIM_CHECK(sim, json_unpack(json, "{s:[{s:o, s:[{s:o}!]}!]}",
                                  "resourceSpans", "resource", &resource,
                                  "scopeSpans", "spans", &spans) == 0);
    assert_string_equal(attribute_of(resource, "service.name"), "a\"b");
    assert_string_equal(attribute_of(resource, "service.instance.id"),
                        names[node]);
    HT_SIM_CHECK(sim, json_array_size(spans) == count);
    for (unsigned i = 0; i < count; i++) {
        keep_span(json_array_get(spans, i), node);
    }
    json_decref(json);
    hti_bytes_fini(&body);
    return count;
}

static void export_all(void)
{
    for (unsigned i = 0; i < NODES; i++) {
        while (ht_sim_node(sim, i) != NULL && export_batch(i) > 0) {
        }
    }
}

static json_int_t number_of(const json_t *span, const char *field)
{
    return json_integer_value(json_object_get(span, field));
}

/* The parent may have ended with its node. */
static void check_parent(const json_t *span, int kind, const char *method)
{
    const char *id = text_of(span, "parentSpanId");
    const json_t *parent = json_object_get(exported, id);

    HT_SIM_CHECK(sim, is_hex(id, 16));
    if (parent != NULL) {
        HT_SIM_CHECK(sim, number_of(parent, "kind") == kind);
        HT_SIM_CHECK(sim, strstr(text_of(parent, "name"), method) != NULL);
        assert_string_equal(text_of(parent, "traceId"),
                            text_of(span, "traceId"));
    }
}

static void check_work(const json_t *span, struct walk *w)
{
    const json_t *status = json_object_get(span, "status");
    unsigned hop = hop_of(WORK, text_of(span, "name"));
    struct work *work = &w->works[hop];

    HT_SIM_CHECK(sim, !work->exported);
    HT_SIM_CHECK(sim, number_of(span, "from") == node_of(w, WORK, hop));
    HT_SIM_CHECK(sim, time_of(span, "startTimeUnixNano") ==
                          work->begin_ms * 1000000);
    HT_SIM_CHECK(sim,
                 time_of(span, "endTimeUnixNano") == work->end_ms * 1000000);
    HT_SIM_CHECK(sim, (status != NULL) == (work->result != HT_OK));
    if (status != NULL) {
        HT_SIM_CHECK(sim, number_of(status, "code") == 2);
        assert_string_equal(text_of(status, "message"),
                            ht_errname(work->result));
        failed_spans++;
    }
    check_parent(span, HTI_SPAN_SERVER, methods[CALL][hop]);
    work->exported = true;
}

static void check_message(const json_t *span, const struct walk *w)
{
    json_int_t otel_kind = number_of(span, "kind");
    enum kind kind = otel_kind == HTI_SPAN_CAST ? CAST : CALL;
    unsigned hop = hop_of(kind, attribute_of(span, "rpc.method"));
    char name[32];

    snprintf(name, sizeof(name), "%s/%s", kind == CAST ? "notes" : "walker",
             methods[kind][hop]);
    assert_string_equal(text_of(span, "name"), name);
    assert_string_equal(attribute_of(span, "hardtack.node"),
                        names[node_of(w, kind, hop)]);
    if (otel_kind == HTI_SPAN_SERVER) {
        check_parent(span, HTI_SPAN_CLIENT, name);
    } else if (kind == CAST || hop > 0) {
        check_parent(span, HTI_SPAN_OWN, methods[WORK][hop - (kind == CALL)]);
    } else {
        HT_SIM_CHECK(sim, json_object_get(span, "parentSpanId") == NULL);
    }
}

/* The command's own calls are traced too, with random ids. */
static void check_exported(void)
{
    const char *id;
    json_t *span;

    json_object_foreach(exported, id, span)
    {
        unsigned long long number =
            strtoull(text_of(span, "traceId"), NULL, 16);

        if (number <= last_walk && number_of(span, "kind") == HTI_SPAN_OWN) {
            check_work(span, &walks[number]);
        } else if (number <= last_walk) {
            check_message(span, &walks[number]);
        }
    }
}

/* ---- a seed ------------------------------------------------------------- */

static void walk_with_a_fault(ht_probe *caller)
{
    const struct walk *w = begin_walk(caller);
    struct tree tree;

    ht_sim_run(sim, ht_sim_random(sim, 100));
    ht_sim_fault(sim, ht_sim_random(sim, 2) ? HT_FAULT_CUT | HT_FAULT_CRASH
                                            : HT_FAULT_ANY);
    HT_SIM_CHECK(sim, ht_probe_next(caller, 30000) != NULL);
    tree_init(&tree, w);
    tree_fini(&tree);
    export_all();
    if (ht_sim_random(sim, 2) == 0) {
        ht_sim_heal(sim);
    }
}

static void check_nothing_is_missing(const struct walk *w)
{
    struct tree tree;

    tree_init(&tree, w);
    HT_SIM_CHECK(sim, tree.complaints[0] == '\0');
    for (unsigned hop = 0; hop < HOPS; hop++) {
        HT_SIM_CHECK(sim, tree.rows[WORK][hop].shown == is_kept(w, hop));
        HT_SIM_CHECK(sim, w->works[hop].exported || !is_kept(w, hop));
    }
    tree_fini(&tree);
}

/* A cut loses no span.  A node that is silent is named, and tears the tree. */
static void walk_and_lose_the_middle(ht_probe *caller)
{
    const struct walk *w = begin_walk(caller);
    unsigned middle = node_of(w, WORK, 1);
    struct tree tree;

    ht_sim_run(sim, ht_sim_random(sim, 100));
    ht_sim_cut(sim, w->first, middle);
    ht_sim_run(sim, 5000);
    tree_init(&tree, w);
    HT_SIM_CHECK(sim, tree.count == KINDS * HOPS && tree.roots == 1);
    tree_fini(&tree);
    ht_sim_power_off(sim, middle);
    tree_init(&tree, w);
    HT_SIM_CHECK(sim, strstr(tree.complaints, names[middle]) != NULL);
    HT_SIM_CHECK(sim, tree.rows[CALL][1].handler_us < 0);
    HT_SIM_CHECK(sim, tree.rows[WORK][2].shown && tree.roots == 3);
    tree_fini(&tree);
}

static void run(ht_sim *cluster, void *)
{
    ht_probe *caller = ht_probe_new(cluster, ENTRY, NULL);

    sim = cluster;
    client = (struct client){.node = ht_sim_node(sim, ENTRY),
                             .peer = (char *)names[ENTRY],
                             .timeout_ms = 1000};
    exported = json_object();
    last_walk = 0;
    for (unsigned i = 0; i < NODES; i++) {
        ht_sim_shift_clock(sim, i, (int64_t)ht_sim_random(sim, 600) - 300);
    }
    for (unsigned i = 0; i < ROUNDS; i++) {
        walk_with_a_fault(caller);
    }
    ht_sim_heal(sim);
    ht_sim_run(sim, 30000);
    export_all();
    check_exported();
    for (unsigned i = 1; i <= last_walk; i++) {
        check_nothing_is_missing(&walks[i]);
    }
    walk_and_lose_the_middle(caller);
    json_decref(exported);
}

static const ht_sim_config config = {.nodes = NODES,
                                     .spared = 1,
                                     .settings =
                                         "[trace]\ncollector = http://x\n",
                                     .start = start};

TEST(test_seeds)
{
    sim_test_faults(&config, 6, run);
    CHECK_OVER_SEEDS(whole_trees > 0 && torn_trees > 0 && failed_spans > 0);
}

static void overfill_a_batch(ht_sim *cluster, void *)
{
    sim = cluster;
    exported = json_object();
    for (unsigned i = 0; i <= HTI_OTLP_BATCH_SPANS; i++) {
        ht_span_end(ht_span_begin(ht_sim_node(sim, 0), "many"), HT_OK);
    }
    HT_SIM_CHECK(sim, export_batch(0) == HTI_OTLP_BATCH_SPANS);
    HT_SIM_CHECK(sim, export_batch(0) == 1);
    json_decref(exported);
}

TEST(test_a_full_batch_leaves_the_rest_queued)
{
    ht_sim_test(&config, 1, overfill_a_batch);
}

static void export_a_refusal(ht_sim *cluster, void *)
{
    const char *id;
    json_t *span;

    sim = cluster;
    exported = json_object();
    ht_span_end(ht_span_begin(ht_sim_node(sim, 0), "refused"), HT_EREFUSED);
    ht_span_end(ht_span_begin(ht_sim_node(sim, 0), "failed"), HT_EFAILED);
    HT_SIM_CHECK(sim, export_batch(0) == 2);
    json_object_foreach(exported, id, span)
    {
        HT_SIM_CHECK(sim, (json_object_get(span, "status") != NULL) ==
                              (strcmp(text_of(span, "name"), "failed") == 0));
    }
    json_decref(exported);
}

TEST(test_a_refusal_marks_no_span_as_failed)
{
    ht_sim_test(&config, 1, export_a_refusal);
}

CHECK_MAIN(NULL, NULL)
