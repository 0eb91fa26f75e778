/* SPDX-License-Identifier: Apache-2.0 */
/* utf8.h - checks for UTF-8 as Rust's str requires it: no surrogates, no
 * overlong forms, nothing above U+10FFFF. */
#ifndef HTI_BASE_UTF8_H
#define HTI_BASE_UTF8_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

bool hti_utf8_valid(const void *data, size_t len);

/* The same for text that is mostly short ASCII, where the call would cost more
 * than the check.  Reads whole words; the last may overlap the one before. */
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

/* Valid UTF-8 without characters that move a cursor, end a line or change the
 * direction of text.  Required of names, because they are printed in tables and
 * logs, and compared by people. */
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

/* Copy as many whole characters as fit in room bytes with a NUL, and write '?'
 * for those that are not printable. */
void hti_utf8_copy_printable(char *to,
                             size_t room,
                             const char *from,
                             size_t len);

#endif /* HTI_BASE_UTF8_H */
