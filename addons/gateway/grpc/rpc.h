/* SPDX-License-Identifier: Apache-2.0 */
/* rpc.h - one gRPC call, which is one stream of an HTTP/2 connection.
 *
 * When its headers have arrived, a call is admitted as an HTTP request is, and
 * gets a handler.  The handler of an ordinary call makes an op of it
 * (call/op.h).  The gateway's own services have handlers of their own.  The
 * handler gets the request's messages, sends messages, and finishes the call
 * with a status:
 *
 *   NEW --admitted--> OPEN --gw_rpc_finish()--> FINISHED --written--> freed
 *
 * A call can be finished in any state, and the client can close its stream in
 * any state.  Its handler is then stopped, exactly once.
 *
 * The calls on one connection may belong to different users, for example behind
 * a proxy.  But the gateway's checks of rights look at the connection's client.
 * So before anything is checked for a call, gw_rpc_enter() must lend the call's
 * identity to the client.
 *
 * Thread: call these functions from the actor that represents the web client,
 * unless a comment says otherwise. */
#ifndef GW_GRPC_RPC_H
#define GW_GRPC_RPC_H

#include "addons/gateway/call/answerer.h"
#include "addons/gateway/grpc/http2.h"
#include "addons/gateway/grpc/wire.h"

/* What a call does with its request. */
struct gw_rpc_handler {
    /* A message of the request has arrived, which is borrowed. */
    void (*message)(struct gw_rpc *rpc, ht_bytes message);
    /* The handler may have something to do: its time due_ms has come, there is
     * room for output, or the connection drains.  It may be NULL. */
    void (*attend)(struct gw_rpc *rpc, uint64_t now_ms);
    /* The call is over, for the reason err.  The handler frees rpc->state. */
    void (*stop)(struct gw_rpc *rpc, ht_err err);
    /* The request is a stream.  Otherwise it must have exactly one message,
     * which the handler gets when the request has ended. */
    bool takes_stream;
    /* The call counts against no limit on rates or connections, so that a full
     * gateway still reports its health. */
    bool watches;
};
extern const struct gw_rpc_handler gw_actor_handler, gw_check_handler,
    gw_watch_handler, gw_reflection_handler;

/* The texts that a call keeps from its headers. */
enum gw_rpc_text {
    GW_RPC_SERVICE,
    GW_RPC_METHOD,
    GW_RPC_TARGET,
    GW_RPC_ROUTING_KEY,
    GW_RPC_IDEMPOTENCY_KEY,
    GW_RPC_TRACEPARENT,
    GW_RPC_TRACESTATE,
    GW_RPC_AUTHORITY,
    GW_RPC_TEXTS,
};

struct gw_rpc {
    TAILQ_ENTRY(gw_rpc) entry; /* in h2->open or h2->closed */
    struct gw_h2 *h2;
    int32_t id; /* of its stream */
    enum { GW_RPC_NEW, GW_RPC_OPEN, GW_RPC_FINISHED } stage;
    const struct gw_rpc_handler *handler;
    void *state; /* the handler's */

    /* These identify the caller.  gw_rpc_enter() copies them to the
     * connection. */
    struct gw_rpc_login *login; /* NULL: the call has no token */
    uint8_t address[HTI_ADDRESS_KEY_BYTES];
    char address_text[64];
    bool local, names_no_client;
    /* A token that is signed by an unknown key waits here while the keys of its
     * issuer are fetched.  The call stays NEW until then. */
    char *token;
    bool has_waited;

    /* The request. */
    struct hti_bytes texts;         /* each ends with a NUL */
    uint32_t text_at[GW_RPC_TEXTS]; /* offsets in texts */
    const char *authority; /* for the span; valid while the op starts */
    uint64_t age_ms;       /* by hardtack-age-ms; 0: it is no repetition */
    enum gw_grpc_coding coding;
    struct hti_bytes in; /* received, and not given to the handler yet */
    bool ended;          /* the client has sent all of it */
    bool given;          /* the handler has its only message */
    bool paused;         /* the handler takes no message at present */
    /* The request is no gRPC call, and gets this status of HTTP instead. */
    unsigned http_status;
    bool is_head;

    uint64_t begun_ms;
    uint64_t whole_ms;    /* when its first message was complete; 0: not yet */
    uint64_t deadline_ms; /* by grpc-timeout; UINT64_MAX: none */
    /* When to attend the handler, or to close the stream of a call that was
     * answered early.  UINT64_MAX: never. */
    uint64_t due_ms;

    /* The answer. */
    struct hti_bytes out;
    size_t out_at;   /* the bytes before this offset were sent */
    bool answering;  /* its headers were queued */
    bool sending;    /* nghttp2 is fetching the bytes in out */
    bool wants_room; /* the handler waits until out is nearly empty */
    bool closed;     /* its stream is gone, or is being reset */
    enum gw_grpc_status status;
    ht_err err;
    char *reason; /* NULL: none */
};

/* ---- rpc.c: the request and the lifecycle -------------------------------- */

/* These functions follow the frames of the stream.  gw_rpc_new() returns NULL
 * without memory.  gw_rpc_closed() may be called in any turn of the loop. */
struct gw_rpc *gw_rpc_new(struct gw_h2 *h2, int32_t id);
void gw_rpc_receive(struct gw_rpc *rpc, ht_bytes data);
void gw_rpc_receive_end(struct gw_rpc *rpc);
void gw_rpc_closed(struct gw_rpc *rpc);
/* The whole answer was sent, but the request has not ended.  This function may
 * be called in any turn of the loop. */
void gw_rpc_answered_early(struct gw_rpc *rpc);
/* Frees a call that is in no list. */
void gw_rpc_free(struct gw_rpc *rpc);
/* Gives the handler the messages that are complete. */
void gw_rpc_read(struct gw_rpc *rpc);
/* Does whatever is due, and sets the connection's timer for the rest. */
void gw_rpc_attend(struct gw_rpc *rpc, uint64_t now_ms);
/* Returns one of the call's texts; "" means that it is missing. */
const char *gw_rpc_text(const struct gw_rpc *rpc, enum gw_rpc_text which);
/* Enters the stage FINISHED, and stops the handler. */
void gw_rpc_stop(struct gw_rpc *rpc, ht_err err);

/* ---- head.c and admit.c: the headers and the caller ---------------------- */

/* Reads the headers in conn->http, and admits or refuses the call. */
void gw_rpc_begin(struct gw_rpc *rpc);
/* Admits or refuses a call whose headers were read.  token may be NULL. */
void gw_rpc_admit(struct gw_rpc *rpc, const char *token);
/* Admits or refuses a call whose token has waited. */
void gw_rpc_admit_again(struct gw_rpc *rpc);
/* Makes the call's caller the one whom the client's rights refer to, until the
 * next call is entered.  Returns the client. */
struct gw_client *gw_rpc_enter(const struct gw_rpc *rpc);
/* Releases the call's token. */
void gw_rpc_logout(struct gw_rpc *rpc);
/* Releases h2->login. */
void gw_rpc_forget_login(struct gw_h2 *h2);
/* Checks whether the tokens of the open calls are still valid.  It may be
 * called in any turn of the loop. */
void gw_rpc_review_logins(struct gw_h2 *h2);

/* ---- respond.c: the answer ----------------------------------------------- */

/* Queues a copy of a message, which is written after gw_h2_send().  Fails with
 * HT_ENOMEM, or with HT_ETOOBIG if the client has left too much unread. */
HT_MUSTUSE ht_err gw_rpc_put(struct gw_rpc *rpc,
                             ht_bytes message,
                             char reason[GW_REASON_MAX]);
/* Sends a message that a handler has built, and frees it.  If that fails, it
 * finishes the call and returns false. */
bool gw_rpc_send(struct gw_rpc *rpc, struct hti_bytes *message);
/* Whether the client has read enough of the answer for a further message.  If
 * not, the handler is attended when it has. */
bool gw_rpc_has_room(struct gw_rpc *rpc);
/* Ends the call after its queued messages.  err is reported beside the status,
 * and a reason of "" stands for its usual text.  Does nothing if the call is
 * finished already. */
void gw_rpc_finish(struct gw_rpc *rpc,
                   enum gw_grpc_status status,
                   ht_err err,
                   const char *reason);
/* Works as gw_rpc_finish(), with the status that belongs to err. */
void gw_rpc_fail(struct gw_rpc *rpc, ht_err err, const char *reason);
/* Ends the call at once, without the messages that are still queued. */
void gw_rpc_reset(struct gw_rpc *rpc, ht_err err);
/* Closes the stream of a call whose answer is complete. */
void gw_rpc_close(struct gw_rpc *rpc);
/* Hands nghttp2 the next part of the answer, unless it still has one.  It may
 * be called in any turn of the loop. */
void gw_rpc_write(struct gw_rpc *rpc);
/* Forgets the messages that were not sent. */
void gw_rpc_drop_output(struct gw_rpc *rpc);

/* ---- actor_call.c: calls to actors --------------------------------------- */

/* Finds the target of the call, or of the service that it asks about: the one
 * in its metadata, or else the one in the setting grpc_services. */
HT_MUSTUSE ht_err gw_rpc_target(const struct gw_rpc *rpc,
                                const char *service,
                                char ret_target[GW_TO_MAX + 1],
                                char reason[GW_REASON_MAX]);
/* Answers the ops of those calls; see answerer.c. */
extern const struct gw_answerer gw_grpc_answerer;

#endif /* GW_GRPC_RPC_H */
