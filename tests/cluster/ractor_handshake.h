/* SPDX-License-Identifier: Apache-2.0 */
/* ractor_handshake.h - lets a test play a ractor node's side of the handshake,
 * over a raw stream (see pipe.h) in the world `w`. */
#ifndef TESTS_CLUSTER_RACTOR_HANDSHAKE_H
#define TESTS_CLUSTER_RACTOR_HANDSHAKE_H

#include "proto/control.h"
#include "tests/lib/check.h"
#include "tests/lib/pipe.h"

#define COOKIE "ractor cookie"

static struct pipe_world *w;
static uint8_t payload[1 << 20];

static inline void send_name(struct pipe_end *end,
                             const char *name,
                             const char *connection_string,
                             uint64_t connection_id)
{
    Hardtack__Wire__AuthenticationMessage m =
        HARDTACK__WIRE__AUTHENTICATION_MESSAGE__INIT;
    Hardtack__Wire__NameMessage n = HARDTACK__WIRE__NAME_MESSAGE__INIT;

    n.has_name = n.has_connection_string = n.has_connection_id = true;
    n.name = hti_pb_bytes(name, strlen(name));
    n.connection_string =
        hti_pb_bytes(connection_string, strlen(connection_string));
    n.connection_id = connection_id;
    m.msg_case = HARDTACK__WIRE__AUTHENTICATION_MESSAGE__MSG_NAME;
    m.name = &n;
    pipe_raw_send_frame(end, hti_frame_auth(&m));
}

static inline void receive_auth(struct pipe_end *end, struct hti_decoded *ret)
{
    struct hti_envelope envelope;
    long len;

    pipe_settle(w);
    len = pipe_raw_receive(end, payload, sizeof payload);
    CHECK(len > 0);
    CHECK_OK(hti_envelope_decode(payload, (size_t)len, &envelope));
    assert_int_equal(envelope.kind, HTI_ENVELOPE_AUTH);
    CHECK_OK(hti_decode(&hardtack__wire__authentication_message__descriptor,
                        envelope.body, ret));
}

static inline uint32_t receive_challenge(struct pipe_end *end)
{
    struct hti_decoded d;
    uint32_t challenge;

    receive_auth(end, &d);
    assert_int_equal(d.m.auth->msg_case,
                     HARDTACK__WIRE__AUTHENTICATION_MESSAGE__MSG_SERVER_STATUS);
    assert_int_equal(d.m.auth->server_status->status, 0);
    hti_decoded_fini(&d);
    receive_auth(end, &d);
    assert_int_equal(
        d.m.auth->msg_case,
        HARDTACK__WIRE__AUTHENTICATION_MESSAGE__MSG_SERVER_CHALLENGE);
    CHECK(d.m.auth->server_challenge->hello == NULL);
    challenge = d.m.auth->server_challenge->challenge;
    hti_decoded_fini(&d);
    return challenge;
}

static inline void
send_reply(struct pipe_end *end, uint32_t challenge, uint32_t own)
{
    Hardtack__Wire__AuthenticationMessage m =
        HARDTACK__WIRE__AUTHENTICATION_MESSAGE__INIT;
    Hardtack__Wire__ChallengeReply r = HARDTACK__WIRE__CHALLENGE_REPLY__INIT;
    uint8_t digest[32];

    hti_ractor_digest(COOKIE, strlen(COOKIE), challenge, digest);
    r.has_challenge = r.has_digest = true;
    r.challenge = own;
    r.digest = hti_pb_bytes(digest, sizeof digest);
    m.msg_case = HARDTACK__WIRE__AUTHENTICATION_MESSAGE__MSG_CLIENT_CHALLENGE;
    m.client_challenge = &r;
    pipe_raw_send_frame(end, hti_frame_auth(&m));
}

#endif /* TESTS_CLUSTER_RACTOR_HANDSHAKE_H */
