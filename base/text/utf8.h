/* SPDX-License-Identifier: Apache-2.0 */
/* utf8.h - validates UTF-8 by the rules of Rust's str, which forbid surrogates,
 * overlong forms and code points above U+10FFFF.  It also provides the
 * functions that truncate and repair text before it leaves the process. */
#ifndef BASE_TEXT_UTF8_H
#define BASE_TEXT_UTF8_H

#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

bool hti_utf8_valid(const void *data, size_t len);

/* Works like hti_utf8_valid(), but is faster for short, mostly ASCII strings,
 * where a function call would cost more than the check itself.  It reads a word
 * at a time, and the last word may overlap the previous one. */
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

/* Returns whether `data` is valid UTF-8 and free of characters that move the
 * cursor, end a line or change the text direction.  Names must pass this check,
 * because they are printed in tables and logs, where people compare them. */
bool hti_utf8_printable(const void *data, size_t len);

/* Returns the length in bytes (1 to 4) of the first character of `data`, or 0
 * if it is not valid UTF-8. */
size_t hti_utf8_next(const void *data, size_t len);

/* Returns whether `c` is a Unicode scalar value, and thus a valid Rust char. */
static inline bool hti_is_scalar(uint32_t c)
{
    return c <= 0x10ffff && (c < 0xd800 || c > 0xdfff);
}

/* Decodes one character and returns its code point.  `len` must be the length
 * that hti_utf8_next() returned for it. */
uint32_t hti_utf8_decode(const void *data, size_t len);
/* Encodes a Unicode scalar value as UTF-8, and returns the number of bytes
 * written. */
size_t hti_utf8_encode(uint8_t out[4], uint32_t c);

/* Copies a string, truncating it and repairing invalid UTF-8.  JSON, protobuf
 * strings, PostgreSQL and Rust nodes all reject an entire message if one string
 * in it is not UTF-8, so every string that may be too long or contain arbitrary
 * bytes goes through this function.
 *
 * The input ends after `len` bytes or at a NUL, so `len` may be SIZE_MAX for a
 * C string.  The copy consists of as many whole characters as fit into `room`
 * bytes along with a NUL, and each invalid byte is replaced with '?'.  `from`
 * may point into `to`.  Returns the length of the copy. */
size_t hti_utf8_copy(char *to, size_t room, const void *from, size_t len);

/* These work like snprintf() and vsnprintf(), but truncate and repair the
 * result with hti_utf8_copy(), and return the length actually written. */
size_t hti_utf8_format(char *to, size_t room, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
size_t
hti_utf8_format_v(char *to, size_t room, const char *format, va_list args)
    __attribute__((format(printf, 3, 0)));

/* Replaces invalid bytes with '?' in place, for text whose length must not
 * change.  The text need not be NUL-terminated, and any NULs in it are kept. */
void hti_utf8_repair(void *text, size_t len);

/* Works like hti_utf8_copy(), but also replaces unprintable characters with
 * '?'. */
void hti_utf8_copy_printable(char *to,
                             size_t room,
                             const char *from,
                             size_t len);

#endif /* BASE_TEXT_UTF8_H */
