/* SPDX-License-Identifier: Apache-2.0 */
/* hardtack/service.h - typed messages: an actor serves a protobuf service, and
 * others call it by the functions that protoc generates.
 *
 *   static const Calc_Service calc = CALC__INIT(calc__);
 *   static const ht_behavior behavior = {.handle = ht_serve,
 *                                        .service = &calc.base};
 *   ht_actor_spec spec = {.name = "calc", .behavior = &behavior};
 *   err = ht_spawn(node, &spec, &ref);
 *
 * The variant is the method's name, and the request is encoded as ractor does
 * it, so a stub calls actors in C and in Rust.  A method that returns
 * hardtack.None is a cast.  Compile your own .proto files only; the library has
 * the code of hardtack.proto:
 *
 *   protoc -I. -I"$(pkg-config --variable=includedir hardtack)" \
 *       --c_out=. mine.proto
 */
#ifndef HARDTACK_SERVICE_H
#define HARDTACK_SERVICE_H

#include <hardtack/actor.h>
#include <hardtack/base.h>
#include <hardtack/call.h>

#ifdef __cplusplus
extern "C" {
#endif

struct ProtobufCMessage;
struct ProtobufCService;
struct ProtobufCServiceDescriptor;

/* ---- serving ------------------------------------------------------------ */

/**
 * The handle of a behaviour that has a service.  It calls the service's
 * function for the message, which finds the actor's state by
 * ht_state(ht_current()).  All actors of the behaviour share the service, so it
 * must not be changed.
 *
 * The function answers by its closure or by ht_fail(), now or in a later turn
 * of the actor.  It may keep closure_data until then, but not the request.  A
 * cast is not answered.  To give closure and closure_data to a stub's function
 * is ht_forward().
 *
 *   HT_ENOVARIANT  the service has no such method: your own handle can call
 *                  this first, and handle such messages itself
 *   HT_EARGS       the request cannot be decoded
 *   HT_EINVAL      the code was generated with optimize_for = CODE_SIZE
 */
HT_API ht_err ht_serve(ht_actor *self, const ht_msg *msg, ht_call call);

/** Answer with an error, as ht_reply_error().  call is the function's
 *  closure_data.  Does nothing for a cast, or if the call was answered. */
HT_API void ht_fail(void *call, ht_err code, const char *reason);
/** The call that a function's closure_data stands for, as call.h takes it. */
HT_API ht_call ht_service_call(void *closure_data);
/** For a method that returns a stream: ht_reply_more() with a message, or
 *  ht_reply_more_wait() if the actor waits.  The closure sends a last message;
 *  ht_reply_ok() without data ends the stream without one. */
HT_API HT_MUSTUSE ht_err
ht_service_more(ht_call call, const struct ProtobufCMessage *message);
/** The sender of the message that is being handled; none if it is unknown. */
HT_API ht_ref ht_service_from(void);

/** The service of an actor of this node; NULL: it has none. */
HT_API const struct ProtobufCServiceDescriptor *
ht_service_descriptor(ht_node *node, ht_ref ref);

/* ---- calling ------------------------------------------------------------ */

/** The actor that generated functions call. */
typedef struct ht_stub ht_stub;

/**
 * Make a stub.  It does not check that the actor has the service.  descriptor
 * must exist as long as the stub.  One thread at a time may use it.
 *
 * In an ordinary thread, and in an actor with ht_actor_spec.waits, a generated
 * function waits for the answer, and calls the closure before it returns.  In
 * other callbacks, the closure runs in a later turn of the same actor; but for
 * a cast, and if the call fails at once, it also runs before the function
 * returns.  After an error the closure gets NULL, and ht_stub_error() tells the
 * error.
 */
HT_API HT_MUSTUSE ht_err
ht_stub_new(ht_node *node,
            ht_ref to,
            const struct ProtobufCServiceDescriptor *descriptor,
            ht_stub **ret_stub);
/** The same for an actor or entity that has a name, as ht_cast_name() finds it
 *  at each call.  Copies the names. */
HT_API HT_MUSTUSE ht_err
ht_stub_new_name(ht_node *node,
                 const char *node_name,
                 const char *name,
                 const struct ProtobufCServiceDescriptor *descriptor,
                 ht_stub **ret_stub);
/**
 * The same for any destination, with its tries and its breaker.  Copies to.
 *
 * With to->all, the closure runs for each answer (see ht_stub_answer()), and
 * then once more with NULL and HT_ECLOSED, or with the error of the whole call.
 * A cast has one try; to all, it needs a group.
 */
HT_API HT_MUSTUSE ht_err
ht_stub_new_dest(ht_node *node,
                 const ht_dest *to,
                 const struct ProtobufCServiceDescriptor *descriptor,
                 ht_stub **ret_stub);
/** Free a stub before its node.  Closures of calls in flight still run.  NULL
 * is fine. */
HT_API void ht_stub_free(ht_stub *stub);
/** The first argument of the generated functions; valid until the stub is
 * freed.
 */
HT_API struct ProtobufCService *ht_stub_service(ht_stub *stub);
/**
 * ht_stub_service() for one call of a method that returns a stream; protoc does
 * not mark these.  The closure runs for each message, and then once with NULL
 * and HT_ECLOSED, or the error that has ended the stream.  Before it first
 * runs, *ret_stream is set, for ht_stream_close(); ret_stream may be NULL.
 */
HT_API struct ProtobufCService *ht_stub_stream(ht_stub *stub,
                                               ht_stream *ret_stream);
/** ht_stub_service() for one call that goes to the member of the stub's group
 *  that has the key.  Borrows key until the generated function returns. */
HT_API struct ProtobufCService *
ht_stub_key(ht_stub *stub, const void *key, size_t key_len);
/** The timeout of later calls; 0: 5000, or HT_INFINITE. */
HT_API void ht_stub_set_timeout(ht_stub *stub, uint32_t timeout_ms);
/** In a closure, or after a function that has waited: the err of its ht_reply,
 * or the error of sending.  ret_reason may be NULL; *ret_reason is never NULL,
 * and valid until the next answer in this thread, or the next wait. */
HT_API ht_err ht_stub_error(const char **ret_reason);
/** In a closure, before it calls or waits: whose answer this is.  NULL at the
 *  end, and without ht_dest.all. */
HT_API const ht_answer *ht_stub_answer(void);

#ifdef __cplusplus
}
#endif

#endif /* HARDTACK_SERVICE_H */
