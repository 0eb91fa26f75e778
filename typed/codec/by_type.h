/* SPDX-License-Identifier: Apache-2.0 */
/* by_type.h - macros that let us write each step of the encoder and decoder
 * once, and have the compiler specialize it for each field type.
 *
 * A step is an HTI_CODEC_INLINE function whose first parameter is the field
 * type.  HTI_RETURN_BY_TYPE() calls it with a constant for that parameter, so
 * the compiler can optimize away all tests of the type. */
#ifndef HTI_TYPED_CODEC_BY_TYPE_H
#define HTI_TYPED_CODEC_BY_TYPE_H

#include "proto/member.h"
#include "proto/pb.h"

/* Force inlining only in optimized builds.  Without optimization, the inlined
 * copies do not share stack slots, so each level of a nested message would need
 * 25 KB.  That would overflow the stack of a blocking handler. */
#ifdef __OPTIMIZE__
#define HTI_CODEC_INLINE static inline __attribute__((always_inline))
#else
#define HTI_CODEC_INLINE static inline
#endif
/* Marks a long or rarely used step that must not be inlined into the loop over
 * a message's fields, which would otherwise run out of registers. */
#define HTI_CODEC_NOINLINE static __attribute__((noinline))

/* Expands to `return step(type, ...)`, with `type` turned into a compile-time
 * constant.  Types that have the same representation both in the struct and on
 * the wire share one specialization: for example, an enum is passed as
 * INT32. */
#define HTI_RETURN_BY_TYPE(type, step, ...)                                    \
    switch (type) {                                                            \
    case PROTOBUF_C_TYPE_ENUM:                                                 \
    case PROTOBUF_C_TYPE_INT32:                                                \
        return step(PROTOBUF_C_TYPE_INT32, __VA_ARGS__);                       \
    case PROTOBUF_C_TYPE_UINT32:                                               \
        return step(PROTOBUF_C_TYPE_UINT32, __VA_ARGS__);                      \
    case PROTOBUF_C_TYPE_SINT32:                                               \
        return step(PROTOBUF_C_TYPE_SINT32, __VA_ARGS__);                      \
    case PROTOBUF_C_TYPE_INT64:                                                \
    case PROTOBUF_C_TYPE_UINT64:                                               \
        return step(PROTOBUF_C_TYPE_UINT64, __VA_ARGS__);                      \
    case PROTOBUF_C_TYPE_SINT64:                                               \
        return step(PROTOBUF_C_TYPE_SINT64, __VA_ARGS__);                      \
    case PROTOBUF_C_TYPE_SFIXED32:                                             \
    case PROTOBUF_C_TYPE_FIXED32:                                              \
        return step(PROTOBUF_C_TYPE_FIXED32, __VA_ARGS__);                     \
    case PROTOBUF_C_TYPE_SFIXED64:                                             \
    case PROTOBUF_C_TYPE_FIXED64:                                              \
        return step(PROTOBUF_C_TYPE_FIXED64, __VA_ARGS__);                     \
    case PROTOBUF_C_TYPE_FLOAT:                                                \
        return step(PROTOBUF_C_TYPE_FLOAT, __VA_ARGS__);                       \
    case PROTOBUF_C_TYPE_DOUBLE:                                               \
        return step(PROTOBUF_C_TYPE_DOUBLE, __VA_ARGS__);                      \
    case PROTOBUF_C_TYPE_BOOL:                                                 \
        return step(PROTOBUF_C_TYPE_BOOL, __VA_ARGS__);                        \
    case PROTOBUF_C_TYPE_STRING:                                               \
        return step(PROTOBUF_C_TYPE_STRING, __VA_ARGS__);                      \
    case PROTOBUF_C_TYPE_BYTES:                                                \
        return step(PROTOBUF_C_TYPE_BYTES, __VA_ARGS__);                       \
    case PROTOBUF_C_TYPE_MESSAGE:                                              \
        return step(PROTOBUF_C_TYPE_MESSAGE, __VA_ARGS__);                     \
    }                                                                          \
    __builtin_unreachable()

#endif /* HTI_TYPED_CODEC_BY_TYPE_H */
