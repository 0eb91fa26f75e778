/* SPDX-License-Identifier: Apache-2.0 */
/* utf8.h - validates UTF-8 as Rust's str requires it: without surrogates,
 * overlong forms or code points above U+10FFFF.  It also has the functions that
 * truncate and repair text before it leaves the process. */
#ifndef BASE_TEXT_UTF8_H
#define BASE_TEXT_UTF8_H

#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

bool hti_utf8_valid(const void *data, size_t len);

/* Works like hti_utf8_valid(), but is faster for short text that is mostly
 * ASCII, where a call would cost more than the check.  It reads whole words,
 * and the last word may overlap the word before it. */
static inline bool hti_utf8_valid_short(const void *data, size_t len)
{
    const uint8_t *p = data;
    uint64_t word;
    uint64_t any = 0;

    if (len >= sizeof word) {
        const uint8_t *last = p + len - sizeof word;

        for (; p < last; p += sizeof word) {
            memcpy(&word, p, sizeof word);
            any |= word;
        }
        memcpy(&word, last, sizeof word);
        any |= word;
    } else if (len >= 4) {
        uint32_t half;

        memcpy(&half, p, sizeof half);
        any |= half;
        memcpy(&half, p + len - sizeof half, sizeof half);
        any |= half;
    } else if (len > 0) {
        any = (uint8_t)(p[0] | p[len / 2] | p[len - 1]);
    }
    return (any & 0x8080808080808080u) == 0 || hti_utf8_valid(data, len);
}

/* Returns whether data is valid UTF-8 without characters that move a cursor,
 * end a line or change the direction of text.  Names must pass this check,
 * because they are printed in tables and logs, and people compare them. */
bool hti_utf8_printable(const void *data, size_t len);

/* The length of the first character of data, 1 to 4 bytes; 0 if it is not
 * valid. */
size_t hti_utf8_next(const void *data, size_t len);

/* Whether c is a Unicode scalar value, as Rust's char. */
static inline bool hti_is_scalar(uint32_t c)
{
    return c <= 0x10ffff && (c < 0xd800 || c > 0xdfff);
}

/* The character whose length hti_utf8_next() has returned. */
uint32_t hti_utf8_decode(const void *data, size_t len);
/* Writes a scalar value, and returns its length. */
size_t hti_utf8_encode(uint8_t out[4], uint32_t c);

/* Cuts and repairs a text.  JSON, protobuf's strings, PostgreSQL and Rust nodes
 * refuse a whole message if one text in it is not UTF-8, so every text that may
 * be too long, or may have any bytes, goes through this function.
 *
 * The text ends after len bytes or at a NUL; len may be SIZE_MAX for a C
 * string. As many whole characters are copied as fit into room bytes with a
 * NUL, and each byte that is not part of a character becomes '?'.  from may
 * point into to.  Returns the length of the copy. */
size_t hti_utf8_copy(char *to, size_t room, const void *from, size_t len);

/* As snprintf(), but the result is cut and repaired by hti_utf8_copy(), and its
 * real length is returned. */
size_t hti_utf8_format(char *to, size_t room, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
size_t
hti_utf8_format_v(char *to, size_t room, const char *format, va_list args)
    __attribute__((format(printf, 3, 0)));

/* Replaces invalid bytes with '?' in place, for a text whose length must not
 * change.  The text needs no final NUL, and any NUL in it is kept. */
void hti_utf8_repair(void *text, size_t len);

/* As hti_utf8_copy(), and characters that are not printable become '?' too. */
void hti_utf8_copy_printable(char *to,
                             size_t room,
                             const char *from,
                             size_t len);

#endif /* BASE_TEXT_UTF8_H */
