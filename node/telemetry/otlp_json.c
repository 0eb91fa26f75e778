/* SPDX-License-Identifier: Apache-2.0 */
/* otlp_json.c - writes trace spans in OTLP's JSON encoding.  See
 * otlp_json.h. */
#include "node/telemetry/otlp_json.h"

#include <sodium.h>
#include <stdio.h>

#include "actor/trace/spans.h"
#include "actor/trace/state.h"
#include "base/data/mem.h"
#include "base/text/utf8.h"
#include "node/server/server.h"

static void put(struct hti_bytes *out, const char *json)
{
    hti_bytes_put(out, json, strlen(json));
}

/* Writes the contents of a JSON string.  All our strings are printable UTF-8,
 * so only quotes and backslashes need escaping. */
static void put_escaped(struct hti_bytes *out, const char *text)
{
    while (*text != '\0') {
        size_t len = strcspn(text + 1, "\"\\") + 1;

        if (*text == '"' || *text == '\\') {
            put(out, "\\");
        }
        hti_bytes_put(out, text, len);
        text += len;
    }
}

static void
put_text(struct hti_bytes *out, const char *before, const char *text)
{
    put(out, before);
    put(out, "\"");
    put_escaped(out, text);
    put(out, "\"");
}

static void
put_id(struct hti_bytes *out, const char *before, const uint8_t *id, size_t len)
{
    char hex[33];

    put_text(out, before, sodium_bin2hex(hex, sizeof hex, id, len));
}

/* Writes a comma before an array element, unless it is the first one. */
static void put_comma(struct hti_bytes *out)
{
    if (!out->failed && out->data[out->len - 1] != '[') {
        put(out, ",");
    }
}

/* Writes a key-value attribute.  The value is always quoted, even if it is a
 * number, because protobuf's JSON encoding represents 64-bit integers as
 * strings. */
static void put_pair(struct hti_bytes *out,
                     const char *key,
                     const char *type,
                     const char *value)
{
    put_comma(out);
    put_text(out, "{\"key\":", key);
    put_text(out, ",\"value\":{", type);
    put_text(out, ":", value);
    put(out, "}}");
}

static void
put_attribute(struct hti_bytes *out, const char *key, const char *value)
{
    if (value[0] != '\0') {
        put_pair(out, key, "stringValue", value);
    }
}

/* Writes the span's name, in the form ACTOR/METHOD.  For an entity, we use only
 * its type and omit its id, because collectors index span names. */
static void put_name(struct hti_bytes *out, const ht_span *span)
{
    char name[2 * HTI_SPAN_TEXT_BYTES];
    int len = (int)strcspn(span->actor, "/");

    (void)hti_utf8_format(name, sizeof name, "%.*s%s%s", len, span->actor,
                          len > 0 ? "/" : "",
                          span->method[0] != '\0' ? span->method : "message");
    put_text(out, ",\"name\":", name);
}

/* Writes a span's RPC attributes.  rpc.service is the actor's name or the
 * entity's type.  We write both rpc.system and rpc.system.name, because
 * OpenTelemetry renamed that attribute and a collector may know only one of the
 * two. */
static void put_rpc_attributes(struct hti_bytes *out, const ht_span *span)
{
    const char *at = strchr(span->to_node, '@');
    char service[HTI_SPAN_TEXT_BYTES];

    (void)hti_utf8_copy(service, sizeof service, span->actor,
                        strcspn(span->actor, "/"));
    put_attribute(out, "rpc.system", "hardtack");
    put_attribute(out, "rpc.method", span->method);
    put_attribute(out, "hardtack.actor", span->actor);
    put_attribute(out, "hardtack.node", span->to_node);
    put_attribute(out, "rpc.system.name", "hardtack");
    put_attribute(out, "rpc.service", service);
    put_attribute(out, "server.address", at != NULL ? at + 1 : "");
    if (span->kind != HTI_SPAN_CAST) {
        put_attribute(out, "rpc.response.status_code",
                      ht_errname(span->result));
    }
}

/* A refusal is the answer of a handler that has worked. */
static bool has_failed(const ht_span *span)
{
    return span->result != HT_OK && span->result != HT_EREFUSED;
}

static void put_attributes(struct hti_bytes *out, const ht_span *span)
{
    bool lacks_error = has_failed(span);

    put(out, ",\"attributes\":[");
    if (span->kind != HTI_SPAN_OWN) {
        put_rpc_attributes(out, span);
    }
    for (const struct hti_span_attribute *a = span->attributes; a != NULL;
         a = a->next) {
        put_pair(out, a->key, a->is_number ? "intValue" : "stringValue",
                 a->value);
        lacks_error = lacks_error && strcmp(a->key, "error.type") != 0;
    }
    if (lacks_error) {
        put_attribute(out, "error.type", ht_errname(span->result));
    }
    put(out, "]");
}

static void
put_span(struct hti_bytes *out, const ht_span *span, uint64_t offset)
{
    const ht_trace *context = &span->context;
    char numbers[128];

    put_comma(out);
    put_id(out, "{\"traceId\":", context->trace_id, sizeof context->trace_id);
    put_id(out, ",\"spanId\":", context->span_id, sizeof context->span_id);
    if (!hti_span_is_root(span)) {
        put_id(out, ",\"parentSpanId\":", span->parent.span_id,
               sizeof context->span_id);
    }
    if (span->state != NULL) {
        put_text(out, ",\"traceState\":", hti_trace_state_text(span->state));
    }
    put_name(out, span);
    snprintf(numbers, sizeof numbers,
             ",\"kind\":%d,\"startTimeUnixNano\":\"%llu\","
             "\"endTimeUnixNano\":\"%llu\"",
             (int)span->exported_kind,
             (unsigned long long)span->begin_ns + offset,
             (unsigned long long)span->end_ns + offset);
    put(out, numbers);
    put_attributes(out, span);
    if (has_failed(span)) {
        put_text(out, ",\"status\":{\"code\":2,\"message\":",
                 ht_errname(span->result));
        put(out, "}");
    }
    put(out, "}");
}

unsigned hti_otlp_take_batch(ht_node *node,
                             const struct hti_pairs *resource,
                             struct hti_bytes *out)
{
    uint64_t offset = hti_wall_offset_ns(node);
    unsigned count = 0;
    ht_span *span;

    out->len = 0;
    out->failed = false;
    put(out, "{\"resourceSpans\":[{\"resource\":{\"attributes\":[");
    for (size_t i = 0; i < resource->count; i++) {
        put_attribute(out, resource->at[i].key, resource->at[i].value);
    }
    put(out, "]},\"scopeSpans\":[{\"scope\":{\"name\":\"hardtack\","
             "\"version\":\"" HT_VERSION "\"},\"spans\":[");
    for (;
         count < HTI_OTLP_BATCH_SPANS && (span = hti_spans_take(node)) != NULL;
         count++) {
        put_span(out, span, offset);
        hti_span_free(span);
    }
    put(out, "]}]}]}");
    return count;
}
