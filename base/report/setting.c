/* SPDX-License-Identifier: Apache-2.0 */
/* setting.c - parses, prints and checks the values of configuration settings.
 * Each setting is described by a row in a table of ht_setting. */
#include "base/report/setting.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* The value that represents "any" (HT_PORT_ANY) or "off" (HT_INFINITE) in a
 * 32-bit field. */
#define SPECIAL UINT32_MAX

/* Describes a numeric setting type: its units, from smallest to largest, its
 * maximum, and how it is described to users. */
struct kind {
    struct {
        const char *name;
        uint64_t multiplier;
    } units[5];
    uint64_t max;
    const char *special; /* the keyword for SPECIAL, or NULL */
    const char *form;
    const char *expected;
    const char *short_units; /* abbreviations of `units`, in the same order */
};

#define U32_MAX (HT_INFINITE - 1)
static const struct kind kinds[] = {
    [HT_SETTING_PORT] = {{{"", 1}}, 65535, "any", "PORT", "a port", NULL},
    [HT_SETTING_COUNT] = {{{"", 1}}, U32_MAX, NULL, "N", "a number", NULL},
    [HT_SETTING_BYTES] =
        {{{"", 1}, {"KiB", 1u << 10}, {"MiB", 1u << 20}, {"GiB", 1u << 30}},
         UINT64_C(4095) << 20,
         NULL,
         "SIZE",
         "a size such as 64KiB or 8MiB",
         "B K M G"},
    [HT_SETTING_BYTES64] =
        {{{"", 1}, {"KiB", 1u << 10}, {"MiB", 1u << 20}, {"GiB", 1u << 30}},
         UINT64_C(1) << 40,
         NULL,
         "SIZE",
         "a size such as 512MiB or 4GiB",
         "B K M G"},
    [HT_SETTING_COUNT64] =
        {{{"", 1}}, UINT64_C(1) << 60, NULL, "N", "a number", NULL},
    [HT_SETTING_MS] = {{{"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", 3600000}},
                       3600000000u, /* 1000h */
                       NULL,
                       "TIME",
                       "a time with its unit, such as 500ms, 5s or 2m",
                       NULL},
    [HT_SETTING_US] = {{{"us", 1}, {"ms", 1000}, {"s", 1000000}},
                       U32_MAX,
                       "off",
                       "TIME",
                       "a time such as 50us or 1ms",
                       NULL},
    [HT_SETTING_MS_OR_OFF] =
        {{{"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", 3600000}},
         3600000000u,
         "off",
         "TIME",
         "a time with its unit, such as 500ms, 5s or 2m",
         NULL},
};

static bool is_number(ht_setting_type type)
{
    return (type >= HT_SETTING_PORT && type <= HT_SETTING_US) ||
           type == HT_SETTING_MS_OR_OFF;
}

static uint64_t min_of(const ht_setting *setting)
{
    return setting->min != 0 ? setting->min : 1;
}

static uint64_t max_of(const ht_setting *setting)
{
    return setting->max != 0 ? setting->max : kinds[setting->type].max;
}

/* ---- fields ------------------------------------------------------------- */

static bool is_wide(ht_setting_type type)
{
    return type == HT_SETTING_BYTES64 || type == HT_SETTING_COUNT64;
}

static uint64_t get(const ht_setting *setting, const void *base)
{
    const char *field = (const char *)base + setting->at;
    uint32_t narrow;
    uint64_t wide;

    if (setting->type == HT_SETTING_BOOL) {
        return *(const bool *)field;
    }
    if (is_wide(setting->type)) {
        memcpy(&wide, field, sizeof(wide));
        return wide;
    }
    memcpy(&narrow, field, sizeof(narrow));
    return narrow;
}

static void put(const ht_setting *setting, void *base, uint64_t value)
{
    char *field = (char *)base + setting->at;
    uint32_t narrow = (uint32_t)value;

    if (setting->type == HT_SETTING_BOOL) {
        *(bool *)field = value != 0;
    } else if (is_wide(setting->type)) {
        memcpy(field, &value, sizeof(value));
    } else {
        memcpy(field, &narrow, sizeof(narrow));
    }
}

static size_t size_of(ht_setting_type type)
{
    switch (type) {
    case HT_SETTING_TEXT:
        return sizeof(char *);
    case HT_SETTING_LIST:
        return sizeof(char **) + sizeof(size_t);
    case HT_SETTING_BOOL:
        return sizeof(bool);
    case HT_SETTING_BYTES64:
    case HT_SETTING_COUNT64:
        return sizeof(uint64_t);
    case HT_SETTING_PORT:
    case HT_SETTING_COUNT:
    case HT_SETTING_BYTES:
    case HT_SETTING_MS:
    case HT_SETTING_MS_OR_OFF:
    case HT_SETTING_US:
    case HT_SETTING_MODE:
    case HT_SETTING_WORD:
    case HT_SETTING_WORDS:
        break;
    }
    return sizeof(uint32_t);
}

/* ---- parsing ------------------------------------------------------------- */

unsigned hti_word(const char *words, const char *text, size_t len)
{
    for (unsigned n = 1; *words != '\0'; n++) {
        size_t word = strcspn(words, " ");

        if (word == len && strncasecmp(words, text, len) == 0) {
            return n;
        }
        words += word + strspn(words + word, " ");
    }
    return 0;
}

/* Parses a number followed by a unit, or the type's special keyword.  Returns 0
 * if the text is invalid or the number is too large. */
static uint64_t read_number(const struct kind *kind, const char *text)
{
    uint64_t value = 0;
    const char *at = text;

    if (kind->special != NULL && strcasecmp(text, kind->special) == 0) {
        return SPECIAL;
    }
    for (; *at >= '0' && *at <= '9'; at++) {
        value = value * 10 + (uint64_t)(*at - '0');
        if (value > kind->max) {
            return 0;
        }
    }
    at += at != text ? strspn(at, " ") : 0;
    for (size_t i = 0; at != text && i < 5 && kind->units[i].name; i++) {
        const char *unit = kind->units[i].name;

        if (strcasecmp(unit, at) == 0 ||
            (kind->short_units != NULL &&
             hti_word(kind->short_units, at, strlen(at)) == i + 1)) {
            return value <= kind->max / kind->units[i].multiplier
                       ? value * kind->units[i].multiplier
                       : 0;
        }
    }
    return 0;
}

static uint64_t read_mode(const char *text)
{
    uint64_t mode = 0;

    for (; *text >= '0' && *text <= '7' && mode <= 0777; text++) {
        mode = mode * 8 + (uint64_t)(*text - '0');
    }
    return *text == '\0' ? mode : 0;
}

static uint64_t read_words(const char *words, const char *text)
{
    static const char between[] = ", \t";
    uint64_t bits = 0;
    size_t len;

    for (text += strspn(text, between); *text != '\0';
         text += len + strspn(text + len, between)) {
        unsigned word;

        len = strcspn(text, between);
        word = hti_word(words, text, len);
        if (word == 0) {
            return 0;
        }
        bits |= UINT64_C(1) << word;
    }
    return bits;
}

static bool in_range(const ht_setting *setting, uint64_t value)
{
    unsigned words = 1;

    for (const char *at = setting->words; at != NULL && *at != '\0'; at++) {
        words += *at == ' ';
    }
    if (is_number(setting->type)) {
        return (value >= min_of(setting) && value <= max_of(setting)) ||
               (value == SPECIAL && kinds[setting->type].special != NULL);
    }
    switch ((int)setting->type) {
    case HT_SETTING_MODE:
        return value <= 0777;
    case HT_SETTING_WORD:
        return value <= words;
    case HT_SETTING_WORDS:
        return (value & 1) == 0 && value < UINT64_C(2) << words;
    default:
        return true;
    }
}

/* Formats a space-separated list of words for a message, as in "cookie, tls or
 * none". */
static void join_words(const char *words, char *buf, size_t len)
{
    const char *last = strrchr(words, ' ');
    size_t n = 0;

    buf[0] = '\0';
    for (const char *at = words; *at != '\0' && n + 5 < len; at++) {
        n += (size_t)snprintf(buf + n, len - n, "%s%c",
                              *at != ' '   ? ""
                              : at == last ? " or"
                                           : ",",
                              *at);
    }
}

static void
describe_valid_values(const ht_setting *setting, char *buf, size_t len)
{
    const struct kind *kind =
        &kinds[is_number(setting->type) ? setting->type : 0];
    char low[32], high[32], words[200];

    if (is_number(setting->type)) {
        (void)snprintf(
            buf, len, "%s, %s to %s%s%s", kind->expected,
            hti_setting_print(setting, min_of(setting), low, sizeof(low)),
            hti_setting_print(setting, max_of(setting), high, sizeof(high)),
            kind->special != NULL ? ", or " : "",
            kind->special != NULL ? kind->special : "");
    } else if (setting->type == HT_SETTING_MODE) {
        (void)snprintf(buf, len, "permissions in octal, such as 0600");
    } else if (setting->type == HT_SETTING_BOOL) {
        (void)snprintf(buf, len, "yes or no");
    } else {
        join_words(setting->words, words, sizeof(words));
        (void)snprintf(
            buf, len, "%s%s",
            setting->type == HT_SETTING_WORDS ? "one or more of " : "", words);
    }
}

bool hti_setting_read(const ht_setting *setting,
                      const char *text,
                      void *base,
                      char *expected,
                      size_t len)
{
    uint64_t value = 0;

    if (is_number(setting->type)) {
        value = read_number(&kinds[setting->type], text);
    } else if (setting->type == HT_SETTING_MODE) {
        value = read_mode(text);
    } else if (setting->type == HT_SETTING_WORDS) {
        value = read_words(setting->words, text);
    } else {
        value = hti_word(setting->type == HT_SETTING_BOOL
                             ? "no yes false true off on"
                             : setting->words,
                         text, strlen(text));
    }
    if (value == 0 || !in_range(setting, value)) {
        describe_valid_values(setting, expected, len);
        return false;
    }
    /* For a boolean, the keywords alternate between false and true, so an even
     * position means true. */
    put(setting, base,
        setting->type == HT_SETTING_BOOL ? value % 2 == 0 : value);
    return true;
}

bool hti_read_ms(const char *text, uint32_t *ret_ms)
{
    uint64_t value = read_number(&kinds[HT_SETTING_MS], text);
    char *end = NULL;
    double seconds = strtod(text, &end);

    if (*end == '\0' && seconds >= 0.001 && seconds <= 1e6) {
        value = (uint64_t)(seconds * 1000 + 0.5);
    }
    if (value != 0) {
        *ret_ms = (uint32_t)value;
    }
    return value != 0;
}

/* ---- formatting ---------------------------------------------------------- */

static const char *
print_number(const struct kind *kind, uint64_t value, char *buf, size_t len)
{
    size_t unit = 0;

    for (size_t i = 0; i < 5 && kind->units[i].name != NULL; i++) {
        if (value % kind->units[i].multiplier == 0) {
            unit = i;
        }
    }
    (void)snprintf(buf, len, "%llu%s",
                   (unsigned long long)(value / kind->units[unit].multiplier),
                   kind->units[unit].name);
    return buf;
}

const char *hti_setting_print(const ht_setting *setting,
                              uint64_t value,
                              char *buf,
                              size_t len)
{
    const char *word = setting->words;

    if (is_number(setting->type)) {
        return print_number(&kinds[setting->type], value, buf, len);
    }
    if (setting->type == HT_SETTING_MODE) {
        (void)snprintf(buf, len, "%04llo", (unsigned long long)value);
    } else if (setting->type == HT_SETTING_WORD) {
        for (; value > 1; value--) {
            word = strchr(word, ' ') + 1;
        }
        (void)snprintf(buf, len, "%.*s", (int)strcspn(word, " "), word);
    } else {
        (void)snprintf(buf, len, "%s", value != 0 ? "yes" : "no");
    }
    return buf;
}

const char *hti_setting_syntax(const ht_setting *setting, char *buf, size_t len)
{
    const char *special;
    size_t n = 0;

    if (setting->value != NULL) {
        (void)snprintf(buf, len, "%s", setting->value);
    } else if (is_number(setting->type)) {
        special = kinds[setting->type].special;
        (void)snprintf(buf, len, "%s%s%s", kinds[setting->type].form,
                       special != NULL ? " | " : "",
                       special != NULL ? special : "");
    } else if (setting->type == HT_SETTING_WORD) {
        buf[0] = '\0';
        for (const char *at = setting->words; *at != '\0' && n + 4 < len;
             at++) {
            n += (size_t)snprintf(buf + n, len - n, *at == ' ' ? " |%c" : "%c",
                                  *at);
        }
    } else {
        (void)snprintf(buf, len, "%s",
                       setting->type == HT_SETTING_BOOL   ? "yes | no"
                       : setting->type == HT_SETTING_MODE ? "OCTAL"
                       : setting->type == HT_SETTING_TEXT ? "TEXT"
                                                          : "LIST");
    }
    return buf;
}

/* ---- defaults, validation and comparison --------------------------------- */

static ht_err
fill_one(const ht_setting *setting, void *base, char *why, size_t why_len)
{
    char is[32], expected[200];
    const char *text;
    uint64_t value;

    if (setting->type == HT_SETTING_LIST) {
        return HT_OK;
    }
    if (setting->type == HT_SETTING_TEXT) {
        memcpy(&text, (char *)base + setting->at, sizeof(text));
        text = text != NULL ? text : setting->standard_text;
        memcpy((char *)base + setting->at, &text, sizeof(text));
        return HT_OK;
    }
    value = get(setting, base);
    if (value == 0) {
        put(setting, base, setting->standard);
        return HT_OK;
    }
    if (in_range(setting, value)) {
        return HT_OK;
    }
    describe_valid_values(setting, expected, sizeof(expected));
    (void)snprintf(why, why_len, "%s is %s; expected %s", setting->name,
                   is_number(setting->type)
                       ? hti_setting_print(setting, value, is, sizeof(is))
                       : "none of its values",
                   expected);
    return HT_ECONFIG;
}

ht_err hti_settings_fill(const ht_setting *settings,
                         void *base,
                         size_t size,
                         char *why,
                         size_t why_len)
{
    ht_err err = HT_OK;

    for (; err == HT_OK && settings->name != NULL; settings++) {
        if (settings->at + size_of(settings->type) <= size) {
            err = fill_one(settings, base, why, why_len);
        }
    }
    return err;
}

static bool same_text(const char *a, const char *b)
{
    return a == b || (a != NULL && b != NULL && strcmp(a, b) == 0);
}

/* Returns the value of a text or list setting as an array of *ret_count
 * strings. */
static const char *const *
texts_of(const ht_setting *setting, const void *base, size_t *ret_count)
{
    const char *field = (const char *)base + setting->at;
    const char *const *texts;

    *ret_count = 1;
    if (setting->type == HT_SETTING_TEXT) {
        return (const char *const *)(const void *)field;
    }
    memcpy(&texts, field, sizeof(texts));
    memcpy(ret_count, field + sizeof(texts), sizeof(*ret_count));
    return texts;
}

bool hti_setting_equal(const ht_setting *setting, const void *a, const void *b)
{
    size_t count, other;
    const char *const *left, *const *right;
    bool same;

    if (setting->type != HT_SETTING_TEXT && setting->type != HT_SETTING_LIST) {
        return get(setting, a) == get(setting, b);
    }
    left = texts_of(setting, a, &count);
    right = texts_of(setting, b, &other);
    same = count == other;
    for (size_t i = 0; same && i < count; i++) {
        same = same_text(left[i], right[i]);
    }
    return same;
}

bool hti_settings_equal(const ht_setting *settings,
                        const void *a,
                        const void *b)
{
    while (settings->name != NULL && hti_setting_equal(settings, a, b)) {
        settings++;
    }
    return settings->name == NULL;
}
