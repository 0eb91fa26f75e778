/* SPDX-License-Identifier: Apache-2.0 */
#include "node/config/value.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/data/bytes.h"
#include "base/report/setting.h"
#include "base/text/user_text.h"
#include "base/text/utf8.h"

#define BLANKS " \t\r\v\f"

/* ---- kinds of values ----------------------------------------------------- */

/* The kind of a setting, which determines how its value is read (see
 * value.h). */
enum kind {
    PLAIN,
    PATH,
    /* A Content-Security-Policy, whose directives are separated by
     * semicolons. */
    POLICY,
    FREE,
    /* Free text in one of Hardtack's own sections.  Unlike FREE, it produces a
     * warning if it looks like a mistake. */
    LITERAL,
};

static enum kind kind_of(const ht_section *section, const ht_setting *setting)
{
    const char *form = setting->value != NULL ? setting->value : "";

    if (setting->type != HT_SETTING_TEXT && setting->type != HT_SETTING_LIST) {
        return PLAIN;
    }
    if (!hti_section_is_own(section)) {
        return FREE;
    }
    if (hti_setting_is_literal(setting)) {
        return LITERAL;
    }
    if (strcmp(form, "POLICY") == 0) {
        return POLICY;
    }
    return setting->type == HT_SETTING_TEXT &&
                   hti_word("FILE DIRECTORY PATH", form, strcspn(form, " ")) !=
                       0
               ? PATH
               : PLAIN;
}

/* ---- the two readings --------------------------------------------------- */

/* The recognized pairs of quotation marks.  Curly quotes are included because
 * word processors and chat programs substitute them for straight ones. */
static const struct quote {
    const char *open, *close;
} quotes[] = {
    {"\"", "\""},         {"'", "'"},           {"\u201c", "\u201d"},
    {"\u2018", "\u2019"}, {"\u201e", "\u201c"},
};

static bool is_blank(char c)
{
    return c != '\0' && strchr(BLANKS, c) != NULL;
}

static char *trim(char *text)
{
    char *end = text + strlen(text);

    while (end > text && is_blank(end[-1])) {
        end--;
    }
    *end = '\0';
    return text + strspn(text, BLANKS);
}

static const struct quote *opening_quote(const char *text)
{
    for (size_t i = 0; i < sizeof(quotes) / sizeof(*quotes); i++) {
        if (hti_begins(text, quotes[i].open)) {
            return &quotes[i];
        }
    }
    return NULL;
}

/* Returns the length of the quoted string at the start of `text`, including
 * both quotes, or 0 if there is none. */
static size_t quoted_len(const char *text)
{
    const struct quote *quote = opening_quote(text);
    const char *close =
        quote != NULL ? strstr(text + strlen(quote->open), quote->close) : NULL;

    return close != NULL ? (size_t)(close - text) + strlen(quote->close) : 0;
}

/* Strips the quotes if the whole of `text` is a single quoted string. */
static char *unquote(char *text)
{
    const struct quote *quote = opening_quote(text);
    size_t len = strlen(text);

    if (quote == NULL || quoted_len(text) != len) {
        return text;
    }
    text[len - strlen(quote->close)] = '\0';
    return text + strlen(quote->open);
}

static char *literal_reading(char *text)
{
    for (char *at = text; *at != '\0'; at++) {
        if (at[1] == ';' && (*at == ' ' || *at == '\t')) {
            *at = '\0';
            break;
        }
    }
    return trim(text);
}

/* Removes a trailing comment, which starts with an unquoted ";" or "#" after
 * whitespace or a closing quote.  Since a name may start with "#", a "#" at the
 * start of an item begins a comment only if whitespace or nothing follows it.
 * `after_gap` says whether `text` was preceded by whitespace. */
static char *cut_comment(char *text, bool after_gap, bool is_list)
{
    bool at_item = true;
    char *at = text;

    while (*at != '\0') {
        size_t quoted = at_item ? quoted_len(at) : 0;
        bool is_name = at_item && at[1] != '\0' && !is_blank(at[1]);

        if (after_gap && (*at == ';' || (*at == '#' && !is_name))) {
            *at = '\0';
            break;
        }
        after_gap = quoted > 0 || is_blank(*at);
        at_item = (at_item && is_blank(*at)) ||
                  (is_list && (*at == ',' || (*at == '[' && at == text)));
        at += quoted > 0 ? quoted : 1;
    }
    return trim(text);
}

/* Removes invisible characters and any trailing comment from a value, in place.
 * Quotes are left for the caller to strip. */
static char *without_comment(char *text, bool is_list)
{
    bool after_gap = is_blank(text[0]);

    text[hti_text_plain(text, strlen(text))] = '\0';
    return cut_comment(text, after_gap, is_list);
}

/* Strips the brackets around a list, but not those around an IPv6 address. */
static char *unbracket(char *text)
{
    size_t len = strlen(text);
    size_t digits = len > 0 ? strspn(text + 1, "0123456789abcdefABCDEF:.") : 0;

    if (text[0] != '[' || text[len - 1] != ']' ||
        (text[1 + digits] == ']' && memchr(text + 1, ':', digits) != NULL)) {
        return text;
    }
    text[len - 1] = '\0';
    return trim(text + 1);
}

char *hti_config_label(const ht_section *section, char *label)
{
    if (!hti_section_is_own(section)) {
        return label;
    }
    label[hti_text_plain(label, strlen(label))] = '\0';
    return unquote(label);
}

/* ---- storing a value ---------------------------------------------------- */

/* Copies `text` for use in a message, hiding the USER:PASSWORD part of a URL.
 * A connection string is truncated at "password=". */
static void hide_password(const char *text, char *shown, size_t room)
{
    const char *slashes = strstr(text, "://");
    const char *colon = slashes != NULL ? strchr(slashes + 1, ':') : NULL;
    const char *at = colon != NULL ? strrchr(colon, '@') : NULL;

    if (at == NULL) {
        (void)hti_utf8_format(shown, room, "%s", text);
    } else {
        (void)hti_utf8_format(shown, room, "%.*s://...%s",
                              (int)(slashes - text), text, at);
    }
    for (char *word = shown; (word = strcasestr(word, "password")) != NULL;) {
        word += strlen("password");
        if (word[strspn(word, " \t")] == '=') {
            (void)hti_utf8_format(word, room - (size_t)(word - shown), "=...");
        }
    }
}

static void
note(struct hti_config_value *value, const char *text, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Formats an error or warning into value->note, in this form:
 *
 *   name = "text": message */
static void
note(struct hti_config_value *value, const char *text, const char *format, ...)
{
    char shown[121];
    va_list args;
    size_t len;

    hide_password(text, shown, sizeof(shown));
    len = hti_utf8_format(value->note, sizeof(value->note),
                          "%.60s = \"%s\": ", value->setting->name, shown);
    va_start(args, format);
    (void)hti_utf8_format_v(value->note + len, sizeof(value->note) - len,
                            format, args);
    va_end(args);
}

static ht_err
refuse(struct hti_config_value *value, const char *text, const char *why)
{
    note(value, text, "%s", why);
    return HT_ECONFIG;
}

/* Strips the quotes around a value or list item.  Fails if the closing quote is
 * missing or is followed by more text, and warns if an unquoted value contains
 * double quotes. */
static ht_err strip_quotes(struct hti_config_value *value, char **text)
{
    char *inner = unquote(*text);

    if (inner == *text && opening_quote(inner) != NULL) {
        return refuse(value, inner,
                      quoted_len(inner) == 0
                          ? "the closing quote is missing"
                          : "text follows the closing quote");
    }
    if (inner == *text &&
        (strchr(inner, '"') != NULL || strstr(inner, "\u201d") != NULL)) {
        note(value, inner, "these quotes are part of the value");
    }
    *text = inner;
    return HT_OK;
}

/* Splits a list at its commas.  The resulting items point into `text`. */
static ht_err split(struct hti_config_value *value,
                    char *text,
                    bool plain,
                    const char ***ret_items,
                    size_t *ret_count)
{
    size_t most = 2, count = 0;
    const char **items;
    char *item;

    for (const char *at = text; *at != '\0'; at++) {
        most += *at == ',';
    }
    items = hti_arena_alloc(value->memory, most * sizeof(*items));
    if (items == NULL) {
        return HT_ENOMEM;
    }
    text = plain ? unbracket(unquote(text)) : text;
    while ((item = strsep(&text, ",")) != NULL) {
        item = trim(item);
        if (plain && strip_quotes(value, &item) != HT_OK) {
            return HT_ECONFIG;
        }
        if (item[0] != '\0') {
            items[count++] = item;
        }
    }
    *ret_items = items;
    *ret_count = count;
    return HT_OK;
}

/* Stores a list in `field`, as an array pointer followed by a count.  `literal`
 * is the value as written, up to any " ;" comment.  `plain` also has invisible
 * characters and any "#" comment removed.  We use `plain` unless it is NULL. */
static ht_err store_list(struct hti_config_value *value,
                         char *literal,
                         char *plain,
                         char *field)
{
    const char **items = NULL;
    size_t count = 0;
    ht_err err = HT_OK;

    if (literal[0] == '\0' || (plain != NULL && plain[0] == '\0')) {
        return refuse(value, "", "expected a value");
    }
    if (plain != NULL && plain[0] == '[' && strchr(plain, ']') == NULL) {
        return refuse(value, plain, "\"[\" without \"]\"; a list has one line");
    }
    if (plain != NULL) {
        err = split(value, plain, true, &items, &count);
    }
    /* An empty list would be equivalent to omitting the setting, and a peer
     * with no rules may do everything.  We therefore keep "[]" as a single
     * literal item, which matches nothing. */
    if (err == HT_OK && count == 0) {
        if (plain != NULL) {
            note(value, literal,
                 "a list cannot be empty, so this is taken as it stands");
        }
        err = split(value, literal, false, &items, &count);
    }
    if (err == HT_OK) {
        memcpy(field, &items, sizeof(items));
        memcpy(field + sizeof(items), &count, sizeof(count));
    }
    return err;
}

static ht_err
store_text(struct hti_config_value *value, const char *text, char *field)
{
    if (text[0] == '\0') {
        return refuse(value, text, "expected a value");
    }
    memcpy(field, &text, sizeof(text));
    return HT_OK;
}

/* Stores a value that is a number or consists of keywords.  Quotes and brackets
 * can be dropped, since they are never part of such a value. */
static ht_err
store_other(struct hti_config_value *value, char *text, void *base)
{
    char expected[200];

    if (!value->exact) {
        text = unquote(text);
    }
    if (!value->exact && value->setting->type == HT_SETTING_WORDS) {
        text = unbracket(text);
        for (char *at = text; (at = strpbrk(at, "\"'")) != NULL;) {
            *at = ' ';
        }
    }
    if (hti_setting_read(value->setting, text, base, expected,
                         sizeof(expected))) {
        return HT_OK;
    }
    note(value, text, "expected %s", expected);
    return HT_ECONFIG;
}

/* ---- paths -------------------------------------------------------------- */

static bool exists(const char *path)
{
    struct stat st;

    return lstat(path, &st) == 0;
}

/* Returns the length of the "unix:" or "file:" prefix of an address, or 0 if it
 * has neither. */
static size_t scheme_len(const char *text)
{
    return hti_begins(text, "unix:") || hti_begins(text, "file:")
               ? strlen("unix:")
               : 0;
}

static bool has_path(const char *address)
{
    const struct quote *quote = opening_quote(address);

    return scheme_len(address + (quote != NULL ? strlen(quote->open) : 0)) > 0;
}

/* Expands a leading "~" in the path at offset `start` of *text.  Other prefixes
 * that a shell would expand, such as "$VAR" and "~user/", are rejected, because
 * we would otherwise create a directory with that literal name. */
static ht_err expand(struct hti_config_value *value, char **text, size_t start)
{
    const char *path = *text + start;
    const char *home = getenv("HOME");
    size_t len;
    char *whole;

    if (path[0] == '$' ||
        (path[0] == '~' && path[1] != '/' && strchr(path, '/') != NULL)) {
        return refuse(
            value, *text,
            "only \"~/\" is replaced in a path; write the whole path, or "
            "begin it with \"./\"");
    }
    if (!hti_begins(path, "~/") && strcmp(path, "~") != 0) {
        return HT_OK;
    }
    if (home == NULL || home[0] != '/') {
        return refuse(value, *text, "\"~\" needs the variable HOME");
    }
    len = strlen(*text) + strlen(home);
    whole = hti_arena_alloc(value->memory, len);
    if (whole == NULL) {
        return HT_ENOMEM;
    }
    (void)snprintf(whole, len, "%.*s%s%s", (int)start, *text, home, path + 1);
    *text = whole;
    return HT_OK;
}

/* Stores a path.  We normally use `plain`, the value without comments or
 * invisible characters, after stripping its quotes and expanding "~".  If the
 * result is invalid or differs from `literal`, the value as written up to any
 * ";" comment, we check whether a file exists under the literal name.  If so,
 * we use that name and warn, so that a node does not abandon a store that it
 * already has there. */
static ht_err store_path(struct hti_config_value *value,
                         const char *literal,
                         char *plain,
                         bool is_address,
                         char *field)
{
    ht_err err = value->exact ? HT_OK : strip_quotes(value, &plain);

    if (err == HT_OK) {
        err = expand(value, &plain, is_address ? scheme_len(plain) : 0);
    }
    if (err != HT_ENOMEM && (err != HT_OK || strcmp(literal, plain) != 0) &&
        exists(literal + (is_address ? scheme_len(literal) : 0))) {
        note(value, literal,
             "a path of exactly this name exists and is used, although the "
             "name seems to contain a comment, quotes, \"~\", a variable or an "
             "invisible "
             "character; rename it, or put its real name in quotes");
        return store_text(value, literal, field);
    }
    return err == HT_OK ? store_text(value, plain, field) : err;
}

/* ---- policies ----------------------------------------------------------- */

/* Rejects an unquoted Content-Security-Policy if removing its comment, which
 * yielded `plain`, cut it off at a semicolon.  What looks like a comment may
 * really be more directives, and dropping them would leave the pages without
 * their protection. */
static ht_err check_policy(struct hti_config_value *value, const char *plain)
{
    const char *rest;
    char *whole;

    if (value->exact || plain[0] == '\0' || opening_quote(plain) != NULL ||
        strcmp(plain, "none") == 0) {
        return HT_OK;
    }
    whole = hti_arena_text(value->memory, value->text);
    if (whole == NULL) {
        return HT_ENOMEM;
    }
    whole[hti_text_plain(whole, strlen(whole))] = '\0';
    whole = trim(whole);
    rest = whole + strlen(plain);
    return rest[strspn(rest, BLANKS)] == ';'
               ? refuse(value, whole,
                        "a semicolon after a space would begin a comment; put "
                        "the policy in double quotes")
               : HT_OK;
}

/* ---- any value ---------------------------------------------------------- */

/* Rejects a path that looks like a keyword, in a setting whose only keyword is
 * "none".  Otherwise "off" would become the name of a socket. */
static ht_err check_keyword(struct hti_config_value *value, const char *text)
{
    char copy[32];
    const char *word;

    (void)snprintf(copy, sizeof(copy), "%s", text);
    word = unquote(copy);
    return strstr(value->setting->value, "| none") != NULL &&
                   strcmp(word, "none") != 0 &&
                   hti_word("none off no false disabled 0 on yes true default",
                            word, strlen(word)) != 0
               ? refuse(value, word,
                        "the only keyword is none; begin a path of this name "
                        "with \"./\"")
               : HT_OK;
}

/* Stores a value in its setting's field.  The kind of setting determines
 * whether we use `literal`, the value as written up to any " ;" comment, or
 * `plain`, which has also had "#" comments and invisible characters removed. */
static ht_err
store(struct hti_config_value *value, char *literal, char *plain, void *base)
{
    const ht_setting *setting = value->setting;
    enum kind kind = kind_of(value->section, setting);
    char *field = (char *)base + setting->at;
    ht_err err = kind == POLICY ? check_policy(value, plain)
                 : kind == PATH ? check_keyword(value, plain)
                                : HT_OK;

    if (err != HT_OK) {
        return err;
    }
    if (setting->type == HT_SETTING_LIST) {
        return store_list(value, literal,
                          kind == PLAIN && !value->exact ? plain : NULL, field);
    }
    if (setting->type != HT_SETTING_TEXT) {
        return store_other(value, plain, base);
    }
    if (kind == LITERAL && !value->exact &&
        strcmp(literal, unquote(plain)) != 0) {
        note(value, literal,
             "quotes, \"#\" and invisible characters are part of this value; a "
             "comment after it begins with \" ;\"");
    }
    if (kind == FREE || kind == LITERAL) {
        return store_text(value, literal, field);
    }
    if (kind == PATH || has_path(plain)) {
        return store_path(value, literal, plain, kind != PATH, field);
    }
    return value->exact || strip_quotes(value, &plain) == HT_OK
               ? store_text(value, plain, field)
               : HT_ECONFIG;
}

ht_err hti_config_value_read(struct hti_config_value *value, void *base)
{
    ht_setting_type type = value->setting->type;
    char *literal = hti_arena_text(value->memory, value->text);
    char *plain = hti_arena_text(value->memory, value->text);

    value->note[0] = '\0';
    if (literal == NULL || plain == NULL) {
        return HT_ENOMEM;
    }
    if (!value->exact) {
        literal = literal_reading(literal);
        plain = without_comment(plain, type == HT_SETTING_LIST ||
                                           type == HT_SETTING_WORDS);
    }
    return store(value, literal, plain, base);
}
