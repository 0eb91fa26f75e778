/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_text.c - whatever a string holds, it writes no line and no pair of its
 * own into a log; and a target or a traceparent is read as what it would be
 * written as.
 */
#include <hardtack/trace.h>
#include <stdlib.h>
#include <string.h>

#include "base/report/log.h"
#include "base/text/utf8.h"
#include "tests/fuzz/fuzz.h"

/* Behind the quotes that the string stands in. */
static const char *skip_quoted(const char *text)
{
    require(*text++ == '"');
    while (*text != '"') {
        require(*text != '\0');
        text += *text == '\\' ? 2 : 1;
    }
    return text + 1;
}

static void on_line(ht_log_level, const char *, const char *text, void *)
{
    require(hti_utf8_printable(text, strlen(text)));
    require(strncmp(text, "a=", 2) == 0);
    text = skip_quoted(text + 2);
    require(strncmp(text, " b=", 3) == 0);
    text += 3;
    text = *text == '"' ? skip_quoted(text) : text + strcspn(text, " \"\\=");
    require(strcmp(text, " c=1") == 0);
}

static void check_target(const char *text)
{
    ht_target target;

    if (ht_target_parse(&target, text) != NULL) {
        return;
    }
    require(target.name[0] != '\0' &&
            strcmp(text + strlen(text) - strlen(target.name), target.name) ==
                0);
    require((target.kind == HT_TARGET_NODE) == (target.node[0] != '\0'));
    require(strncmp(text, target.node, strlen(target.node)) == 0);
}

static void check_traceparent(const char *text)
{
    char again[HT_TRACEPARENT_BYTES];
    ht_trace trace;

    if (ht_trace_parse(text, &trace) == HT_OK) {
        /* All but version and flags. */
        require(memcmp(ht_trace_format(&trace, again) + 2, text + 2,
                       sizeof again - 5) == 0);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = malloc(size + 1);
    struct hti_log log;

    require(text != NULL);
    memcpy(text, data, size);
    text[size] = '\0';
    hti_log_init(&log, on_line, NULL, 0);
    hti_log(&log, HT_LOG_INFO, "HT-FUZZ", "a=\"%s\" b=%s c=%d", text, text, 1);
    check_target(text);
    check_traceparent(text);
    free(text);
    return 0;
}
