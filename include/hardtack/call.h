/* SPDX-License-Identifier: Apache-2.0 */
/* hardtack/call.h - calls to groups and to all nodes, retries, circuit
 * breakers, forwarding, deadlines, cancellation and streams.
 *
 *   ht_dest workers = {.group = "workers", .tries = 3};
 *   err = ht_ask_wait(node, &workers, "Run", job, job_len, &reply);
 *
 * The rules at the top of actor.h apply.  service.h has the typed forms. */
#ifndef HARDTACK_CALL_H
#define HARDTACK_CALL_H

#include <hardtack/actor.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- where a call goes -------------------------------------------------- */

/* Bits of ht_dest.retry.  A call that was refused before it began is always
 * tried again: no actor or connection was known, or a queue was full.
 * With these bits, a call may be handled more than once. */
#define HT_RETRY_LOST   1u /* no answer in time, or the actor or link ended */
#define HT_RETRY_FAILED 2u /* the answer was HT_EFAILED */

typedef struct ht_breaker ht_breaker;
struct ProtobufCMessageDescriptor;

/** The destination of a call, and its policy.  Set exactly one of ref, refs,
 *  name and group.  The actor is looked up again for each try. */
typedef struct ht_dest {
    ht_ref ref;
    const ht_ref *refs; /* each try takes the next one */
    size_t refs_count;
    const char *name; /* of an actor or an entity */
    const char *node; /* of the name, as NAME@HOST; NULL: any, as ht_find() */
    const char *group;
    const char *scope; /* of the group; may be NULL */
    /* Chooses the member.  A further try goes to another one, on another node
     * if possible; but by key, to the member that has the key then. */
    ht_route route;
    /* Call all refs, all members, or the name on all nodes, and gather the
     * answers for ht_answer_next().  All nodes are this one and the connected
     * Hardtack nodes that are neither hidden nor restricted in their rights.
     * Not with the name of an entity, which exists only once. */
    bool all;

    uint32_t timeout_ms; /* for all tries together; as in ht_call_async() */
    /* 0: 1; HT_INFINITE: until the next pause would pass the timeout. */
    uint32_t tries;
    uint32_t try_ms; /* the timeout of one try; 0: all that is left */
    uint32_t retry;  /* HT_RETRY_* */
    /* The pause between tries doubles from pause_ms (0: 20) to pause_max_ms (0:
     * 2000).  Each is varied at random by up to half. */
    uint32_t pause_ms, pause_max_ms;
    /* How many messages the writer of a stream may be ahead of the reader; 0:
     * 64, at most 65,536.  A message counts once more for each 4 KiB. */
    uint32_t window;
    ht_breaker *breaker; /* NULL: none.  Not with all. */
    /* The type of the one protobuf message in the arguments, or NULL.  With it,
     * an Erlang process gets a map.  Stubs set it.  It must outlive the call.
     */
    const struct ProtobufCMessageDescriptor *input;
    uint64_t reserved[3]; /* 0 */
} ht_dest;

/** ht_call_async() to a destination.  If all tries fail, the error of the last
 *  is returned or is the answer.  An empty group is HT_ENOPROC.  Also
 *  HT_EBREAKER, and HT_ECANCELLED (the node is stopping). */
HT_API HT_MUSTUSE ht_err ht_ask_async(ht_actor *self,
                                      const ht_dest *to,
                                      const char *variant,
                                      const void *args,
                                      size_t args_len,
                                      ht_reply_fn on_reply,
                                      void *arg,
                                      ht_call_id *ret_call);
/** The same, but waits as ht_call_wait(). */
HT_API HT_MUSTUSE ht_err ht_ask_wait(ht_node *node,
                                     const ht_dest *to,
                                     const char *variant,
                                     const void *args,
                                     size_t args_len,
                                     ht_reply *ret_reply);

/** What one of those answered who were called with ht_dest.all. */
typedef struct ht_answer {
    ht_ref ref;       /* none if it was called by name */
    const char *node; /* NAME@HOST; "" if that is not known */
    ht_reply reply;   /* HT_ETIMEDOUT: it did not answer */
    size_t next;      /* private */
} ht_answer;
/**
 * Read the next answer from the reply to a call with ht_dest.all.  Begin with a
 * zeroed *answer, which then points into gathered.  False: there is no more.
 *
 * There is one answer for each who was called, in the order of their arrival.
 * The reply itself is HT_OK even if all have failed, or the group was empty.
 * An answer for which there was no room is HT_ETOOBIG (docs/calls.md).
 */
HT_API bool ht_answer_next(const ht_reply *gathered, ht_answer *answer);

/**
 * Make a circuit breaker.  It opens when so many calls in a row were refused,
 * lost or HT_EFAILED, each after all its tries.  Then calls fail at once with
 * HT_EBREAKER, except one trial every open_ms; if that succeeds, it closes.
 * Neither number may be 0.  Any threads and actors of one node may share it.
 *
 * A cancel does not count, nor does a timeout that an inherited deadline has
 * shortened.  For each trial that ends so, two more pass in the next open_ms.
 */
HT_API HT_MUSTUSE ht_err ht_breaker_new(uint32_t failures,
                                        uint32_t open_ms,
                                        ht_breaker **ret_breaker);
/** Stubs and calls that use it keep it until they end.  NULL is fine. */
HT_API void ht_breaker_free(ht_breaker *breaker);

/* ---- a call that self has to answer ------------------------------------- */

/** A call that was handed on so often is answered HT_EFAILED instead.  Nodes
 *  that disagree about its destination would else pass it round for ever.
 *  An entity counts anew. */
#define HT_FORWARDS_MAX 32

/**
 * Hand an open call on: the destination answers the caller, also if self ends.
 * The deadline, a cancel and a stream's demand follow the call.  If it cannot
 * be delivered, the caller gets the error.  Not with ht_dest.all, nor after
 * ht_reply_more().  HT_ENOENT: the call is not open.  A cast is passed on as a
 * cast of self, with one try and without a limit of forwards.
 *
 * The caller's right to send to the destination is not checked, and another
 * node sees the call as one of this node.  ht_msg_from() is the caller, but
 * self if neither the caller nor the destination is on this node.
 */
HT_API ht_err ht_forward(ht_actor *self,
                         ht_call call,
                         const ht_dest *to,
                         const char *variant,
                         const void *args,
                         size_t args_len);

/** How long the caller still waits, by the clock as it is now; or HT_INFINITE.
 *  0: the call has expired, was cancelled or is not open, or its caller or the
 *  link has ended.  A long handler asks this from time to time.  After 0 it
 *  need not answer, unless self is an entity. */
HT_API uint32_t ht_call_left_ms(ht_actor *self, ht_call call);
/** The calls that this handler makes from now on do not inherit the deadline of
 *  the call that it handles; see ht_call_async(). */
HT_API void ht_call_detach(ht_actor *self);

/** state HT_OK: ht_reply_more() was HT_EBUSY, and may be tried again.
 *  HT_ECANCELLED: nobody waits any more, and the call is no longer open. */
typedef void (*ht_call_fn)(ht_actor *self,
                           ht_call call,
                           ht_err state,
                           void *arg);
/** Have on_change run in turns of self, until self answers or forwards the
 *  call.  drop(arg) runs once when the call is over, but not during on_change;
 *  on any thread if self has ended.  It may be NULL.  After an error nothing
 *  runs: HT_ENOENT (the call is not open), HT_EEXIST (it is watched). */
HT_API HT_MUSTUSE ht_err ht_call_watch(ht_actor *self,
                                       ht_call call,
                                       ht_call_fn on_change,
                                       void (*drop)(void *arg),
                                       void *arg);

/* ---- streams: a call that is answered by many messages ------------------ */

/**
 * Send a message of a stream; the call stays open.  ht_reply_error() ends the
 * stream, and so does ht_reply_ok(), whose data, if any, are the last message.
 *
 *   HT_EBUSY         the reader or the link is behind; see ht_call_watch()
 *   HT_ENOENT        nobody reads any more, or the call is not open
 *   HT_EUNSUPPORTED  the caller expects a single answer, or self is an entity
 *   HT_ETOOBIG       the message is larger than the reader's node accepts
 */
HT_API HT_MUSTUSE ht_err ht_reply_more(ht_actor *self,
                                       ht_call call,
                                       const void *data,
                                       size_t len);
/** The same for an actor with ht_actor_spec.waits: it waits instead of
 *  HT_EBUSY, and may fail as ht_call_wait(). */
HT_API HT_MUSTUSE ht_err ht_reply_more_wait(ht_actor *self,
                                            ht_call call,
                                            const void *data,
                                            size_t len);

/** The reading end of a stream: a plain value.  id 0: none. */
typedef struct ht_stream {
    uint64_t id;
} ht_stream;

/**
 * Call a destination, and take many answers.  They come in order and without
 * gaps.  An actor that answers only once gives a stream of one message.
 *
 * timeout_ms limits the whole stream; 0: no limit, and none is inherited.
 * Tries end with the first message, and try_ms does not apply.  Not with all.
 * Errors of the call are read from the stream.  HT_EBREAKER, HT_EBUSY,
 * HT_ECANCELLED (the node is stopping).
 */
HT_API HT_MUSTUSE ht_err ht_stream_open(ht_node *node,
                                        const ht_dest *to,
                                        const char *variant,
                                        const void *args,
                                        size_t args_len,
                                        ht_stream *ret_stream);
/** Ask for the next message, as ht_call_async(); one at a time.  After the last
 *  one the answer is HT_ECLOSED, or the error that ended the stream (its own
 *  timeout is HT_EEXPIRED).  After HT_ETIMEDOUT the stream goes on.  After
 *  ht_call_cancel() close it, because a message may be missing. */
HT_API HT_MUSTUSE ht_err ht_stream_next_async(ht_actor *self,
                                              ht_stream stream,
                                              uint32_t timeout_ms,
                                              ht_reply_fn on_reply,
                                              void *arg,
                                              ht_call_id *ret_call);
/** The same, but waits as ht_call_wait(). */
HT_API HT_MUSTUSE ht_err ht_stream_next_wait(ht_node *node,
                                             ht_stream stream,
                                             uint32_t timeout_ms,
                                             ht_reply *ret_reply);
/** Free a stream, and cancel its call; reading it is then HT_ENOPROC.  This
 *  happens by itself when its end was read, and when the actor ends that opened
 *  it.  A stream that is closed, or none, is fine. */
HT_API void ht_stream_close(ht_node *node, ht_stream stream);

#ifdef __cplusplus
}
#endif

#endif /* HARDTACK_CALL_H */
