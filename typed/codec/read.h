/* SPDX-License-Identifier: Apache-2.0 */
/* read.h - reads numbers and texts from untrusted bytes, for decode.c.  It
 * knows neither messages nor memory.
 *
 * Each function is given the place to read at, `from`, and reads nothing at or
 * behind `end`.  It returns the place behind what it has read, or NULL to give
 * up.  Unlike a struct hti_pb_in, such a place stays in a register across
 * calls. */
#ifndef HTI_TYPED_CODEC_READ_H
#define HTI_TYPED_CODEC_READ_H

#include "base/text/utf8.h"
#include "typed/codec/by_type.h"

/* These words have the lowest and the highest bit of each of their bytes. */
#define HTI_LOW_BITS  UINT64_C(0x0101010101010101)
#define HTI_HIGH_BITS UINT64_C(0x8080808080808080)

/* ---- keys and lengths --------------------------------------------------- */

HTI_CODEC_INLINE const uint8_t *
hti_read_varint(const uint8_t *from, const uint8_t *end, uint64_t *ret)
{
    struct hti_pb_in in = {from, end};

    return hti_pb_varint(&in, ret) ? in.p : NULL;
}

/* Reads a key or a length.  protobuf-c accepts at most five bytes for these,
 * although pb.h accepts ten. */
HTI_CODEC_INLINE const uint8_t *
hti_read_varint32(const uint8_t *from, const uint8_t *end, uint64_t *ret)
{
    const uint8_t *next;

    if (__builtin_expect(from != end && *from < 0x80, 1)) {
        *ret = *from;
        return from + 1;
    }
    next = hti_read_varint(from, end, ret);
    return next != NULL && next - from <= 5 && *ret <= UINT32_MAX ? next : NULL;
}

/* Reads a length, and checks that so many bytes follow. */
HTI_CODEC_INLINE const uint8_t *
hti_read_length(const uint8_t *from, const uint8_t *end, size_t *ret)
{
    uint64_t len = 0;

    from = hti_read_varint32(from, end, &len);
    *ret = len;
    return from != NULL && len <= (size_t)(end - from) ? from : NULL;
}

/* Skips a value.  It gives up at a group, which protobuf-c refuses. */
HTI_CODEC_INLINE const uint8_t *
hti_skip_value(uint32_t wire, const uint8_t *from, const uint8_t *end)
{
    uint64_t ignored;
    size_t len;

    switch (wire) {
    case HTI_PB_VARINT:
        return hti_read_varint(from, end, &ignored);
    case HTI_PB_LEN:
        from = hti_read_length(from, end, &len);
        return from != NULL ? from + len : NULL;
    case HTI_PB_FIXED32:
        return end - from >= 4 ? from + 4 : NULL;
    case HTI_PB_FIXED64:
        return end - from >= 8 ? from + 8 : NULL;
    default:
        return NULL;
    }
}

/* ---- numbers ------------------------------------------------------------ */

/* Stores a number as its struct holds it.  A type of 32 bits drops the higher
 * bits before anything else, as in protobuf-c, but a bool looks at all. */
HTI_CODEC_INLINE void
hti_store_number(ProtobufCType type, void *value, uint64_t wide)
{
    uint32_t narrow = type == PROTOBUF_C_TYPE_BOOL ? wide != 0 : (uint32_t)wide;

    if (type == PROTOBUF_C_TYPE_SINT64) {
        wide = (uint64_t)hti_pb_unzigzag(wide);
    } else if (type == PROTOBUF_C_TYPE_SINT32) {
        narrow = (uint32_t)hti_pb_unzigzag(narrow);
    }
    if (hti_type_size(type) == sizeof(wide)) {
        memcpy(value, &wide, sizeof(wide));
    } else {
        memcpy(value, &narrow, sizeof(narrow));
    }
}

HTI_CODEC_INLINE const uint8_t *hti_read_number(ProtobufCType type,
                                                const uint8_t *from,
                                                const uint8_t *end,
                                                void *value)
{
    uint64_t number = 0;

    if (hti_type_wire(type) == HTI_PB_VARINT) {
        from = hti_read_varint(from, end, &number);
    } else if (hti_type_size(type) <= (size_t)(end - from)) {
        number = hti_get_le(from, hti_type_size(type));
        from += hti_type_size(type);
    } else {
        return NULL;
    }
    hti_store_number(type, value, number);
    return from;
}

/* Counts the varints that end in these bytes.  Each ends with its only byte
 * that lacks the high bit. */
static inline size_t hti_count_varints(const uint8_t *from, const uint8_t *end)
{
    size_t count = 0;

    for (; end - from >= 8; from += 8) {
        /* A byte of `ends` is 1 where a varint ends, and 0 elsewhere.  The
         * multiplication adds all eight bytes up in the highest one. */
        uint64_t ends = (~hti_get_le(from, 8) & HTI_HIGH_BITS) >> 7;

        count += ends * HTI_LOW_BITS >> 56;
    }
    for (; from != end; from++) {
        count += *from < 0x80;
    }
    return count;
}

/* Reads a varint without a test for the end of the input.  The caller has seen
 * a byte without the high bit at or behind `from`, where this stops at the
 * latest. */
HTI_CODEC_INLINE const uint8_t *hti_read_ended_varint(const uint8_t *from,
                                                      uint64_t *ret)
{
    uint64_t byte = *from++, number = byte;

#pragma GCC unroll 10
    for (unsigned shift = 7; byte >= 0x80; shift += 7) {
        byte = *from++;
        /* The tenth byte has only one valid bit, so it is also the last. */
        if (shift == 63 && byte > 1) {
            return NULL;
        }
        /* The byte before has left its high bit in the number, at 1 << shift.
         * Subtracting 1 from this byte takes that bit away. */
        number += (byte - 1) << shift;
        if (shift == 63) {
            break;
        }
    }
    *ret = number;
    return from;
}

/* ---- texts -------------------------------------------------------------- */

/* Returns a word in which some byte has its high bit if, and only if, a byte of
 * the given word is NUL or is not ASCII.  A byte that is not ASCII has that bit
 * itself, and a NUL gets it when 1 is subtracted.  A byte borrows from its
 * neighbour only if there is a NUL. */
HTI_CODEC_INLINE uint64_t hti_unusual_bytes(uint64_t word)
{
    return word | (word - HTI_LOW_BITS);
}

HTI_CODEC_INLINE uint64_t hti_copy_word(char *to, const uint8_t *from)
{
    uint64_t word;

    memcpy(&word, from, sizeof(word));
    memcpy(to, &word, sizeof(word));
    return hti_unusual_bytes(word);
}

/* Copies len bytes, and adds a NUL.  Returns whether they are UTF-8 without a
 * NUL.  Most texts are short and ASCII, and are checked while they are
 * copied. */
HTI_CODEC_INLINE bool hti_copy_text(char *to, const uint8_t *from, size_t len)
{
    uint64_t unusual = 0;

    to[len] = '\0';
    if (len >= 8 && len <= 64) {
        /* The last word may overlap the word before it. */
        unusual = hti_copy_word(to + len - 8, from + len - 8);
        for (size_t i = 0; i < len - 8; i += 8) {
            unusual |= hti_copy_word(to + i, from + i);
        }
    } else if (len < 8) {
        for (size_t i = 0; i < len; i++) {
            /* This is hti_unusual_bytes() for one byte. */
            unusual |= from[i] | (from[i] - 1u);
            to[i] = (char)from[i];
        }
    } else {
        memcpy(to, from, len);
        unusual = HTI_HIGH_BITS;
    }
    return (unusual & HTI_HIGH_BITS) == 0 ||
           (strlen(to) == len && hti_utf8_valid(to, len));
}

#endif /* HTI_TYPED_CODEC_READ_H */
