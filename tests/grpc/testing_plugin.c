/* SPDX-License-Identifier: Apache-2.0 */
/* testing_plugin.c - the actors that the tests of gRPC call (testing.proto).
 * The plugin's argument is the name of the probe, which also joins the group
 * "probes".  Without an argument, it spawns "probe" and "interop". */
#include <hardtack.h>
#include <hardtack/plugin.h>
#include <hardtack/trace.h>
#include <stdlib.h>
#include <string.h>

#include "testing.pb-c.h"

#define T(name) Grpc__Testing__##name

static uint8_t zeros[4 << 20];

static ProtobufCBinaryData filling(uint32_t size)
{
    return (ProtobufCBinaryData){size < sizeof(zeros) ? size : sizeof(zeros),
                                 zeros};
}

/* ---- TestService --------------------------------------------------------- */

static void empty_call(T(TestService_Service) *,
                       const T(Empty) * in,
                       T(Empty_Closure) reply,
                       void *call)
{
    reply(in, call);
}

static void unary_call(T(TestService_Service) *,
                       const T(SimpleRequest) * in,
                       T(SimpleResponse_Closure) reply,
                       void *call)
{
    T(SimpleResponse) out = GRPC__TESTING__SIMPLE_RESPONSE__INIT;
    T(Payload) payload = GRPC__TESTING__PAYLOAD__INIT;

    payload.body = filling((uint32_t)in->response_size);
    out.payload = &payload;
    if (in->response_status != NULL) {
        ht_fail(call, HT_EFAILED, in->response_status->message);
    } else {
        reply(&out, call);
    }
}

/* This actor may wait, so ht_service_more() waits for the reader. */
static void streaming_call(T(TestService_Service) *,
                           const T(StreamingOutputCallRequest) * in,
                           T(SimpleResponse_Closure),
                           void *call)
{
    T(SimpleResponse) out = GRPC__TESTING__SIMPLE_RESPONSE__INIT;
    T(Payload) payload = GRPC__TESTING__PAYLOAD__INIT;
    ht_err err = HT_OK;

    out.payload = &payload;
    for (size_t i = 0; err == HT_OK && i < in->n_response_parameters; i++) {
        payload.body = filling((uint32_t)in->response_parameters[i]->size);
        err = ht_service_more(ht_service_call(call), &out.base);
    }
    (void)ht_reply_ok(ht_current(), ht_service_call(call), NULL, 0);
}

/* ---- Probe --------------------------------------------------------------- */

static _Atomic uint32_t open_calls, notes;
static _Atomic uint64_t items;

static void probe__look(T(Probe_Service) *,
                        const T(Order) * in,
                        T(Seen_Closure) reply,
                        void *call)
{
    char parent[HT_TRACEPARENT_BYTES] = "", state[HT_TRACESTATE_BYTES] = "";
    const ht_trace trace = ht_trace_current();
    T(Seen) out = GRPC__TESTING__SEEN__INIT;

    (void)ht_trace_format(&trace, parent);
    (void)ht_trace_state(&trace, state);
    out.node = (char *)ht_node_name(ht_actor_node(ht_current()));
    out.left_ms = ht_call_left_ms(ht_current(), ht_service_call(call));
    out.traceparent = parent;
    out.tracestate = state;
    out.open = open_calls;
    out.notes = notes;
    out.items = items;
    out.filling = filling(in->size);
    reply(&out, call);
}

/* A call of Hold or Count. */
struct job {
    bool counts;
    uint32_t items, size;
    uint64_t sent;
};

static void drop_job(void *arg)
{
    open_calls--;
    free(arg);
}

static void go_on(ht_actor *self, ht_call call, ht_err state, void *arg)
{
    T(Seen) out = GRPC__TESTING__SEEN__INIT;
    struct job *job = arg;

    out.filling = filling(job->size);
    while (state == HT_OK && job->counts) {
        if (job->items != 0 && job->sent == job->items) {
            (void)ht_reply_ok(self, call, NULL, 0);
            return;
        }
        out.items = job->sent + 1;
        state = ht_service_more(call, &out.base);
        job->sent += state == HT_OK;
        items += state == HT_OK;
    }
}

static void begin_job(const T(Order) * in, void *call, bool counts)
{
    struct job *job = malloc(sizeof(*job));

    if (job == NULL) {
        abort();
    }
    *job = (struct job){counts, in->items, in->size, 0};
    open_calls++;
    if (ht_call_watch(ht_current(), ht_service_call(call), go_on, drop_job,
                      job) == HT_OK) {
        go_on(ht_current(), ht_service_call(call), HT_OK, job);
    } else {
        drop_job(job);
    }
}

static void probe__hold(T(Probe_Service) *,
                        const T(Order) * in,
                        T(Seen_Closure),
                        void *call)
{
    begin_job(in, call, false);
}

static void probe__count(T(Probe_Service) *,
                         const T(Order) * in,
                         T(Seen_Closure),
                         void *call)
{
    begin_job(in, call, true);
}

static void probe__fail(T(Probe_Service) *,
                        const T(Order) * in,
                        T(Seen_Closure),
                        void *call)
{
    char *text =
        in->text.len > 0 ? strndup((char *)in->text.data, in->text.len) : NULL;

    if (in->error == HT_OK) {
        (void)ht_actor_fail(ht_current(), text);
    } else {
        ht_fail(call, (ht_err)in->error, text);
    }
    free(text);
}

static void probe__note(T(Probe_Service) *,
                        const T(Order) *,
                        Hardtack__None_Closure,
                        void *)
{
    notes++;
}

/* ---- the plugin ---------------------------------------------------------- */

static ht_err start_interop(ht_node *node)
{
    static const T(TestService_Service)
        service = {.base = GRPC__TESTING__TEST_SERVICE__BASE_INIT,
                   .empty_call = empty_call,
                   .unary_call = unary_call,
                   .streaming_output_call = streaming_call};
    static const ht_behavior behavior = {.handle = ht_serve,
                                         .service = &service.base};
    const ht_actor_spec spec = {
        .name = "interop", .behavior = &behavior, .waits = true};
    ht_err err = ht_service_declare_stream(service.base.descriptor,
                                           "StreamingOutputCall");

    return err != HT_OK ? err : ht_spawn(node, &spec, NULL);
}

static ht_err start(ht_node *node, const char *args)
{
    static const T(Probe_Service) service = GRPC__TESTING__PROBE__INIT(probe__);
    static const ht_behavior behavior = {.handle = ht_serve,
                                         .service = &service.base};
    bool is_named = args != NULL && args[0] != '\0';
    const ht_actor_spec spec = {.name = is_named ? args : "probe",
                                .behavior = &behavior};
    ht_ref ref;
    ht_err err = ht_spawn(node, &spec, &ref);

    if (err == HT_OK) {
        err = ht_group_join(node, NULL, "probes", ref);
    }
    if (err == HT_OK && is_named) { /* It is also the holder of global:NAME. */
        err = ht_group_join(node, HT_GLOBAL_SCOPE, args, ref);
    }
    return err != HT_OK || is_named ? err : start_interop(node);
}

HT_PLUGIN = {HT_PLUGIN_ABI, "testing", start, NULL};
