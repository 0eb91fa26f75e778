/* SPDX-License-Identifier: Apache-2.0 */
/* bytes.h - compares bytes and strings, grows arrays and buffers, and writes
 * and reads numbers in a fixed byte order.  Any thread may call these
 * functions. */
#ifndef BASE_DATA_BYTES_H
#define BASE_DATA_BYTES_H

#include <endian.h>
#include <string.h>

#include <hardtack/base.h>

/* Returns the bytes of a string, without its NUL.  For NULL, data is NULL. */
static inline ht_bytes hti_bytes_of(const char *text)
{
    return (ht_bytes){text, text != NULL ? strlen(text) : 0};
}

/* This does not take constant time, so do not compare secrets with it. */
static inline bool hti_bytes_equal(ht_bytes a, ht_bytes b)
{
    return a.len == b.len && (a.len == 0 || memcmp(a.data, b.data, a.len) == 0);
}

/* Returns whether text begins with prefix.  For most strings, the test of the
 * first byte saves the call. */
static inline bool hti_begins(const char *text, const char *prefix)
{
    return prefix[0] == '\0' ||
           (text[0] == prefix[0] && strncmp(text, prefix, strlen(prefix)) == 0);
}

/* Makes room for count items of size bytes, and returns the array, which may
 * have moved. *cap is the capacity, which at least doubles when it grows.  If
 * memory is short, returns NULL and changes neither the array nor *cap. */
HT_MUSTUSE void *hti_grow(void *items, size_t *cap, size_t count, size_t size);

/* A growing buffer of bytes.  A zeroed struct is an empty buffer. */
struct hti_bytes {
    uint8_t *data;
    size_t len, cap;
    bool failed; /* something was not added for lack of memory */
};

void hti_bytes_fini(struct hti_bytes *bytes);
/* Adds len bytes, for the caller to fill in.  NULL without memory. */
uint8_t *hti_bytes_add(struct hti_bytes *bytes, size_t len);
void hti_bytes_put(struct hti_bytes *bytes, const void *data, size_t len);

/* Unsigned numbers of width bytes, at most 8, at any address. */

static inline void hti_put_be(uint8_t *p, uint64_t v, size_t width)
{
    v = htobe64(v);
    memcpy(p, (const uint8_t *)&v + sizeof(v) - width, width);
}

static inline uint64_t hti_get_be(const uint8_t *p, size_t width)
{
    uint64_t v = 0;

    memcpy((uint8_t *)&v + sizeof(v) - width, p, width);
    return be64toh(v);
}

static inline void hti_put_le(uint8_t *p, uint64_t v, size_t width)
{
    v = htole64(v);
    memcpy(p, &v, width);
}

static inline uint64_t hti_get_le(const uint8_t *p, size_t width)
{
    uint64_t v = 0;

    memcpy(&v, p, width);
    return le64toh(v);
}

/* These functions append a little-endian number to a buffer. */
void hti_put_u8(struct hti_bytes *bytes, uint8_t value);
void hti_put_u32(struct hti_bytes *bytes, uint32_t value);
void hti_put_u64(struct hti_bytes *bytes, uint64_t value);

/* A cursor reads little-endian numbers, and never reads beyond its bytes. After
 * the first failure every read returns 0 or NULL, so the caller can check a
 * whole sequence of reads at its end. */
struct hti_cursor {
    const uint8_t *data;
    size_t len;
    size_t at;
    bool failed; /* the bytes have ended, or the caller has refused them */
};

uint8_t hti_get_u8(struct hti_cursor *in);
uint32_t hti_get_u32(struct hti_cursor *in);
uint64_t hti_get_u64(struct hti_cursor *in);
/* Returns the next len bytes, which stay in the cursor's data. */
const uint8_t *hti_get_bytes(struct hti_cursor *in, uint64_t len);

/* Floating-point numbers as the bits of IEEE 754. */

static inline uint32_t hti_f32_bits(float v)
{
    uint32_t bits;

    memcpy(&bits, &v, sizeof bits);
    return bits;
}

static inline uint64_t hti_f64_bits(double v)
{
    uint64_t bits;

    memcpy(&bits, &v, sizeof bits);
    return bits;
}

static inline float hti_f32_of_bits(uint64_t bits)
{
    uint32_t narrow = (uint32_t)bits;
    float v;

    memcpy(&v, &narrow, sizeof v);
    return v;
}

static inline double hti_f64_of_bits(uint64_t bits)
{
    double v;

    memcpy(&v, &bits, sizeof v);
    return v;
}

static inline bool hti_bytes_begin(ht_bytes bytes, const char *prefix)
{
    return bytes.len >= strlen(prefix) &&
           memcmp(bytes.data, prefix, strlen(prefix)) == 0;
}

#endif /* BASE_DATA_BYTES_H */
