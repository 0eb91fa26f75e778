/* SPDX-License-Identifier: Apache-2.0 */
/* user_text.c - converts the line ends of text from editors to LF, and removes
 * invisible characters and comments. */
#include "base/text/user_text.h"

#include <stdio.h>
#include <string.h>

#include "base/text/utf8.h"

#define BYTE_ORDER_MARK 0xfeffu

/* ---- invisible characters ------------------------------------------------ */

enum look { VISIBLE, SPACE, NO_WIDTH };

static const struct {
    uint32_t first, last;
    enum look look;
} invisibles[] = {
    {0x00a0, 0x00a0, SPACE},    /* no-break space */
    {0x00ad, 0x00ad, NO_WIDTH}, /* soft hyphen */
    {0x2000, 0x200a, SPACE},    /* typographic spaces */
    {0x200b, 0x200f, NO_WIDTH}, /* zero-width space, joiners, bidi marks */
    {0x2028, 0x2029, SPACE},    /* line and paragraph separator */
    {0x202a, 0x202e, NO_WIDTH}, /* bidi embeddings and overrides */
    {0x202f, 0x202f, SPACE},    /* narrow no-break space */
    {0x205f, 0x205f, SPACE},    /* mathematical space */
    {0x2060, 0x2069, NO_WIDTH}, /* word joiner, bidi isolates */
    {0x3000, 0x3000, SPACE},    /* ideographic space */
    {BYTE_ORDER_MARK, BYTE_ORDER_MARK, NO_WIDTH},
};

/* Classifies the first character of `text`, and sets *ret_len to its length.  A
 * byte that is not valid UTF-8 is treated as one visible character. */
static enum look classify_char(const char *text, size_t len, size_t *ret_len)
{
    size_t n = hti_utf8_next(text, len);
    uint32_t c = n > 1 ? hti_utf8_decode(text, n) : 0;

    *ret_len = n > 0 ? n : 1;
    for (size_t i = 0; c != 0 && i < sizeof(invisibles) / sizeof(*invisibles);
         i++) {
        if (c >= invisibles[i].first && c <= invisibles[i].last) {
            return invisibles[i].look;
        }
    }
    return VISIBLE;
}

size_t hti_text_invisible(const char *text, size_t len)
{
    size_t n;

    return classify_char(text, len, &n) != VISIBLE ? n : 0;
}

/* Returns whether `text` starts with a visible non-ASCII character. */
static bool is_wide_letter(const char *text, size_t len)
{
    return hti_utf8_next(text, len) > 1 && hti_text_invisible(text, len) == 0;
}

static bool is_space(char c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

static size_t trim(char *line, size_t len)
{
    size_t start = 0;

    while (len > 0 && is_space(line[len - 1])) {
        len--;
    }
    while (start < len && is_space(line[start])) {
        start++;
    }
    memmove(line, line + start, len - start);
    return len - start;
}

size_t hti_text_plain(char *line, size_t len)
{
    bool after_letter = false;
    size_t out = 0, n;

    for (size_t at = 0; at < len; at += n) {
        enum look look = classify_char(line + at, len - at, &n);

        if (look == VISIBLE ||
            (after_letter && is_wide_letter(line + at + n, len - at - n))) {
            memmove(line + out, line + at, n);
            out += n;
        } else if (look == SPACE) {
            line[out++] = ' ';
        }
        after_letter = look == VISIBLE && n > 1;
    }
    return trim(line, out);
}

/* ---- lines -------------------------------------------------------------- */

static bool begins(const char *text, size_t len, const char *with, size_t n)
{
    return len >= n && memcmp(text, with, n) == 0;
}

static size_t cut_comment(char *line, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        if ((line[i] == '#' || line[i] == ';') &&
            (i == 0 || is_space(line[i - 1]))) {
            return trim(line, i);
        }
    }
    return len;
}

static size_t clean_line(enum hti_text_form form, char *line, size_t len)
{
    if (form != HTI_TEXT_FREE) {
        len = hti_text_plain(line, len);
    }
    return form == HTI_TEXT_LIST ? cut_comment(line, len) : len;
}

/* Returns the length of the line ending at `text`: LF, CR LF or CR.  CR CR LF,
 * which appears in files that were converted twice, also counts as one line
 * ending. */
static size_t line_end(const char *text, size_t len)
{
    if (begins(text, len, "\r\r\n", 3)) {
        return 3;
    }
    return begins(text, len, "\r\n", 2) ? 2 : 1;
}

/* Removes any byte order mark, converts line endings to LF, and cleans up each
 * line according to `form`.  Returns 0 on success, or the number of the first
 * line that contains a NUL. */
static size_t clean_lines(enum hti_text_form form, char *text, size_t *len)
{
    size_t at = begins(text, *len, "\xef\xbb\xbf", 3) ? 3 : 0;
    size_t out = 0;

    for (size_t number = 1; at < *len; number++) {
        size_t start = out;

        for (; at < *len && text[at] != '\n' && text[at] != '\r'; at++) {
            if (text[at] == '\0') {
                return number;
            }
            text[out++] = text[at];
        }
        out = start + clean_line(form, text + start, out - start);
        if (at < *len) {
            at += line_end(text + at, *len - at);
            text[out++] = '\n';
        }
    }
    *len = out;
    return 0;
}

ht_err hti_text_decode(enum hti_text_form form,
                       char *text,
                       size_t *len,
                       const char *what,
                       char *why,
                       size_t why_len)
{
    size_t line;

    if (begins(text, *len, "{\\rtf", 5)) {
        (void)snprintf(why, why_len,
                       "%s: the text is rich text (RTF); " HTI_TEXT_ADVICE,
                       what);
        return HT_ECONFIG;
    }
    line = clean_lines(form, text, len);
    if (line != 0) {
        (void)snprintf(why, why_len, "%s:%zu: " HTI_TEXT_HAS_NUL, what, line);
        return HT_ECONFIG;
    }
    return HT_OK;
}
