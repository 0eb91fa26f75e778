/* SPDX-License-Identifier: Apache-2.0 */
/* session_internal.h - defines the struct of a session, which is the protocol
 * state of one connection to another node.  It also declares the functions that
 * the files of session/ and session/erlang/ share.  session/README.md lists the
 * files.
 *
 * A function of this header that fails closes the session itself, because it
 * knows the reason.  It calls hti_session_fail(), and returns the result of
 * that call. */
#ifndef HTI_SESSION_SESSION_INTERNAL_H
#define HTI_SESSION_SESSION_INTERNAL_H

#include <sodium.h>

#include "session/session.h"

#define HTI_MAC_BYTES        32
#define HTI_TRANSCRIPT_BYTES 32
#define HTI_DIGEST_BYTES     32 /* ractor's: SHA-256 */
#define HTI_WHY_BYTES        256
#define HTI_QUOTE_BYTES      96

/* How many messages that are no part of the handshake are ignored before the
 * session is open. */
#define HTI_EARLY_MAX 64
/* Pongs sent in one second.  Without a limit, a peer that sends pings and reads
 * nothing would fill our outbox. */
#define HTI_PONGS_PER_S_MAX 128
/* How many fragmented messages one peer may have in progress. */
#define HTI_LANES_MAX          16

#define HTI_RACTOR_PING_MIN_MS 1000
#define HTI_RACTOR_PING_MAX_MS 5000
#define HTI_HELLO_VERSION      1

/* ractor's ServerStatus. */
enum hti_status {
    HTI_STATUS_OK = 0,
    HTI_STATUS_OK_SIMULTANEOUS = 1,
    HTI_STATUS_NOT_OK = 2,
    HTI_STATUS_NOT_ALLOWED = 3,
    HTI_STATUS_ALIVE = 4,
};
/* StatusText.code, for logs. */
enum hti_status_code {
    HTI_STATUS_CODE_OTHER = 0,
    HTI_STATUS_CODE_DUPLICATE = 1,
    HTI_STATUS_CODE_DENIED = 2,
    HTI_STATUS_CODE_OWN_NAME = 3, /* the acceptor has the initiator's name */
    HTI_STATUS_CODE_FULL = 4,     /* the acceptor is at its limit of peers */
};

/* State that is needed only until both sides are proved; then it is wiped and
 * freed. */
struct hti_handshake {
    crypto_generichash_state transcript; /* 64-byte aligned, by its type */
    uint8_t t[HTI_TRANSCRIPT_BYTES];     /* T, from the Challenge on */
    uint8_t mac_i[HTI_MAC_BYTES];        /* initiator: the proof that it sent */
    uint8_t nonce[HTI_NONCE_BYTES];
    uint32_t challenge;
    uint64_t connection_id;
    bool any_peer;
    char *expected_name; /* NULL: any */
    struct hti_keyring *keys;
    const struct hti_keys *tls_key; /* one of keys */
    uint64_t timeout_ms;            /* UINT64_MAX: none */
    bool said_alive; /* Erlang acceptor: awaits the answer to "alive" */
};

/* All times are by the session's clock. */
struct hti_heartbeat {
    uint64_t rng;
    uint64_t next_ping_ms;
    uint64_t last_ping_ms, last_ping_us; /* when the latest ping was sent */
    uint64_t asked_ms;    /* the first ping since bytes were last received */
    uint64_t due_ms;      /* when the next tick was requested; 0: not yet */
    uint64_t forgiven_ms; /* after a standstill, silence counts from here */
    uint64_t pong_second_ms;
    unsigned pong_count;   /* sent since pong_second_ms */
    uint32_t heartbeat_ms; /* HT_INFINITE: no pings */
    uint32_t silence_ms;   /* HT_INFINITE: never dead */
    bool pinged;
    bool answered; /* a valid Pong was received */
};

struct hti_reassembly;
struct hti_erl_sequence;

struct hti_session {
    enum hti_session_state state;
    bool initiator;
    bool synced;        /* we sent Ready */
    bool peer_ready;    /* the peer sent Ready */
    bool knows_framing; /* peer.is_delimited is final */
    enum hti_session_mode mode;
    ht_err err; /* the reason, when CLOSED */
    const struct hti_identity *self;
    const struct hti_session_ops *ops;
    void *arg;
    struct hti_handshake *handshake; /* NULL once OPEN or CLOSED */
    struct hti_reader reader;
    ht_bytes rest;                      /* see hti_session_rest() */
    struct hti_reassembly *reassembly;  /* NULL until the first fragment */
    struct hti_erl_sequence *sequences; /* unfinished Erlang messages */
    uint64_t sequences_bytes;
    uint64_t sequences_skipped; /* those that found no room in the table */
    uint64_t skip_bytes;        /* the rest of a frame that is too large */
    struct hti_heartbeat heartbeat;
    uint64_t created_ms;
    uint64_t received_ms; /* when bytes were last received */
    uint64_t frame_max;
    uint64_t message_max;
    unsigned early; /* messages ignored before OPEN */
    struct hti_hello peer;
    char why[HTI_WHY_BYTES];
};

/* ---- session.c ---------------------------------------------------------- */

void hti_session_set_state(struct hti_session *s, enum hti_session_state to);
/* Closes the session with err and a formatted error message.  Returns err. */
ht_err
hti_session_fail(struct hti_session *s, ht_err err, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Sends a frame and frees it.  NULL, a frame that could not be allocated,
 * closes the session with HT_ENOMEM. */
ht_err hti_session_send_frame(struct hti_session *s, struct hti_frame *frame);
/* Encodes and sends a message of the handshake.  If in_transcript is true, its
 * payload is also added to the transcript. */
ht_err hti_session_send_auth(struct hti_session *s,
                             const Hardtack__Wire__AuthenticationMessage *m,
                             bool in_transcript);
/* Notes that the peer has sent all its actors and groups. */
void hti_session_peer_ready(struct hti_session *s);
/* Returns the text for a reason why the owner has refused the peer.  The text
 * is static, or is in buf. */
#define HTI_REFUSAL_BYTES 48
const char *hti_session_refusal(const struct hti_session *s,
                                ht_err why,
                                char buf[HTI_REFUSAL_BYTES]);
/* Opens the session, once both nodes are authenticated. */
ht_err hti_session_open(struct hti_session *s, uint64_t now_ms);
/* Handles a whole NetworkMessage of an open session. */
ht_err hti_session_dispatch(struct hti_session *s,
                            uint64_t now_ms,
                            const struct hti_payload *payload,
                            bool reassembled);
/* Returns "peer \"b@h\"", or "peer" while the name is unknown. */
const char *hti_session_peer_label(const struct hti_session *s,
                                   char buf[HTI_QUOTE_BYTES]);

/* ---- framing.c ---------------------------------------------------------- */

/* Frees the frame, and returns one with the same message that every release of
 * ractor_cluster can read.  Returns NULL without memory. */
struct hti_frame *hti_framing_for_both(struct hti_frame *frame);
/* Removes the length before the message, if the peer sends one.  The first
 * payload of a session decides that. */
ht_err hti_framing_unwrap(struct hti_session *s, struct hti_payload *payload);

/* ---- handshake_*.c ---- */

ht_err hti_initiator_start(struct hti_session *s);
ht_err hti_initiator_receive(struct hti_session *s,
                             uint64_t now_ms,
                             const Hardtack__Wire__AuthenticationMessage *m,
                             const struct hti_payload *payload);
ht_err hti_acceptor_receive(struct hti_session *s,
                            uint64_t now_ms,
                            const Hardtack__Wire__AuthenticationMessage *m,
                            const struct hti_payload *payload);

/* ---- hello.c: what each side says of itself ----------------------------- */

/* Returns whether to tell the peer that a newer incarnation has its name. */
bool hti_session_peer_is_replaced(const struct hti_session *s);

/* Our Hello, with the structs that it points to. */
struct hti_local_hello {
    Hardtack__Wire__Hello hello;
    Hardtack__Wire__NodeFlags flags;
    ProtobufCBinaryData address;
};
void hti_local_hello_init(struct hti_local_hello *local,
                          const struct hti_session *s);
/* Checks what the peer says about itself and stores it in s->peer.  hello is
 * NULL for a ractor node.  Also refuses a peer that the policy forbids. */
ht_err hti_session_meet(struct hti_session *s,
                        const ProtobufCBinaryData *name,
                        const ProtobufCBinaryData *connection_string,
                        uint64_t connection_id,
                        const Hardtack__Wire__Hello *hello);
/* Whether the peer may turn out to be a ractor node. */
bool hti_session_takes_ractor(const struct hti_session *s);
/* Refuses a peer that is this node, or not the one that was dialled. */
ht_err hti_session_check_name(struct hti_session *s);
/* Closes the session because of a message that is not allowed in its state. */
ht_err hti_session_unexpected(struct hti_session *s,
                              const Hardtack__Wire__AuthenticationMessage *m);

/* ---- resume.c ----------------------------------------------------------- */

/* This node's Resume message, with the bytes that it points to. */
struct hti_local_resume {
    Hardtack__Wire__Resume m;
    uint8_t proof[HTI_MAC_BYTES], ticket[HTI_TICKET_BYTES];
};
/* Whether both sides have HTI_CAP_DENIALS.  Then the side that has dialled can
 * tell a refusal from a connection that was cut. */
static inline bool hti_session_tells_denials(const struct hti_session *s)
{
    return (s->peer.capabilities & ~s->self->lacks & HTI_CAP_DENIALS) != 0;
}
/* Whether both sides have HTI_CAP_STREAM. */
bool hti_session_resumes(const struct hti_session *s);
/* Asks the owner what to say about the link, and builds the Resume message in
 * *ret.  If the owner refuses, its error is returned, *ret is an empty message,
 * and the session is not closed. */
ht_err hti_resume_say(struct hti_session *s, struct hti_local_resume *ret);
/* Stores what the peer said in s->peer. */
ht_err hti_resume_hear(struct hti_session *s, const Hardtack__Wire__Resume *m);

/* ---- transcript.c ------------------------------------------------------- */

void hti_transcript_init(struct hti_handshake *h,
                         enum hti_session_mode mode,
                         const uint8_t exporter[HTI_EXPORTER_BYTES]);
void hti_transcript_add(struct hti_handshake *h, const void *data, size_t len);
void hti_transcript_end(struct hti_handshake *h); /* the result is h->t */
/* The initiator's proof, by the keys that it dials with. */
void hti_prove_initiator(struct hti_handshake *h,
                         const struct hti_keys *keys,
                         uint8_t ret_mac[HTI_MAC_BYTES]);
void hti_prove_acceptor(const struct hti_handshake *h,
                        const struct hti_keys *keys,
                        const uint8_t mac_i[HTI_MAC_BYTES],
                        uint8_t ret_mac[HTI_MAC_BYTES]);
bool hti_proof_equal(const ProtobufCBinaryData *got, const uint8_t want[32]);
/* Finds the keys with which mac is the initiator's proof; NULL: none. */
const struct hti_keys *hti_find_prover(struct hti_handshake *h,
                                       enum hti_session_mode mode,
                                       const ProtobufCBinaryData *mac);
/* Returns the index of the ractor cookie with which digest answers challenge,
 * or -1 if there is none. */
int hti_find_ractor_prover(const struct hti_keyring *ring,
                           uint32_t challenge,
                           const ProtobufCBinaryData *digest);
void hti_prove_ractor(const struct hti_keyring *ring,
                      size_t i,
                      uint32_t challenge,
                      uint8_t ret_digest[HTI_DIGEST_BYTES]);

/* ---- heartbeat.c -------------------------------------------------------- */

void hti_heartbeat_start(struct hti_session *s, uint64_t now_ms);
/* Sends a ping if one is due.  HT_ETIMEDOUT: the peer is dead. */
ht_err hti_heartbeat_tick(struct hti_session *s,
                          uint64_t now_ms,
                          uint64_t *ret_deadline_ms);
ht_err hti_heartbeat_ping(struct hti_session *s,
                          uint64_t now_ms,
                          const Hardtack__Wire__Ping *ping);
void hti_heartbeat_pong(struct hti_session *s,
                        uint64_t now_ms,
                        const Hardtack__Wire__Pong *pong);

/* Notes that an Erlang peer has answered the ping that was sent when the
 * session was age_ms old. */
void hti_heartbeat_answered(struct hti_session *s, uint64_t age_ms);

/* ---- reassembly.c ------------------------------------------------------- */

void hti_reassembly_free(struct hti_reassembly *r);
/* Adds a piece to its message, and dispatches the message with its last
 * piece. */
ht_err hti_session_fragment(struct hti_session *s,
                            uint64_t now_ms,
                            const struct hti_wire_fragment *fragment);

#endif /* HTI_SESSION_SESSION_INTERNAL_H */
