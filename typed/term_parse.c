/* SPDX-License-Identifier: Apache-2.0 */
/* term_parse.c - a term from text: ht_term_parse() and ht_term_format(). */
#include <locale.h>
#include <stdarg.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/utf8.h"
#include "proto/term.h"

#define DIGITS "0123456789"

struct parser {
    ht_term *t;
    const char *at;
    va_list *args; /* NULL: % is an error */
};

static void parse(struct parser *p, unsigned depth);

static bool require(struct parser *p, bool holds)
{
    if (!holds) {
        hti_term_fail(p->t, HT_EINVAL);
    }
    return p->t->err == HT_OK;
}

/* Skips spaces, and the word if it follows them. */
static bool match(struct parser *p, const char *word)
{
    size_t len = strlen(word);

    if (p->t->err != HT_OK) {
        return false;
    }
    p->at += strspn(p->at, " \t\r\n");
    if (strncmp(p->at, word, len) != 0) {
        return false;
    }
    p->at += len;
    return true;
}

static void expect(struct parser *p, const char *word)
{
    (void)require(p, match(p, word));
}

/* ---- numbers ------------------------------------------------------------ */

static void parse_float(struct parser *p)
{
    locale_t c = newlocale(LC_ALL_MASK, "C", (locale_t)0);
    char *end;

    if (c == (locale_t)0) {
        hti_term_fail(p->t, HT_ENOMEM);
        return;
    }
    ht_term_f64(p->t, strtod_l(p->at, &end, c));
    p->at = end;
    freelocale(c);
}

/* Returns the length of the magnitude. */
static size_t parse_digits(struct parser *p, uint8_t *v, size_t size)
{
    size_t len = 0;

    (void)require(p, strspn(p->at, DIGITS) > 0);
    for (; *p->at >= '0' && *p->at <= '9' && p->t->err == HT_OK; p->at++) {
        unsigned carry = (unsigned)(*p->at - '0');

        for (size_t i = 0; i < len; i++, carry >>= 8) {
            carry += 10u * v[i];
            v[i] = (uint8_t)carry;
        }
        if (carry > 0 && require(p, len < size)) {
            v[len++] = (uint8_t)carry;
        }
    }
    return len;
}

/* Not inlined, so that its array is not in each frame of the recursion. */
static __attribute__((noinline)) void parse_number(struct parser *p)
{
    uint8_t v[HTI_TERM_BIG_BYTES_MAX];
    bool negative = *p->at == '-';
    size_t len = strspn(p->at + negative, DIGITS);
    const char *after = p->at + negative + len;

    if (len > 0 && after[0] == '.' && strspn(after + 1, DIGITS) > 0) {
        parse_float(p);
        return;
    }
    p->at += negative;
    len = parse_digits(p, v, sizeof(v));
    if (len > 8) {
        hti_term_big(p->t, (ht_bytes){v, len}, negative);
    } else {
        hti_term_int(p->t, (struct hti_term_int){hti_get_le(v, len), 0,
                                                 negative && len > 0});
    }
}

/* ---- quotes ------------------------------------------------------------- */

/* \x41 or \x{41}, after the x. */
static uint32_t parse_hex(struct parser *p)
{
    bool braces = *p->at == '{';
    size_t len = strspn(p->at + braces, DIGITS "abcdefABCDEF");
    char digits[7] = "";

    if (!require(p, braces ? len >= 1 && len <= 6 && p->at[len + 1] == '}'
                           : len >= 2)) {
        return 0;
    }
    memcpy(digits, p->at + braces, braces ? len : 2);
    p->at += braces ? len + 2 : 2;
    return (uint32_t)strtoul(digits, NULL, 16);
}

static uint32_t parse_escape(struct parser *p)
{
    static const char names[] = "befnrstv\\'\"x";
    static const char values[] = "\b\033\f\n\r \t\v\\'\"";
    size_t i = (size_t)(strchrnul(names, *p->at) - names);

    if (!require(p, names[i] != '\0')) {
        return 0;
    }
    return *p->at++ == 'x' ? parse_hex(p) : (uint32_t)values[i];
}

/* False after the closing quote, and after an error. */
static bool parse_character(struct parser *p, char quote, uint32_t *ret)
{
    size_t len = hti_utf8_next(p->at, strnlen(p->at, 4));
    uint32_t c;

    if (!require(p, len > 0)) {
        return false;
    }
    c = hti_utf8_decode(p->at, len);
    p->at += len;
    *ret = c == '\\' ? parse_escape(p) : c;
    return require(p, hti_is_scalar(*ret)) && c != (uint32_t)quote;
}

static void parse_utf8(struct parser *p, char quote, ht_term *out)
{
    uint8_t bytes[4];

    for (uint32_t c; parse_character(p, quote, &c);) {
        ht_term_raw(out, (ht_bytes){bytes, hti_utf8_encode(bytes, c)});
    }
}

static void parse_quoted_atom(struct parser *p)
{
    ht_term name = HT_TERM_INIT;

    parse_utf8(p, '\'', &name);
    hti_term_fail(p->t, name.err);
    ht_term_atomn(p->t, (const char *)name.data, name.len);
    ht_term_fini(&name);
}

/* Text is UTF-8 also without /utf8, as in Elixir. */
static void parse_binary(struct parser *p)
{
    size_t head = p->t->len;

    ht_term_binary(p->t, NULL, 0);
    if (match(p, ">>")) {
        return;
    }
    do {
        uint8_t byte = 0;

        if (match(p, "\"")) {
            parse_utf8(p, '"', p->t);
            (void)match(p, "/utf8");
        } else {
            (void)parse_digits(p, &byte, 1);
            ht_term_raw(p->t, (ht_bytes){&byte, 1});
        }
    } while (match(p, ","));
    expect(p, ">>");
    hti_term_recount(p->t, head, p->t->len - head - 5);
}

/* ---- tuples, lists and maps --------------------------------------------- */

/* Writes a list of bytes as Erlang does, so that it can be read as text. */
static void end_list(ht_term *t, size_t head, size_t count)
{
    bool bytes = t->err == HT_OK && count > 0 && count <= UINT16_MAX;

    for (size_t i = 0; bytes && i < count; i++) {
        size_t at = head + 5 + 2 * i;

        bytes = at + 2 <= t->len && t->data[at] == HTI_TAG_BYTE;
    }
    if (!bytes) {
        hti_term_recount(t, head, count);
        t->len = count > 0 ? t->len : head;
        ht_term_nil(t);
        return;
    }
    t->len = head;
    hti_term_head(t, HTI_TAG_STRING, count, 2);
    for (size_t i = 0; i < count; i++) {
        t->data[t->len++] = t->data[head + 6 + 2 * i];
    }
}

static void parse_string(struct parser *p)
{
    size_t head = p->t->len, count = 0;

    ht_term_list(p->t, 1);
    for (uint32_t c; parse_character(p, '"', &c); count++) {
        ht_term_u64(p->t, c);
    }
    end_list(p->t, head, count);
}

static size_t parse_elements(struct parser *p, uint8_t tag, unsigned depth)
{
    size_t head = p->t->len, count = 0;

    hti_term_head(p->t, tag, 0, 4);
    if (match(p, "") && *p->at != '}' && *p->at != ']') {
        do {
            parse(p, depth);
            if (tag == HTI_TAG_MAP) {
                expect(p, "=>");
                parse(p, depth);
            }
            count++;
        } while (match(p, ","));
    }
    hti_term_recount(p->t, head, count);
    return count;
}

static void parse_list(struct parser *p, unsigned depth)
{
    size_t head = p->t->len, count = parse_elements(p, HTI_TAG_LIST, depth);

    if (match(p, "|")) {
        parse(p, depth);
    } else {
        end_list(p->t, head, count);
    }
    expect(p, "]");
}

static void parse_tuple(struct parser *p, unsigned depth)
{
    ht_term *t = p->t;
    size_t head = t->len, count = parse_elements(p, HTI_TAG_TUPLE, depth);

    expect(p, "}");
    if (t->err == HT_OK && count <= UINT8_MAX) {
        t->data[head] = HTI_TAG_SMALL_TUPLE;
        memmove(t->data + head + 1, t->data + head + 4, t->len - head - 4);
        t->len -= 3;
    }
}

/* ---- arguments ---------------------------------------------------------- */

/* NOLINTBEGIN(bugprone-branch-clone,clang-analyzer-valist.Uninitialized): the
 * types differ, and ht_term_format() has started the list */
static void take_number(struct parser *p)
{
    if (match(p, "d")) {
        ht_term_i64(p->t, va_arg(*p->args, int));
    } else if (match(p, "ld")) {
        ht_term_i64(p->t, va_arg(*p->args, long));
    } else if (match(p, "lld")) {
        ht_term_i64(p->t, va_arg(*p->args, long long));
    } else if (match(p, "u")) {
        ht_term_u64(p->t, va_arg(*p->args, unsigned));
    } else if (match(p, "lu")) {
        ht_term_u64(p->t, va_arg(*p->args, unsigned long));
    } else if (match(p, "llu")) {
        ht_term_u64(p->t, va_arg(*p->args, unsigned long long));
    } else if (match(p, "zu")) {
        ht_term_u64(p->t, va_arg(*p->args, size_t));
    } else if (require(p, match(p, "f"))) {
        ht_term_f64(p->t, va_arg(*p->args, double));
    }
}

static void take_argument(struct parser *p)
{
    if (match(p, "a")) {
        ht_term_atom(p->t, va_arg(*p->args, const char *));
    } else if (match(p, "s")) {
        const char *s = va_arg(*p->args, const char *);

        ht_term_binary(p->t, s, s != NULL ? strlen(s) : 1);
    } else if (match(p, "b")) {
        const void *data = va_arg(*p->args, const void *);

        ht_term_binary(p->t, data, va_arg(*p->args, size_t));
    } else if (match(p, "r")) {
        ht_node *node = va_arg(*p->args, ht_node *);

        ht_term_ref(p->t, node, va_arg(*p->args, ht_ref));
    } else if (match(p, "t")) {
        ht_term_raw(p->t, va_arg(*p->args, ht_bytes));
    } else {
        take_number(p);
    }
}
/* NOLINTEND(bugprone-branch-clone,clang-analyzer-valist.Uninitialized) */

static void parse_word(struct parser *p)
{
    size_t len = hti_term_bare_len((ht_bytes){p->at, SIZE_MAX});

    if (len > 0) {
        ht_term_atomn(p->t, p->at, len);
        p->at += len;
    } else {
        parse_number(p);
    }
}

static void parse(struct parser *p, unsigned depth)
{
    if (!require(p, depth++ <= HT_TERM_DEPTH_MAX)) {
        return;
    }
    if (match(p, "{")) {
        parse_tuple(p, depth);
    } else if (match(p, "[")) {
        parse_list(p, depth);
    } else if (match(p, "#{")) {
        (void)parse_elements(p, HTI_TAG_MAP, depth);
        expect(p, "}");
    } else if (match(p, "<<")) {
        parse_binary(p);
    } else if (match(p, "\"")) {
        parse_string(p);
    } else if (match(p, "'")) {
        parse_quoted_atom(p);
    } else if (p->args != NULL && match(p, "%")) {
        take_argument(p);
    } else {
        parse_word(p);
    }
}

static const char *parse_all(ht_term *t, const char *text, va_list *args)
{
    struct parser p = {t, text != NULL ? text : "", args};

    parse(&p, 0);
    return require(&p, match(&p, "") && *p.at == '\0') ? NULL : p.at;
}

const char *ht_term_parse(ht_term *t, const char *text)
{
    return parse_all(t, text, NULL);
}

void ht_term_format(ht_term *t, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)parse_all(t, format, &args);
    va_end(args);
}
