/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_trace_text.c - the texts of tracing: a tracestate survives its way to
 * another process, and no header or URL can break a request's lines.
 *
 * Input: texts with a NUL between them.  Each in turn becomes the tracestate of
 * one trace, is added to one list of headers, and is read as a URL. */
#include <stdlib.h>
#include <string.h>

#include "actor/trace/state.h"
#include "node/http/url.h"
#include "node/telemetry/otlp_pairs.h"
#include "tests/fuzz/fuzz.h"

static void try_state(ht_trace *trace, const char *text)
{
    char before[HT_TRACESTATE_BYTES], now[HT_TRACESTATE_BYTES];
    uint8_t bytes[HTI_TRACE_ENCODED_MAX];
    ht_trace room;

    (void)ht_trace_state(trace, before);
    if (ht_trace_set_state(trace, text) == HT_OK) {
        (void)ht_trace_state(trace, before);
    }
    (void)ht_trace_state(
        hti_trace_decode((ht_bytes){bytes, hti_trace_encode(trace, bytes)},
                         &room),
        now);
    if (strcmp(before, now) != 0 || strpbrk(now, "\r\n") != NULL) {
        abort();
    }
}

static void try_headers(struct hti_pairs *headers,
                        const char *text,
                        enum hti_pairs_form form)
{
    size_t before = headers->count;

    if (hti_pairs_parse(headers, text, form) != HT_OK &&
        headers->count != before) {
        abort();
    }
    for (size_t i = before; i < headers->count; i++) {
        if (strpbrk(headers->at[i].key, "\r\n: ") != NULL ||
            strpbrk(headers->at[i].value, "\r\n") != NULL) {
            abort();
        }
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ht_trace trace = {.trace_id = {1}, .hops = 1};
    struct hti_pairs headers = {.count = 0};
    char *all = calloc(1, size + 1);
    struct hti_url url;

    if (all != NULL && size > 0) {
        memcpy(all, data, size);
    }
    for (size_t at = 0; all != NULL && at < size; at += strlen(all + at) + 1) {
        try_state(&trace, all + at);
        try_headers(&headers, all + at, HTI_PAIRS_HEADERS);
        try_headers(&headers, all + at, HTI_PAIRS_HEADER_LINES);
        if (hti_url_parse(all + at, &url) &&
            (url.target[0] != '/' || url.port > 65535 ||
             strpbrk(url.target, "\r\n ") != NULL ||
             strpbrk(url.host, "\r\n ") != NULL)) {
            abort();
        }
    }
    hti_pairs_fini(&headers);
    free(all);
    return 0;
}
