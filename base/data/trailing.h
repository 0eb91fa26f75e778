/* SPDX-License-Identifier: Apache-2.0 */
/* trailing.h - copies what a struct points to into the memory behind the
 * struct, so that the whole copy is one allocation. */
#ifndef BASE_DATA_TRAILING_H
#define BASE_DATA_TRAILING_H

#include <string.h>

/* Returns the bytes that a copy of the text takes.  The text may be NULL. */
static inline size_t hti_trailing_size(const char *text)
{
    return text != NULL ? strlen(text) + 1 : 0;
}

/* Copies the data to *at, advances *at, and returns the copy, or NULL for
 * NULL. */
static inline const void *
hti_trailing_put(char **at, const void *data, size_t len)
{
    if (data == NULL) {
        return NULL;
    }
    *at += len;
    return memcpy(*at - len, data, len);
}

static inline const char *hti_trailing_text(char **at, const char *text)
{
    return hti_trailing_put(at, text, hti_trailing_size(text));
}

#endif
