/* SPDX-License-Identifier: Apache-2.0 */
/* arrays.h - writes one-dimensional arrays in PostgreSQL's binary format, for
 * use as the parameters of a statement.  The caller supplies the memory, and
 * each function returns a pointer just past what it has written. */
#ifndef HTP_ARRAYS_H
#define HTP_ARRAYS_H

#include "base/data/bytes.h"

#define HTP_ARRAY_HEAD_BYTES   20
#define HTP_ELEMENT_HEAD_BYTES 4

/* The OIDs of the element types. */
enum htp_element {
    HTP_BYTEA = 17,
    HTP_INT8 = 20,
    HTP_INT4 = 23,
    HTP_TEXT = 25
};

static inline char *htp_put_u32(char *to, size_t value)
{
    uint32_t big = htobe32((uint32_t)value);

    return mempcpy(to, &big, sizeof(big));
}

static inline char *
htp_put_array_head(char *to, enum htp_element type, size_t count)
{
    to = htp_put_u32(to, 1); /* number of dimensions */
    to = htp_put_u32(to, 0); /* flags: no NULL elements */
    to = htp_put_u32(to, type);
    to = htp_put_u32(to, count);
    return htp_put_u32(to, 1); /* lower bound of the index */
}

static inline char *htp_put_element(char *to, ht_bytes value)
{
    to = htp_put_u32(to, value.len);
    return value.len > 0 ? mempcpy(to, value.data, value.len) : to;
}

#endif /* HTP_ARRAYS_H */
