/* SPDX-License-Identifier: Apache-2.0 */
/* test_trace_state.c - the tracestate of a trace, and the attributes of a span.
 */
#include "actor/trace/span_bytes.h"
#include "actor/trace/state.h"
#include "tests/lib/check.h"
#include "tests/lib/host.h"

static ht_trace trace_with(uint32_t number, const char *state)
{
    ht_trace trace;

    CHECK_OK(ht_trace_parse(
        "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01", &trace));
    hti_put_be(trace.trace_id, number, 4);
    CHECK_OK(ht_trace_set_state(&trace, state));
    return trace;
}

static const char *state_of(ht_trace trace)
{
    static char text[HT_TRACESTATE_BYTES];

    return ht_trace_state(&trace, text);
}

TEST(test_syntax)
{
    static const char *const wrong[] = {"a",          "a=",   "=1",    "A=1",
                                        "@a=1",       "a =1", "a=1=2", "a=\n",
                                        "a=\xc3\xa4", "a=1,b"};
    ht_trace trace = trace_with(1, " ,a=1 ,\t0@b/*= x y,,a=2");
    char many[400] = "";

    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        assert_int_equal(ht_trace_set_state(&trace, wrong[i]), HT_EINVAL);
    }
    assert_string_equal(state_of(trace), "a=1,0@b/*= x y");
    for (int i = 1; i <= 33; i++) {
        snprintf(many + strlen(many), 10, "k%d=1,", i);
        assert_int_equal(ht_trace_set_state(&trace, many),
                         i <= 32 ? HT_OK : HT_EINVAL);
    }
    CHECK_OK(ht_trace_set_state(&trace, NULL));
    assert_int_equal(trace.flags, HT_TRACE_SAMPLED);
    assert_int_equal(ht_trace_set_state(&(ht_trace){}, "a=1"), HT_EINVAL);
}

TEST(test_long_members_go_first)
{
    char text[1024], wanted[1024];

    snprintf(text, sizeof text, "a=%0254d,b=%0253d", 0, 0);
    assert_string_equal(state_of(trace_with(2, text)), text);
    snprintf(text, sizeof text, "a=%0254d,b=%0253d,c=1", 0, 0);
    snprintf(wanted, sizeof wanted, "a=%0254d,c=1", 0);
    assert_string_equal(state_of(trace_with(2, text)), wanted);
}

TEST(test_a_held_trace_keeps_its_own_state)
{
    ht_trace first = trace_with(3, "a=first");
    struct hti_trace_state *held = hti_trace_state_hold(&first);
    char text[16];

    for (int i = 0; i < 200; i++) {
        snprintf(text, sizeof text, "a=%d", i);
        assert_string_equal(state_of(trace_with(3, text)), text);
    }
    assert_string_equal(state_of(first), "a=first");
    hti_trace_state_release(held);
}

/* Release 0.2.0 passes the flags on, but not the text. */
TEST(test_between_processes)
{
    ht_trace trace = trace_with(4, "a=1"), room;
    uint8_t bytes[HTI_TRACE_ENCODED_MAX];
    size_t len = hti_trace_encode(&trace, bytes);

    assert_int_equal(len, 29);
    assert_int_equal(bytes[24], HT_TRACE_SAMPLED);
    assert_string_equal(
        state_of(*hti_trace_decode((ht_bytes){bytes, len}, &room)), "a=1");
    assert_string_equal(
        state_of(*hti_trace_decode((ht_bytes){bytes, len - 1}, &room)), "");
    assert_string_equal(
        state_of(*hti_trace_decode((ht_bytes){&trace, sizeof trace}, &room)),
        "");
    assert_null(hti_trace_decode((ht_bytes){bytes, 25}, &room));
}

TEST(test_span)
{
    ht_trace held = trace_with(5, "a=held"), idle = trace_with(6, "a=idle");
    static struct host host;
    struct hti_rt_config config = host_config(&host, "a@test");
    ht_node *node;
    struct hti_bytes bytes = {};
    ht_span *span;

    CHECK_OK(host_start(&host, &config));
    node = host.node;
    CHECK_OK(
        hti_spans_configure(node, &(struct hti_trace_config){.one_in = 1}));
    (void)ht_trace_set(&held);
    span = ht_span_begin(node, "query");
    for (uint32_t i = 0; i < HTI_TRACE_STATES_IDLE_MAX; i++) {
        (void)trace_with(100 + i, "a=1");
    }
    assert_string_equal(state_of(ht_trace_set(NULL)), "a=held");
    assert_string_equal(state_of(idle), "");

    assert_true(ht_span_is_exported(span));
    ht_span_set_kind(span, HT_SPAN_CLIENT);
    ht_span_set_text(span, "rows", "none");
    ht_span_set_text(span, "db", "a\nb");
    ht_span_set_number(span, "rows", -7);
    ht_span_end(span, HT_OK);
    span = hti_spans_take(node);

    /* It is checked after its way from a subprocess to the parent. */
    hti_span_encode(span, &bytes);
    for (size_t len = 0; len <= bytes.len; len++) {
        ht_span *copy;

        if (hti_span_decode(node, (ht_bytes){bytes.data, len}, &copy) ==
            HT_OK) {
            hti_span_free(span);
            span = copy;
        }
    }
    hti_bytes_fini(&bytes);
    assert_string_equal(span->method, "query");
    assert_string_equal(hti_trace_state_text(span->state), "a=held");
    assert_int_equal(span->exported_kind, HT_SPAN_CLIENT);
    assert_true(span->attributes->is_number);
    assert_string_equal(span->attributes->value, "-7");
    assert_string_equal(span->attributes->next->value, "a?b");
    assert_null(span->attributes->next->next);
    hti_span_free(span);
    host_free(&host);
}

CHECK_MAIN(NULL, NULL)
