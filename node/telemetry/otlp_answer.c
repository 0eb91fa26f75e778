/* SPDX-License-Identifier: Apache-2.0 */
/* otlp_answer.c - minimal parsers for the JSON body and the Retry-After header
 * of a collector's response.  See otlp_answer.h. */
#include "node/telemetry/otlp_answer.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/text/utf8.h"

/* ---- JSON --------------------------------------------------------------- */

struct json {
    const char *at, *end;
};

static bool is_one_of(const struct json *j, const char *set)
{
    return j->at < j->end && *j->at != '\0' && strchr(set, *j->at) != NULL;
}

/* Skips whitespace, then consumes `c` if it is the next character.  Returns
 * whether it was. */
static bool consume(struct json *j, char c)
{
    while (is_one_of(j, " \t\r\n")) {
        j->at++;
    }
    if (j->at == j->end || *j->at != c) {
        return false;
    }
    j->at++;
    return true;
}

/* Consumes the rest of a string after its opening quote.  Returns the string's
 * contents, with escape sequences left undecoded. */
static struct json consume_string(struct json *j)
{
    struct json text = {j->at, j->at};

    while (j->at < j->end && *j->at != '"') {
        j->at += *j->at == '\\' && j->end - j->at > 1 ? 2 : 1;
    }
    text.end = j->at;
    (void)consume(j, '"');
    return text;
}

/* Skips a JSON value, stopping at the comma or closing bracket that follows
 * it. */
static void skip_value(struct json *j)
{
    size_t depth = 0;

    while (j->at < j->end && (depth > 0 || !is_one_of(j, ",]}"))) {
        depth += is_one_of(j, "[{");
        depth -= is_one_of(j, "]}");
        if (*j->at++ == '"') {
            (void)consume_string(j);
        }
    }
}

static bool equals(struct json text, const char *word)
{
    return (size_t)(text.end - text.at) == strlen(word) &&
           memcmp(text.at, word, strlen(word)) == 0;
}

/* Looks up a member of the JSON object at `j`.  Returns the text starting at
 * the member's value, or an empty range if it is not found.  OTLP specifies the
 * camel-case `name`, but we also accept schema_name, the spelling in the .proto
 * file, because protobuf libraries can emit that too. */
static struct json
member(struct json j, const char *name, const char *schema_name)
{
    for (bool more = consume(&j, '{'); more && consume(&j, '"');
         more = consume(&j, ',')) {
        struct json key = consume_string(&j);

        if (consume(&j, ':') &&
            (equals(key, name) || equals(key, schema_name))) {
            return j;
        }
        skip_value(&j);
    }
    return (struct json){j.end, j.end};
}

/* Parses a non-negative integer.  It may be quoted, as is usual for 64-bit
 * integers in protobuf's JSON encoding. */
static uint64_t read_count(struct json j)
{
    uint64_t count = 0;

    (void)consume(&j, '"');
    for (; is_one_of(&j, "0123456789") && count < UINT32_MAX; j.at++) {
        count = 10 * count + (uint64_t)(*j.at - '0');
    }
    return count;
}

/* Decodes the escape sequence that follows a backslash.  The result is destined
 * for a log line, so escapes such as \n become a space, and \u escapes other
 * than printable ASCII become a question mark. */
static char decode_escape(struct json *j)
{
    char c = *j->at++, digits[5] = "";
    unsigned long code;

    if (c != 'u') {
        return strchr("\"\\/", c) != NULL && c != '\0' ? c : ' ';
    }
    for (size_t i = 0; i < 4 && is_one_of(j, "0123456789abcdefABCDEF"); i++) {
        digits[i] = *j->at++;
    }
    code = strtoul(digits, NULL, 16);
    return (char)(code >= ' ' && code < 0x7f ? code : '?');
}

/* Decodes the JSON string at `j` into ret->message.  Does nothing if the value
 * is not a string. */
static void read_message(struct json j, struct hti_otlp_answer *ret)
{
    /* This buffer is slightly larger than ret->message, so that hti_utf8_copy()
     * can truncate at a character boundary. */
    char plain[sizeof(ret->message) + 4];
    struct json text;
    size_t len = 0;

    if (!consume(&j, '"')) {
        return;
    }
    text = consume_string(&j);
    while (text.at < text.end && len < sizeof(plain)) {
        char c = *text.at++;

        if (c == '\\' && text.at < text.end) {
            c = decode_escape(&text);
        }
        plain[len++] = c;
    }
    (void)hti_utf8_copy(ret->message, sizeof(ret->message), plain, len);
}

void hti_otlp_read_answer(ht_bytes body, struct hti_otlp_answer *ret)
{
    const char *text = body.len > 0 ? body.data : "";
    const struct json whole = {text, text + body.len};
    const struct json part = member(whole, "partialSuccess", "partial_success");

    *ret = (struct hti_otlp_answer){
        .rejected_spans =
            read_count(member(part, "rejectedSpans", "rejected_spans"))};
    read_message(member(whole, "message", "message"), ret);
    read_message(member(part, "errorMessage", "error_message"), ret);
}

/* ---- Retry-After -------------------------------------------------------- */

/* Parses a date such as "Sun, 06 Nov 1994 08:49:37 GMT" into Unix time.
 * Returns 0 for any other format.  We match the month name ourselves, because
 * strptime() would expect it in the language of the program's locale. */
static int64_t read_date(const char *text)
{
    static const char months[] = "JanFebMarAprMayJunJulAugSepOctNovDec";
    const char *comma = strchr(text, ',');
    struct tm tm = {};

    text = comma != NULL ? strptime(comma, ", %d ", &tm) : NULL;
    for (size_t i = 0; text != NULL && i < 12; i++) {
        if (strncmp(text, months + 3 * i, 3) == 0) {
            text = strptime(text + 3, " %Y %H:%M:%S GMT", &tm);
            tm.tm_mon = (int)i;
            return text != NULL ? (int64_t)timegm(&tm) : 0;
        }
    }
    return 0;
}

uint32_t hti_otlp_retry_after_ms(const char *value, int64_t now_s)
{
    int64_t seconds;

    if (value == NULL) {
        return 0;
    }
    seconds = value[strspn(value, "0123456789")] == '\0'
                  ? strtoll(value, NULL, 10)
                  : read_date(value) - now_s;
    if (seconds <= 0) {
        return 0;
    }
    return seconds < HTI_OTLP_PAUSE_MS_MAX / 1000 ? (uint32_t)seconds * 1000
                                                  : HTI_OTLP_PAUSE_MS_MAX;
}
