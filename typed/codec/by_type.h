/* SPDX-License-Identifier: Apache-2.0 */
/* by_type.h - lets the encoder and the decoder write each step once, and has
 * the compiler make a version of it for each type of field.
 *
 * Such a step is an HTI_CODEC_INLINE function whose first parameter is the
 * type.  HTI_RETURN_BY_TYPE() calls it with a constant, so the compiler removes
 * all its tests of the type. */
#ifndef HTI_TYPED_CODEC_BY_TYPE_H
#define HTI_TYPED_CODEC_BY_TYPE_H

#include "proto/member.h"
#include "proto/pb.h"

/* Without optimisation, the inlined copies share no room on the stack.  Each
 * level of a message would take 25 KB, and a nested message would overflow the
 * stack of a handler that waits. */
#ifdef __OPTIMIZE__
#define HTI_CODEC_INLINE static inline __attribute__((always_inline))
#else
#define HTI_CODEC_INLINE static inline
#endif
/* Keeps a long or rare step out of the loop over a message's fields, which
 * would otherwise run out of registers. */
#define HTI_CODEC_APART static __attribute__((noinline))

/* Returns step(type, ...).  Some types have the same bytes in the struct and on
 * the wire as another type, and the step is given that other type. */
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
