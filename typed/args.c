/* SPDX-License-Identifier: Apache-2.0 */
/* args.c - argument blocks and replies, encoded as by ractor's derive macro.
 *
 * An argument block has for each field its length, as a big-endian u64, and its
 * bytes.  A reply is one value without its length.  Numbers are big-endian
 * (ractor-wire, section 7).
 */
#include <hardtack/args.h>

#include <stdlib.h>
#include <string.h>

#include <protobuf-c/protobuf-c.h>

#include "base/bytes.h"
#include "base/utf8.h"
#include "proto/pb.h"
#include "typed/args_message.h"

#define LEN_BYTES 8

/* ---- building ----------------------------------------------------------- */

void ht_args_fini(ht_args *args)
{
    if (args == NULL) {
        return;
    }
    free(args->data);
    args->data = NULL;
    args->len = 0;
    args->cap = 0;
}

static void fail(ht_args *args, ht_err err)
{
    if (args->err == HT_OK) {
        args->err = err;
    }
}

/* Room for one value of len bytes, its length written before it.  NULL: args
 * has an error. */
static uint8_t *put(ht_args *args, size_t len)
{
    size_t head = args->bare ? 0 : LEN_BYTES;
    uint8_t *data;

    if (args->err != HT_OK) {
        return NULL;
    }
    if (args->bare && args->len > 0) { /* a reply is one value */
        fail(args, HT_EINVAL);
        return NULL;
    }
    data = len <= SIZE_MAX / 2 - args->len - head
               ? hti_grow(args->data, &args->cap, args->len + head + len, 1)
               : NULL;
    if (data == NULL) {
        fail(args, HT_ENOMEM);
        return NULL;
    }
    args->data = data;
    hti_put_be(data + args->len, len, head);
    args->len += head + len;
    return data + args->len - len;
}

/* Room for n elements of width bytes. */
static uint8_t *put_vec(ht_args *args, const void *v, size_t n, size_t width)
{
    if (v == NULL && n > 0) {
        fail(args, HT_EINVAL);
        return NULL;
    }
    if (n > SIZE_MAX / 2 / width) {
        fail(args, HT_ENOMEM);
        return NULL;
    }
    return put(args, n * width);
}

static void put_uint(ht_args *args, uint64_t v, size_t width)
{
    uint8_t *p = put(args, width);

    if (p != NULL) {
        hti_put_be(p, v, width);
    }
}

static uint32_t bits_of_f32(float v)
{
    uint32_t bits;

    memcpy(&bits, &v, sizeof bits);
    return bits;
}

static uint64_t bits_of_f64(double v)
{
    uint64_t bits;

    memcpy(&bits, &v, sizeof bits);
    return bits;
}

/* Numbers, and vectors of them, whose elements follow each other without a
 * count.  bits makes a uint64_t of a value. */
#define DEFINE_NUMBER(name, type, bits)                                        \
    void ht_args_##name(ht_args *args, type v)                                 \
    {                                                                          \
        put_uint(args, bits(v), sizeof(type));                                 \
    }
#define DEFINE_VEC(name, type, bits)                                           \
    void ht_args_vec_##name(ht_args *args, const type *v, size_t n)            \
    {                                                                          \
        uint8_t *p = put_vec(args, v, n, sizeof(type));                        \
                                                                               \
        for (size_t i = 0; p != NULL && i < n; i++) {                          \
            hti_put_be(p + i * sizeof(type), bits(v[i]), sizeof(type));        \
        }                                                                      \
    }
DEFINE_NUMBER(u8, uint8_t, (uint64_t))
DEFINE_NUMBER(u16, uint16_t, (uint64_t))
DEFINE_NUMBER(u32, uint32_t, (uint64_t))
DEFINE_NUMBER(u64, uint64_t, (uint64_t))
DEFINE_NUMBER(i8, int8_t, (uint64_t))
DEFINE_NUMBER(i16, int16_t, (uint64_t))
DEFINE_NUMBER(i32, int32_t, (uint64_t))
DEFINE_NUMBER(i64, int64_t, (uint64_t))
DEFINE_NUMBER(f32, float, bits_of_f32)
DEFINE_NUMBER(f64, double, bits_of_f64)
DEFINE_NUMBER(bool, bool, (uint64_t))
DEFINE_VEC(u16, uint16_t, (uint64_t))
DEFINE_VEC(u32, uint32_t, (uint64_t))
DEFINE_VEC(u64, uint64_t, (uint64_t))
DEFINE_VEC(i8, int8_t, (uint64_t))
DEFINE_VEC(i16, int16_t, (uint64_t))
DEFINE_VEC(i32, int32_t, (uint64_t))
DEFINE_VEC(i64, int64_t, (uint64_t))
DEFINE_VEC(f32, float, bits_of_f32)
DEFINE_VEC(f64, double, bits_of_f64)
DEFINE_VEC(bool, bool, (uint64_t))

void ht_args_char(ht_args *args, uint32_t v)
{
    if (!hti_is_scalar(v)) {
        fail(args, HT_EINVAL);
        return;
    }
    put_uint(args, v, 4);
}

void ht_args_unit(ht_args *args)
{
    (void)put(args, 0);
}

void ht_args_str(ht_args *args, const char *s)
{
    ht_args_strn(args, s, s != NULL ? strlen(s) : 1);
}

void ht_args_strn(ht_args *args, const char *s, size_t len)
{
    if (s != NULL && !hti_utf8_valid(s, len)) {
        fail(args, HT_EINVAL);
        return;
    }
    ht_args_bytes(args, s, len);
}

void ht_args_bytes(ht_args *args, const void *data, size_t len)
{
    uint8_t *p = put_vec(args, data, len, 1);

    if (p != NULL && len > 0) {
        memcpy(p, data, len);
    }
}

void ht_args_vec_char(ht_args *args, const uint32_t *v, size_t n)
{
    for (size_t i = 0; v != NULL && i < n; i++) {
        if (!hti_is_scalar(v[i])) {
            fail(args, HT_EINVAL);
            return;
        }
    }
    ht_args_vec_u32(args, v, n);
}

#ifdef __SIZEOF_INT128__
static void store_be128(uint8_t *p, ht_u128 v)
{
    hti_put_be(p, (uint64_t)(v >> 64), 8);
    hti_put_be(p + 8, (uint64_t)v, 8);
}

void ht_args_u128(ht_args *args, ht_u128 v)
{
    ht_args_vec_u128(args, &v, 1);
}

void ht_args_i128(ht_args *args, ht_i128 v)
{
    ht_args_vec_i128(args, &v, 1);
}

void ht_args_vec_u128(ht_args *args, const ht_u128 *v, size_t n)
{
    uint8_t *p = put_vec(args, v, n, 16);

    for (size_t i = 0; p != NULL && i < n; i++) {
        store_be128(p + 16 * i, v[i]);
    }
}

void ht_args_vec_i128(ht_args *args, const ht_i128 *v, size_t n)
{
    uint8_t *p = put_vec(args, v, n, 16);

    for (size_t i = 0; p != NULL && i < n; i++) {
        store_be128(p + 16 * i, (ht_u128)v[i]);
    }
}
#endif

void ht_args_message(ht_args *args, const struct ProtobufCMessage *m)
{
    size_t size;
    uint8_t *p;

    if (m == NULL) {
        fail(args, HT_EINVAL);
        return;
    }
    size = protobuf_c_message_get_packed_size(m);
    if (size > SIZE_MAX / 4) {
        fail(args, HT_ENOMEM);
        return;
    }
    p = put(args, hti_pb_varint_size(size) + size);
    if (p != NULL) {
        protobuf_c_message_pack(m, hti_pb_put_varint(p, size));
    }
}

/* ---- reading ------------------------------------------------------------ */

ht_reader ht_reader_block(const void *data, size_t len)
{
    ht_reader r = {.data = data, .len = len};

    return r;
}

ht_reader ht_reader_reply(const ht_reply *reply)
{
    ht_reader r = {.data = reply->data, .len = reply->len, .bare = true};

    /* A call that failed has no value to read. */
    r.err = reply->err;
    return r;
}

static void refuse(ht_reader *r, ht_err err)
{
    if (r->err == HT_OK) {
        r->err = err;
    }
}

/* The next value's bytes, at least min of them. */
static bool take(ht_reader *r, size_t min, ht_bytes *ret)
{
    size_t left = r->len - r->at;
    uint64_t len = left;
    size_t head = r->bare ? 0 : LEN_BYTES;

    if (r->err != HT_OK) {
        return false;
    }
    if (left < head) {
        refuse(r, HT_EARGS);
        return false;
    }
    if (!r->bare) {
        len = hti_get_be(r->data + r->at, LEN_BYTES);
    }
    if (len > left - head || len < min) {
        refuse(r, HT_EARGS);
        return false;
    }
    ret->len = (size_t)len;
    /* An empty reader may have no data to point into. */
    ret->data = len > 0 || r->len > 0 ? r->data + r->at + head : NULL;
    r->at += head + (size_t)len;
    return true;
}

/* More bytes than an integer has are ignored, as ractor does. */
static uint64_t take_uint(ht_reader *r, size_t width)
{
    ht_bytes value;

    return take(r, width, &value) ? hti_get_be(value.data, width) : 0;
}

static float f32_of_bits(uint64_t bits)
{
    uint32_t narrow = (uint32_t)bits;
    float v;

    memcpy(&v, &narrow, sizeof v);
    return v;
}

static double f64_of_bits(uint64_t bits)
{
    double v;

    memcpy(&v, &bits, sizeof v);
    return v;
}

static bool is_one(uint64_t bits)
{
    return bits == 1;
}

#define DEFINE_READ(name, type, of_bits)                                       \
    type ht_read_##name(ht_reader *r)                                          \
    {                                                                          \
        return of_bits(take_uint(r, sizeof(type)));                            \
    }
DEFINE_READ(u8, uint8_t, (uint8_t))
DEFINE_READ(u16, uint16_t, (uint16_t))
DEFINE_READ(u32, uint32_t, (uint32_t))
DEFINE_READ(u64, uint64_t, (uint64_t))
DEFINE_READ(i8, int8_t, (int8_t))
DEFINE_READ(i16, int16_t, (int16_t))
DEFINE_READ(i32, int32_t, (int32_t))
DEFINE_READ(i64, int64_t, (int64_t))
DEFINE_READ(f32, float, f32_of_bits)
DEFINE_READ(f64, double, f64_of_bits)
DEFINE_READ(bool, bool, is_one)

uint32_t ht_read_char(ht_reader *r)
{
    uint32_t v = (uint32_t)take_uint(r, 4);

    if (!hti_is_scalar(v)) {
        refuse(r, HT_EARGS);
        return 0;
    }
    return v;
}

void ht_read_unit(ht_reader *r)
{
    ht_bytes ignored;

    (void)take(r, 0, &ignored);
}

ht_bytes ht_read_bytes(ht_reader *r)
{
    ht_bytes value = {NULL, 0};

    (void)take(r, 0, &value);
    return value;
}

ht_bytes ht_read_str(ht_reader *r)
{
    ht_bytes value = ht_read_bytes(r);

    if (!hti_utf8_valid(value.data, value.len)) {
        refuse(r, HT_EARGS);
        return (ht_bytes){NULL, 0};
    }
    return value;
}

/* ---- vectors ------------------------------------------------------------ */

ht_vec ht_read_vec(ht_reader *r, size_t width)
{
    ht_vec v = {NULL, 0, width};
    ht_bytes value;

    if (width == 0 || width > 16 || (width & (width - 1)) != 0) {
        refuse(r, HT_EINVAL);
        return v;
    }
    if (take(r, 0, &value)) {
        v.data = value.data;
        v.count = value.len / width;
    }
    return v;
}

ht_vec ht_read_vec_char(ht_reader *r)
{
    ht_vec v = ht_read_vec(r, 4);

    for (size_t i = 0; i < v.count; i++) {
        if (!hti_is_scalar((uint32_t)hti_get_be(v.data + 4 * i, 4))) {
            refuse(r, HT_EARGS);
            v.count = 0;
        }
    }
    return v;
}

/* Out of range, or of a width that does not fit: zero. */
static uint64_t element(const ht_vec *v, size_t i, size_t width_max)
{
    if (i >= v->count || v->width > width_max) {
        return 0;
    }
    return hti_get_be(v->data + i * v->width, v->width);
}

uint64_t ht_vec_u64(const ht_vec *v, size_t i)
{
    return element(v, i, 8);
}

int64_t ht_vec_i64(const ht_vec *v, size_t i)
{
    uint64_t bits = element(v, i, 8);
    uint64_t sign = v->width < 8 ? UINT64_C(1) << (8 * v->width - 1) : 0;

    /* Flip the sign bit up and take it off again: extends it. */
    return (int64_t)((bits ^ sign) - sign);
}

float ht_vec_f32(const ht_vec *v, size_t i)
{
    return f32_of_bits(v->width == 4 ? element(v, i, 4) : 0);
}

double ht_vec_f64(const ht_vec *v, size_t i)
{
    return f64_of_bits(v->width == 8 ? element(v, i, 8) : 0);
}

bool ht_vec_bool(const ht_vec *v, size_t i)
{
    return element(v, i, 1) == 1;
}

#ifdef __SIZEOF_INT128__
static ht_u128 load_be128(const uint8_t *p)
{
    return (ht_u128)hti_get_be(p, 8) << 64 | hti_get_be(p + 8, 8);
}

ht_u128 ht_read_u128(ht_reader *r)
{
    ht_bytes value;

    return take(r, 16, &value) ? load_be128(value.data) : 0;
}

ht_i128 ht_read_i128(ht_reader *r)
{
    return (ht_i128)ht_read_u128(r);
}

ht_u128 ht_vec_u128(const ht_vec *v, size_t i)
{
    if (v->width != 16) {
        return element(v, i, 8);
    }
    return i < v->count ? load_be128(v->data + 16 * i) : 0;
}

ht_i128 ht_vec_i128(const ht_vec *v, size_t i)
{
    return v->width == 16 ? (ht_i128)ht_vec_u128(v, i) : ht_vec_i64(v, i);
}
#endif

/* ---- messages, and the end ---------------------------------------------- */

struct ProtobufCMessage *
ht_read_message(ht_reader *r, const struct ProtobufCMessageDescriptor *desc)
{
    ProtobufCMessage *m = NULL;
    ht_bytes value;
    ht_err err;

    if (!take(r, 0, &value)) {
        return NULL;
    }
    err = hti_message_decode_delimited(desc, value, &m);
    if (err != HT_OK) {
        refuse(r, err);
    }
    return m;
}

ht_err ht_read_end(ht_reader *r)
{
    if (!r->bare && r->at != r->len) {
        refuse(r, HT_EARGS);
    }
    return r->err;
}
