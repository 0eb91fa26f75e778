/* SPDX-License-Identifier: Apache-2.0 */
/* bytes.c - grows arrays and byte buffers, and writes and reads numbers. */
#include "base/data/bytes.h"

#include <stdlib.h>

#define FIRST_BYTES 64

void *hti_grow(void *items, size_t *cap, size_t count, size_t size)
{
    size_t more = *cap > 0 ? 2 * *cap : (FIRST_BYTES + size - 1) / size;

    if (count <= *cap && items != NULL) {
        return items;
    }
    more = more > count ? more : count;
    items = reallocarray(items, more, size);
    if (items != NULL) {
        *cap = more;
    }
    return items;
}

void hti_bytes_fini(struct hti_bytes *bytes)
{
    free(bytes->data);
    *bytes = (struct hti_bytes){};
}

uint8_t *hti_bytes_add(struct hti_bytes *bytes, size_t len)
{
    uint8_t *data =
        len <= SIZE_MAX / 2 - bytes->len
            ? hti_grow(bytes->data, &bytes->cap, bytes->len + len, 1)
            : NULL;

    if (data == NULL) {
        bytes->failed = true;
        return NULL;
    }
    bytes->data = data;
    bytes->len += len;
    return data + bytes->len - len;
}

void hti_bytes_put(struct hti_bytes *bytes, const void *data, size_t len)
{
    uint8_t *to = hti_bytes_add(bytes, len);

    if (to != NULL && len > 0) {
        memcpy(to, data, len);
    }
}

static void put_number(struct hti_bytes *bytes, uint64_t value, size_t width)
{
    uint8_t *to = hti_bytes_add(bytes, width);

    if (to != NULL) {
        hti_put_le(to, value, width);
    }
}

void hti_put_u8(struct hti_bytes *bytes, uint8_t value)
{
    put_number(bytes, value, sizeof(value));
}

void hti_put_u32(struct hti_bytes *bytes, uint32_t value)
{
    put_number(bytes, value, sizeof(value));
}

void hti_put_u64(struct hti_bytes *bytes, uint64_t value)
{
    put_number(bytes, value, sizeof(value));
}

const uint8_t *hti_get_bytes(struct hti_cursor *in, uint64_t len)
{
    if (in->failed || len > in->len - in->at) {
        in->failed = true;
        return NULL;
    }
    in->at += (size_t)len;
    return in->data + (in->at - len);
}

static uint64_t get_number(struct hti_cursor *in, size_t width)
{
    const uint8_t *from = hti_get_bytes(in, width);

    return from != NULL ? hti_get_le(from, width) : 0;
}

uint8_t hti_get_u8(struct hti_cursor *in)
{
    return (uint8_t)get_number(in, sizeof(uint8_t));
}

uint32_t hti_get_u32(struct hti_cursor *in)
{
    return (uint32_t)get_number(in, sizeof(uint32_t));
}

uint64_t hti_get_u64(struct hti_cursor *in)
{
    return get_number(in, sizeof(uint64_t));
}
