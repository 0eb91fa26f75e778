/* SPDX-License-Identifier: Apache-2.0 */
/* Traces on one node.  The spans of a test are a line of text, with the
 * children of each in brackets: ">a" calls "a", "<a" answers it, "~a" handles a
 * cast. */
#include "actor/trace/spans.h"
#include "tests/lib/check.h"
#include "tests/lib/host.h"

#define PARENT "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"

static struct host host;
static ht_node *node;
static ht_ref plain, waiter;
static char logged[512], seen[HT_TRACEPARENT_BYTES];
static unsigned lines, loops;

/* ---- an actor that does what its variant says --------------------------- */

static void cast(ht_ref to, const char *variant)
{
    CHECK_OK(ht_cast(node, to, variant, NULL, 0));
}

static void on_reply(ht_actor *, const ht_reply *, void *)
{
    cast(plain, "replied");
}

static void work(void *arg)
{
    cast(plain, arg);
}

static void done(ht_actor *, void *)
{
    cast(plain, "done");
}

static ht_err on_timer(ht_actor *self, const ht_event *event)
{
    ht_call call = {(uintptr_t)event->u.timer.arg};

    cast(plain, "outside");
    ht_trace_resume(self, call);
    cast(plain, "resumed");
    return ht_reply_ok(self, call, NULL, 0);
}

static ht_err wait_twice(ht_actor *self)
{
    const ht_msg *msg;
    ht_reply reply;
    ht_call call;

    CHECK_OK(ht_call_wait(node, plain, "slow", NULL, 0, 0, &reply));
    cast(plain, "waited");
    CHECK_OK(ht_receive(self, 0, &msg, &call));
    cast(plain, "received");
    return HT_OK;
}

static ht_err handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const char *what = ht_msg_variant(msg);
    ht_trace trace = ht_trace_current();
    ht_timer_id timer;
    ht_stream stream;

    ht_trace_format(&trace, seen);
    if (strncmp(what, "call ", 5) == 0) {
        return ht_call_async(self, plain, what + 5, NULL, 0, 0, on_reply, NULL,
                             NULL);
    }
    if (strcmp(what, "slow") == 0) {
        return ht_timer_start(self, 100, 0, (void *)(uintptr_t)call.id, &timer);
    }
    if (strcmp(what, "forward") == 0) {
        ht_trace_set(NULL); /* as in a later callback */
        return ht_forward(self, call, &(ht_dest){.ref = plain}, "x", NULL, 0);
    }
    if (strcmp(what, "retry") == 0) {
        return ht_ask_async(self, &(ht_dest){.ref = plain, .tries = 2}, "busy",
                            NULL, 0, on_reply, NULL, NULL);
    }
    if (strcmp(what, "busy") == 0) {
        return ht_reply_error(self, call, HT_EOVERLOAD, NULL);
    }
    if (strcmp(what, "stream") == 0) {
        CHECK_OK(ht_stream_open(node, &(ht_dest){.ref = plain}, "slow", NULL, 0,
                                &stream));
        return ht_stream_next_async(self, stream, 0, on_reply, NULL, NULL);
    }
    if (strcmp(what, "stash") == 0 && loops++ < 2) {
        CHECK_OK(ht_stash(self, msg, call));
        cast(waiter, "stashed");
        return HT_OK;
    }
    ht_unstash(self);
    if (strcmp(what, "block") == 0) {
        return ht_block(self, work, done, NULL, (char *)"work");
    }
    if (strcmp(what, "loop") == 0 && ++loops < 1000) {
        cast(plain, what);
    }
    (void)ht_reply_ok(self, call, NULL, 0);
    return strcmp(what, "wait") == 0 ? wait_twice(self) : HT_OK;
}

static ht_err init(ht_actor *, void *)
{
    CHECK(ht_trace_current().hops == 0);
    return HT_OK;
}

static const ht_behavior behavior = {
    .init = init, .handle = handle, .on_event = on_timer};

/* ---- the node and its spans --------------------------------------------- */

static void on_log(ht_log_level, const char *id, const char *text, void *)
{
    snprintf(logged, sizeof logged, "%s %s", id, text);
    lines++;
}

static void start(uint32_t one_in, uint32_t slow_ms)
{
    struct hti_rt_config config = host_config(&host, "a@test");

    hti_log_init(&config.log, on_log, NULL, HT_LOG_WARN);
    CHECK_OK(host_start(&host, &config));
    node = host.node;
    lines = loops = 0;
    CHECK_OK(hti_spans_configure(
        node, &(struct hti_trace_config){one_in, slow_ms, NULL, 0}));
    CHECK_OK(ht_spawn(node,
                      &(ht_actor_spec){.name = "plain", .behavior = &behavior},
                      &plain));
    CHECK_OK(ht_spawn(
        node, &(ht_actor_spec){.behavior = &behavior, .waits = true}, &waiter));
}

static int teardown(void **)
{
    ht_trace_set(NULL);
    host_free(&host);
    return 0;
}

static ht_span spans[HTI_SPANS_KEPT_MAX];
static size_t count;

/* Only the first ones are copied. */
static size_t take_spans(void)
{
    ht_span *span;

    host_advance(&host, 1000);
    for (count = 0; (span = hti_spans_take(node)) != NULL; count++) {
        if (count < HTI_SPANS_KEPT_MAX) {
            spans[count] = *span;
        }
        hti_span_free(span);
    }
    return count;
}

static void print_children(FILE *out, const ht_trace *parent)
{
    for (const ht_span *s = spans; s < spans + count; s++) {
        if (memcmp(&s->parent, parent, offsetof(ht_trace, flags)) == 0) {
            fprintf(out, "%c%s(", " *<> ~"[s->kind], s->method);
            print_children(out, &s->context);
            fprintf(out, ")");
        }
    }
}

static void expect(const char *want)
{
    char text[512] = "";
    FILE *out = fmemopen(text, sizeof text, "w");

    take_spans();
    print_children(out, &(ht_trace){});
    fclose(out);
    assert_string_equal(text, want);
}

static void cast_in_span(const char *name, ht_ref to, const char *variant)
{
    ht_span *span = ht_span_begin(node, name);

    cast(to, variant);
    ht_span_end(span, HT_OK);
    CHECK(ht_trace_current().hops == 0);
}

/* ---- tests -------------------------------------------------------------- */

TEST_WITH(test_traceparent, NULL, NULL)
{
    static const char *const wrong[] = {
        NULL,
        PARENT "-",
        PARENT "0",
        PARENT " ",
        "ff-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
        "00-4BF92F3577B34DA6A3CE929D0E0E4736-00f067aa0ba902b7-01",
        "00-00000000000000000000000000000000-00f067aa0ba902b7-01",
        "00-4bf92f3577b34da6a3ce929d0e0e4736-0000000000000000-01",
        "00_4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"};
    char text[HT_TRACEPARENT_BYTES];
    ht_trace trace;

    CHECK_OK(ht_trace_parse(
        "cc-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-ff-more",
        &trace));
    CHECK(trace.flags == HT_TRACE_SAMPLED);
    assert_string_equal(ht_trace_format(&trace, text), PARENT);
    for (size_t len = strlen(text); len-- > 0;) {
        text[len] = '\0';
        CHECK_ERR(ht_trace_parse(text, &trace), HT_EINVAL);
    }
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        CHECK_ERR(ht_trace_parse(wrong[i], &trace), HT_EINVAL);
    }
}

TEST(test_a_trace_continues_in_later_callbacks)
{
    start(1, 0);
    cast_in_span("a", plain, "call slow");
    cast(plain, "other");
    expect("*a(~call slow(>slow(<slow(~resumed()))~replied()))");
    cast_in_span("b", plain, "block");
    expect("*b(~block(~work()~done()))");
    /* The trace that a call begins ends with it. */
    cast(plain, "call x");
    expect(">x(<x())");
}

TEST(test_a_trace_continues_after_a_wait)
{
    start(1, 0);
    cast_in_span("a", waiter, "wait");
    cast_in_span("b", waiter, "next");
    cast(plain, "other");
    expect("*a(~wait(>slow(<slow(~resumed()))~waited()))*b(~received())");
}

TEST(test_forwards_retries_and_streams)
{
    start(1, 99);
    cast(plain, "call forward");
    expect(">forward(<forward(<x()))");
    cast(plain, "retry");
    expect(">busy(>busy(<busy())>busy(<busy()))");
    cast_in_span("a", plain, "stream");
    expect("*a(~stream(>slow(<slow(~resumed()))~replied()))");
    CHECK(lines == 0);
}

static ht_err
on_batch(ht_actor *, const ht_msg *const *, const ht_call *, size_t)
{
    cast(plain, "batched");
    return HT_OK;
}

TEST(test_stash_and_batch)
{
    static const ht_behavior batches = {.handle_batch = on_batch};
    ht_ref ref;

    start(1, 0);
    cast_in_span("a", plain, "stash");
    cast_in_span("b", plain, "stash");
    host_run(&host);
    cast(plain, "x");
    expect("*a(~stash(~stashed()~stash()))*b(~stash(~stashed()~stash()))");
    CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &batches}, &ref));
    cast_in_span("c", ref, "x");
    cast(ref, "x");
    expect("*c(~batched())");
}

TEST(test_a_node_with_tracing_off_passes_the_trace_on)
{
    ht_trace trace;

    CHECK_OK(ht_trace_parse(PARENT, &trace));
    ht_trace_set(&trace);
    start(0, 0);
    cast(plain, "call slow");
    CHECK(take_spans() == 0);
    assert_string_equal(seen, PARENT);
    ht_trace_set(NULL);
    CHECK(ht_span_begin(node, "a") == NULL);
}

TEST(test_a_trace_is_sampled_as_a_whole)
{
    start(10, 0);
    for (unsigned i = 0; i < 1000; i++) {
        cast_in_span("a", plain, "call x");
        CHECK(take_spans() == 0 || count == 5);
        loops += count > 0;
    }
    assert_in_range(loops, 50, 150);
}

TEST(test_slow_calls)
{
    char want[256], text[HT_TRACEPARENT_BYTES];

    start(UINT32_MAX, 99);
    cast(plain, "call x");
    cast(plain, "call slow");
    expect(">slow()");
    snprintf(want, sizeof want,
             "HT-CALL-SLOW actor=plain method=slow ms=100 err=HT_OK "
             "trace=%.32s left_out=0",
             ht_trace_format(&spans[0].context, text) + 3);
    assert_string_equal(logged, want);
    host_advance(&host, HTI_LOG_PAUSE_MS_MAX);
    for (unsigned i = 0; i < 100; i++) {
        cast(plain, "call slow");
    }
    CHECK(take_spans() == 100 && lines == 11);
}

TEST(test_the_end_of_an_actor_ends_its_spans)
{
    start(1, 0);
    cast(plain, "call slow");
    host_run(&host);
    CHECK_OK(ht_kill(node, plain));
    expect(">slow(<slow())");
    CHECK(spans[0].result == HT_ECANCELLED && spans[1].result == HT_ENOPROC);
}

TEST(test_limits)
{
    const ht_trace kept = {{1}, {1}, HT_TRACE_SAMPLED | HTI_TRACE_KEPT, 1};

    start(1, 0);
    cast_in_span("a", plain, "loop");
    CHECK(take_spans() == UINT8_MAX && loops == 1000);
    ht_trace_set(&kept);
    for (unsigned i = 0; i < HTI_SPANS_QUEUED_MAX + 10; i++) {
        ht_span_end(ht_span_begin(node, "a"), HT_OK);
    }
    CHECK(take_spans() == HTI_SPANS_QUEUED_MAX);
    CHECK(hti_spans_copy_kept(node, kept.trace_id, spans) ==
          HTI_SPANS_KEPT_MAX);
}

CHECK_MAIN(NULL, teardown)
