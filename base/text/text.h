/* SPDX-License-Identifier: Apache-2.0 */
/* text.h - builds short texts from strings and numbers.  snprintf() does the
 * same with about five times the instructions, which matters in code that runs
 * for every request.  Any thread may call these functions. */
#ifndef BASE_TEXT_TEXT_H
#define BASE_TEXT_TEXT_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#define HTI_DECIMAL_BYTES sizeof("18446744073709551615")

/* Writes a number as "%llu" does.  Returns its first digit, which is somewhere
 * in the buffer. */
static inline const char *hti_decimal(char buffer[HTI_DECIMAL_BYTES],
                                      uint64_t number)
{
    char *at = &buffer[HTI_DECIMAL_BYTES - 1];

    *at = '\0';
    do {
        *--at = (char)('0' + number % 10);
        number /= 10;
    } while (number != 0);
    return at;
}

/* Concatenates the strings of a list that ends with NULL.  Like snprintf(), it
 * cuts the result to fit into room bytes with its NUL, and returns the length
 * that the whole would have.  room must not be 0. */
static inline size_t
hti_concat_list(char *to, size_t room, const char *const *parts)
{
    size_t whole = 0, written = 0;

    for (; *parts != NULL; parts++) {
        size_t len = strlen(*parts), left = room - 1 - written;
        size_t fits = len < left ? len : left;

        memcpy(to + written, *parts, fits);
        written += fits;
        whole += len;
    }
    to[written] = '\0';
    return whole;
}

/* Calls hti_concat_list() with its further arguments, which are strings. */
#define HTI_CONCAT(to, room, ...)                                              \
    hti_concat_list(to, room, (const char *const[]){__VA_ARGS__, NULL})

#endif /* BASE_TEXT_TEXT_H */
