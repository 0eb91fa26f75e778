/* SPDX-License-Identifier: Apache-2.0 */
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

/* Skips white space, and then takes c if that comes next. */
static bool take(struct json *j, char c)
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

/* Takes the rest of a string whose opening quote was taken, and returns its
 * content with the escapes. */
static struct json take_string(struct json *j)
{
    struct json text = {j->at, j->at};

    while (j->at < j->end && *j->at != '"') {
        j->at += *j->at == '\\' && j->end - j->at > 1 ? 2 : 1;
    }
    text.end = j->at;
    (void)take(j, '"');
    return text;
}

/* Goes on to the comma or the bracket after a value. */
static void skip_value(struct json *j)
{
    size_t depth = 0;

    while (j->at < j->end && (depth > 0 || !is_one_of(j, ",]}"))) {
        depth += is_one_of(j, "[{");
        depth -= is_one_of(j, "]}");
        if (*j->at++ == '"') {
            (void)take_string(j);
        }
    }
}

static bool equals(struct json text, const char *word)
{
    return (size_t)(text.end - text.at) == strlen(word) &&
           memcmp(text.at, word, strlen(word)) == 0;
}

/* Returns the text from the value of an object's member on, or an empty one.
 * OTLP asks for names in camel case, but protobuf's libraries can also write
 * those of the schema. */
static struct json
member(struct json j, const char *name, const char *schema_name)
{
    for (bool more = take(&j, '{'); more && take(&j, '"');
         more = take(&j, ',')) {
        struct json key = take_string(&j);

        if (take(&j, ':') && (equals(key, name) || equals(key, schema_name))) {
            return j;
        }
        skip_value(&j);
    }
    return (struct json){j.end, j.end};
}

/* A number of 64 bits may stand in quotes. */
static uint64_t read_count(struct json j)
{
    uint64_t count = 0;

    (void)take(&j, '"');
    for (; is_one_of(&j, "0123456789") && count < UINT32_MAX; j.at++) {
        count = 10 * count + (uint64_t)(*j.at - '0');
    }
    return count;
}

/* Takes an escape after its backslash.  The text is for a line of the log, so a
 * line break becomes a space, and an escape that is not ASCII a question mark.
 */
static char take_escape(struct json *j)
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

static void read_message(struct json j, struct hti_otlp_answer *ret)
{
    /* It is longer than the result, which is cut between two characters. */
    char plain[sizeof(ret->message) + 4];
    struct json text;
    size_t len = 0;

    if (!take(&j, '"')) {
        return;
    }
    text = take_string(&j);
    while (text.at < text.end && len < sizeof(plain)) {
        char c = *text.at++;

        if (c == '\\' && text.at < text.end) {
            c = take_escape(&text);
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

/* Reads "Sun, 06 Nov 1994 08:49:37 GMT" as seconds since 1970; 0: it has
 * another form.  strptime() would expect the month in the language of the
 * program's locale, so it only reads the numbers. */
static int64_t read_date(const char *text)
{
    static const char months[] = "JanFebMarAprMayJunJulAugSepOctNovDec";
    const char *comma = strchr(text, ',');
    struct tm tm = {0};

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
