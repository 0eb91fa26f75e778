/* SPDX-License-Identifier: Apache-2.0 */
/* traceparent.c - reads and writes a trace context as text.  The format is
 * VERSION-TRACEID-SPANID-FLAGS, as section 3.2 of W3C Trace Context defines
 * it. */
#include <hardtack/trace.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "base/report/explanation.h"

#define VERSION_INVALID 0xff

/* Decodes `len` bytes from lowercase hex, and advances *text past them and past
 * the following '-', if there is one. */
static bool read_hex_field(const char **text, uint8_t *ret, size_t len)
{
    const char *begin = *text;

    if (strspn(begin, "0123456789abcdef") != 2 * len) {
        return false;
    }
    *text += 2 * len + (begin[2 * len] == '-');
    return sodium_hex2bin(ret, len, begin, 2 * len, NULL, NULL, NULL) == 0;
}

static bool read_hex_id(const char **text, uint8_t *ret, size_t len)
{
    return read_hex_field(text, ret, len) && !sodium_is_zero(ret, len);
}

ht_err ht_trace_parse(const char *text, ht_trace *ret_trace)
{
    ht_trace trace = {.hops = UINT8_MAX};
    uint8_t version;

    if (text == NULL || !read_hex_field(&text, &version, 1) ||
        version == VERSION_INVALID ||
        !read_hex_id(&text, trace.trace_id, sizeof trace.trace_id) ||
        !read_hex_id(&text, trace.span_id, sizeof trace.span_id) ||
        !read_hex_field(&text, &trace.flags, 1)) {
        return hti_unexplained(HT_EINVAL);
    }
    /* Version 0 must end here, but later versions may have more fields. */
    if (text[-1] == '-' ? version == 0 : text[0] != '\0') {
        return hti_unexplained(HT_EINVAL);
    }
    trace.flags &= HT_TRACE_SAMPLED;
    *ret_trace = trace;
    return HT_OK;
}

char *ht_trace_format(const ht_trace *trace, char text[HT_TRACEPARENT_BYTES])
{
    char id[2 * sizeof trace->trace_id + 1],
        span[2 * sizeof trace->span_id + 1];

    text[0] = '\0';
    if (trace->hops != 0) {
        sodium_bin2hex(id, sizeof id, trace->trace_id, sizeof trace->trace_id);
        sodium_bin2hex(span, sizeof span, trace->span_id,
                       sizeof trace->span_id);
        snprintf(text, HT_TRACEPARENT_BYTES, "00-%s-%s-0%d", id, span,
                 trace->flags & HT_TRACE_SAMPLED);
    }
    return text;
}
