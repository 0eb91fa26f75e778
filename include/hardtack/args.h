/* SPDX-License-Identifier: Apache-2.0 */
/* hardtack/args.h - writes and reads the arguments of messages, and replies, in
 * the encoding of ractor's derive macro.  So C can call Rust actors, and Rust
 * can call actors in C.  With Erlang and Elixir the same functions write and
 * read terms; docs/erlang.md has the table.
 *
 * ht_args and ht_reader remember their first error, and ignore all further
 * calls after it.  So you need to check for errors only once, at the end.  Use
 * each in one thread at a time.  Only ht_args_call_wait() blocks.
 *
 *   ht_args args = HT_ARGS_INIT;
 *   ht_args_str(&args, "hello");
 *   ht_args_u64(&args, 42);
 *   err = ht_args_cast(node, to, "Cast1", &args);   // and frees it
 */
#ifndef HARDTACK_ARGS_H
#define HARDTACK_ARGS_H

#include <hardtack/actor.h>
#include <hardtack/base.h>

#ifdef __cplusplus
extern "C" {
#endif

struct ProtobufCMessage;
struct ProtobufCMessageDescriptor;

#ifdef __SIZEOF_INT128__
__extension__ typedef unsigned __int128 ht_u128;
__extension__ typedef __int128 ht_i128;
#endif

/** The arguments of a message, or the value of a reply.  Each function below
 *  adds one argument.  You may read data and len while err is HT_OK; the rest
 * is private. */
typedef struct ht_args {
    uint8_t *data;
    size_t len;
    size_t cap;
    ht_err err;
    bool bare; /* a reply, which is one value without its length */
} ht_args;
#define HT_ARGS_INIT                                                           \
    {                                                                          \
        NULL, 0, 0, HT_OK, false                                               \
    }
/** The same for a reply, which has a single value. */
#define HT_REPLY_INIT                                                          \
    {                                                                          \
        NULL, 0, 0, HT_OK, true                                                \
    }

/** Frees the arguments.  Needed only if they are not sent, because the
 * functions that send them free them too.  Does nothing for NULL.  To use the
 * struct again, initialise it again. */
HT_API void ht_args_fini(ht_args *args);

/** These add one value, which is copied.  err becomes HT_ENOMEM, or HT_EINVAL
 * for an invalid value, and for a second value in a reply. */
HT_API void ht_args_u8(ht_args *args, uint8_t v);
HT_API void ht_args_u16(ht_args *args, uint16_t v);
HT_API void ht_args_u32(ht_args *args, uint32_t v);
HT_API void ht_args_u64(ht_args *args, uint64_t v);
HT_API void ht_args_i8(ht_args *args, int8_t v);
HT_API void ht_args_i16(ht_args *args, int16_t v);
HT_API void ht_args_i32(ht_args *args, int32_t v);
HT_API void ht_args_i64(ht_args *args, int64_t v);
#ifdef __SIZEOF_INT128__
HT_API void ht_args_u128(ht_args *args, ht_u128 v);
HT_API void ht_args_i128(ht_args *args, ht_i128 v);
#endif
HT_API void ht_args_f32(ht_args *args, float v);
HT_API void ht_args_f64(ht_args *args, double v);
HT_API void ht_args_bool(ht_args *args, bool v);
/** A Rust char.  HT_EINVAL for surrogates, and above 0x10ffff. */
HT_API void ht_args_char(ht_args *args, uint32_t v);
/** Rust's (). */
HT_API void ht_args_unit(ht_args *args);
/** HT_EINVAL if the text is not UTF-8. */
HT_API void ht_args_str(ht_args *args, const char *s);
HT_API void ht_args_strn(ht_args *args, const char *s, size_t len);
/** A Vec<u8>. */
HT_API void ht_args_bytes(ht_args *args, const void *data, size_t len);
/** Vectors of n elements. */
HT_API void ht_args_vec_u16(ht_args *args, const uint16_t *v, size_t n);
HT_API void ht_args_vec_u32(ht_args *args, const uint32_t *v, size_t n);
HT_API void ht_args_vec_u64(ht_args *args, const uint64_t *v, size_t n);
HT_API void ht_args_vec_i8(ht_args *args, const int8_t *v, size_t n);
HT_API void ht_args_vec_i16(ht_args *args, const int16_t *v, size_t n);
HT_API void ht_args_vec_i32(ht_args *args, const int32_t *v, size_t n);
HT_API void ht_args_vec_i64(ht_args *args, const int64_t *v, size_t n);
#ifdef __SIZEOF_INT128__
HT_API void ht_args_vec_u128(ht_args *args, const ht_u128 *v, size_t n);
HT_API void ht_args_vec_i128(ht_args *args, const ht_i128 *v, size_t n);
#endif
HT_API void ht_args_vec_f32(ht_args *args, const float *v, size_t n);
HT_API void ht_args_vec_f64(ht_args *args, const double *v, size_t n);
HT_API void ht_args_vec_bool(ht_args *args, const bool *v, size_t n);
HT_API void ht_args_vec_char(ht_args *args, const uint32_t *v, size_t n);
/** A protobuf message with its length, as ractor encodes it. */
HT_API void ht_args_message(ht_args *args, const struct ProtobufCMessage *m);
/** The address of an actor, which Hardtack and Erlang nodes can read. HT_EINVAL
 * if the actor lives on a ractor node. */
HT_API void ht_args_ref(ht_args *args, ht_node *node, ht_ref ref);

/** Turns the arguments into Erlang's terms, which actors in C and in Erlang
 *  read, but not those in Rust.  Nothing can be added afterwards.  The
 * functions below do it themselves for an Erlang process; call it before you
 * pass data and len to another one, which would send the block as one binary.
 * err becomes HT_EINVAL for a reply, and for a value that has no term.  node
 * may be NULL if there is no ref. */
HT_API void ht_args_as_terms(ht_args *args, ht_node *node);

/** These send the arguments, as ht_cast(), ht_call_async() and ht_call_wait()
 * do, and always free them.  They return args->err, or an error of that
 *  function. */
HT_API HT_MUSTUSE ht_err ht_args_cast(ht_node *node,
                                      ht_ref to,
                                      const char *variant,
                                      ht_args *args);
HT_API HT_MUSTUSE ht_err ht_args_call_async(ht_actor *self,
                                            ht_ref to,
                                            const char *variant,
                                            ht_args *args,
                                            uint32_t timeout_ms,
                                            ht_reply_fn on_reply,
                                            void *arg);
HT_API HT_MUSTUSE ht_err ht_args_call_wait(ht_node *node,
                                           ht_ref to,
                                           const char *variant,
                                           ht_args *args,
                                           uint32_t timeout_ms,
                                           ht_reply *ret_reply);
/** Answers a call with args, which must be made with HT_REPLY_INIT, and frees
 *  them.  If args->err is set, the caller gets HT_EFAILED, and the error is
 *  returned.  Otherwise fails as ht_reply_ok(). */
HT_API ht_err ht_args_reply(ht_actor *self, ht_call call, ht_args *args);

/** Reads arguments or a reply.  It does not copy them: the message or reply
 * must stay valid as long as the reader, and as the strings that it returns.
 * You may read err; the rest is private. */
typedef struct ht_reader {
    const uint8_t *data;
    size_t len;
    size_t at;
    ht_err err;
    bool bare;
    bool term;
} ht_reader;

/** Reads the arguments of a message, in their order. */
HT_API ht_reader ht_reader_args(const ht_msg *msg);
/** Reads encoded arguments. */
HT_API ht_reader ht_reader_block(const void *data, size_t len);
/** Reads the value of a reply.  If the reply is an error, err is that error. */
HT_API ht_reader ht_reader_reply(const ht_reply *reply);

/** These return the next value, or zero after an error.  If the value has too
 * few bytes, err becomes HT_EARGS; additional bytes are ignored, as in ractor.
 * A term must be of the right kind, and in range. */
HT_API uint8_t ht_read_u8(ht_reader *r);
HT_API uint16_t ht_read_u16(ht_reader *r);
HT_API uint32_t ht_read_u32(ht_reader *r);
HT_API uint64_t ht_read_u64(ht_reader *r);
HT_API int8_t ht_read_i8(ht_reader *r);
HT_API int16_t ht_read_i16(ht_reader *r);
HT_API int32_t ht_read_i32(ht_reader *r);
HT_API int64_t ht_read_i64(ht_reader *r);
#ifdef __SIZEOF_INT128__
HT_API ht_u128 ht_read_u128(ht_reader *r);
HT_API ht_i128 ht_read_i128(ht_reader *r);
#endif
HT_API float ht_read_f32(ht_reader *r);
HT_API double ht_read_f64(ht_reader *r);
HT_API bool ht_read_bool(ht_reader *r);
HT_API uint32_t ht_read_char(ht_reader *r);
HT_API void ht_read_unit(ht_reader *r);
/** Valid UTF-8, without a NUL at its end. */
HT_API ht_bytes ht_read_str(ht_reader *r);
HT_API ht_bytes ht_read_bytes(ht_reader *r);
/** A vector.  Read its elements with the ht_vec_...() functions, not from data,
 *  which may be an Erlang list. */
typedef struct ht_vec {
    const uint8_t *data;
    size_t count;
    uint32_t width;
    uint32_t stride; /* private */
} ht_vec;
/** width is the size of an element: 1, 2, 4, 8 or 16 bytes.  The numbers of an
 *  Erlang list must fit into it, with a sign or without; a float that is read
 * as an integer is 0. */
HT_API ht_vec ht_read_vec(ht_reader *r, size_t width);
/** A vector of Rust's char, each of which is checked. */
HT_API ht_vec ht_read_vec_char(ht_reader *r);
/** Return element i, or zero if there is none or the width does not fit. */
HT_API uint64_t ht_vec_u64(const ht_vec *v, size_t i); /* widths 1 to 8 */
HT_API int64_t ht_vec_i64(const ht_vec *v, size_t i);
#ifdef __SIZEOF_INT128__
HT_API ht_u128 ht_vec_u128(const ht_vec *v, size_t i);
HT_API ht_i128 ht_vec_i128(const ht_vec *v, size_t i);
#endif
HT_API float ht_vec_f32(const ht_vec *v, size_t i);
HT_API double ht_vec_f64(const ht_vec *v, size_t i);
HT_API bool ht_vec_bool(const ht_vec *v, size_t i);
/** Reads what ht_args_message() has written.  Free the result with
 *  protobuf_c_message_free_unpacked(m, NULL).  NULL after an error. */
HT_API struct ProtobufCMessage *
ht_read_message(ht_reader *r, const struct ProtobufCMessageDescriptor *desc);
/** Reads what ht_args_ref() has written.  The actor's node need not be
 * connected yet. */
HT_API ht_ref ht_read_ref(ht_reader *r, ht_node *node);
/** Returns the first error, HT_EARGS if arguments are left, or HT_OK. */
HT_API HT_MUSTUSE ht_err ht_read_end(ht_reader *r);

#ifdef __cplusplus
}
#endif

#endif /* HARDTACK_ARGS_H */
