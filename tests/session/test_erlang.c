/* SPDX-License-Identifier: Apache-2.0 */
/* The session with an Erlang node, against the bytes of real ones. */
#include "tests/lib/check.h"
#include "tests/lib/erl.h"
#include "tests/lib/erl_vectors.h"

static struct hti_session *session;
static struct hti_bytes sent;
static struct hti_frame *again; /* the last message, encoded again */
static uint64_t again_flags;
static unsigned messages;

static void on_send(void *, const void *frame, size_t len)
{
    hti_bytes_put(&sent, frame, len);
}

static enum hti_admission
on_name(void *, const struct hti_hello *, ht_err *ret_why)
{
    *ret_why = HT_OK;
    return HTI_ADMISSION_OK;
}

static ht_err agree(void *, const struct hti_hello *)
{
    return HT_OK;
}

static ht_err on_challenge(void *, uint32_t, bool)
{
    return HT_OK;
}

static bool is_connected(void *, const char *)
{
    return false;
}

static ht_err on_erlang(void *, const struct hti_erl_control *m)
{
    hti_frame_free(again);
    again = hti_erl_frame(m, again_flags, 0);
    messages++;
    return HT_OK;
}

static int finish(void **)
{
    hti_session_free(session);
    hti_bytes_fini(&sent);
    hti_frame_free(again);
    session = NULL;
    again = NULL;
    again_flags = messages = 0;
    return 0;
}

static void start(bool initiator, enum hti_session_mode mode)
{
    static const struct hti_identity self = {
        .name = "c@h", .connection_string = "", .incarnation = 0x0c0c0c0c};
    static const struct hti_session_ops ops = {.send = on_send,
                                               .on_name = on_name,
                                               .check_peer = agree,
                                               .check_challenge = on_challenge,
                                               .on_open = agree,
                                               .is_connected = is_connected,
                                               .on_erlang = on_erlang};
    /* The acceptor takes each of its cookies. */
    const ht_bytes cookies[] = {{"newer", 5}, {ERL_COOKIE, 7}};
    struct hti_session_config config = {.self = &self,
                                        .initiator = initiator,
                                        .mode = mode,
                                        .erlang = true,
                                        .expected_name =
                                            initiator ? "e@h" : NULL,
                                        .connection_id = 1,
                                        .challenge = 0x01020304};

    finish(NULL);
    CHECK_OK(hti_keyring_new(NULL, 0, NULL, 0, "", HTI_KDF_FAST, &config.keys));
    CHECK_OK(hti_keyring_set_erlang(config.keys, cookies + initiator,
                                    2u - initiator));
    CHECK_OK(hti_session_new(&config, &ops, NULL, 0, &session));
    hti_keyring_unref(config.keys);
    CHECK_OK(hti_session_start(session, 0));
}

/* One byte at a time. */
static ht_err feed_bytes(ht_bytes bytes)
{
    ht_err err = HT_OK;

    for (size_t i = 0; i < bytes.len && err == HT_OK; i++) {
        err =
            hti_session_receive(session, 0, (const uint8_t *)bytes.data + i, 1);
    }
    return err;
}

static ht_err feed(const char *digits)
{
    return feed_bytes(erl_hex(digits));
}

static void expect(const char *digits)
{
    ht_bytes want = erl_hex(digits);

    assert_int_equal(sent.len, want.len);
    assert_memory_equal(sent.data, want.data, want.len);
    sent.len = 0;
}

static void open_session(void)
{
    start(false, HTI_MODE_NONE);
    CHECK_OK(feed(E_NAME E_REPLY));
}

TEST(test_erlang_dials)
{
    start(false, HTI_MODE_NONE);
    CHECK_OK(feed(E_NAME));
    expect(C_OK C_CHALLENGE);
    CHECK_OK(feed(E_REPLY));
    expect(C_ACK);
    assert_int_equal(hti_session_state(session), HTI_SESSION_OPEN);
    assert_string_equal(hti_session_peer(session)->name, "e@h");
    assert_int_equal(hti_session_peer(session)->incarnation, 0x0e0e0e0e);
}

TEST(test_we_dial)
{
    start(true, HTI_MODE_NONE);
    expect(C_NAME);
    CHECK_OK(feed(E_OK E_CHALLENGE));
    expect(C_REPLY);
    CHECK_OK(feed(E_ACK E_CAST));
    assert_int_equal(messages, 1);
}

TEST(test_lengths_inside_tls)
{
    start(true, HTI_MODE_TLS);
    CHECK_OK(feed("0000" E_OK "0000" E_CHALLENGE "0000" E_ACK E_CAST));
    expect("0000" C_NAME "0000" C_REPLY);
    assert_int_equal(messages, 1);
}

TEST(test_every_byte_of_a_digest_counts)
{
    for (unsigned i = 0; i < 2 * 16; i++) {
        ht_bytes good =
            erl_hex(i % 2 ? E_OK E_CHALLENGE E_ACK : E_NAME E_REPLY);
        uint8_t bad[ERL_TERM_MAX];

        memcpy(bad, good.data, good.len);
        bad[good.len - 1 - i / 2] ^= 1;
        start(i % 2, HTI_MODE_NONE);
        CHECK_ERR(feed_bytes((ht_bytes){bad, good.len}), HT_EAUTH);
        expect(i % 2 ? C_NAME C_REPLY : C_OK C_CHALLENGE);
    }
}

#define NOT_ALLOWED "000c736e6f745f616c6c6f776564"
#define NOK         "0004736e6f6b"

TEST(test_refusals)
{
    static const struct {
        bool initiator;
        ht_err err;
        const char *in, *out;
    } cases[] = {
        /* OTP 23; a name without a host; our own name. */
        {false, HT_EUNSUPPORTED, "00124e0000000101df7fbd0e0e0e0e0003654068",
         NOT_ALLOWED},
        {false, HT_EDENIED, "00104e0000000d07df7fbc00000000000168",
         NOT_ALLOWED},
        {false, HT_ESELF, C_NAME, NOK},
        /* A name beyond its message; no name; too long; too early. */
        {false, HT_EPROTO, "00124e0000000d07df7fbd0e0e0e0e0004654068", ""},
        {false, HT_EPROTO, "0000", ""},
        {false, HT_ETOOBIG, "0201", ""},
        {false, HT_EPROTO, E_REPLY, ""},
        {true, HT_EDUPLICATE, NOK, C_NAME},
        {true, HT_EDENIED, NOT_ALLOWED, C_NAME},
        {true, HT_EPROTO, E_OK E_ACK, C_NAME},
        /* Another node; our own challenge. */
        {true, HT_ENAME,
         E_OK "00164e0000000d07df7fbd9a42190d0e0e0e0e0003664068", C_NAME},
        {true, HT_EAUTH,
         E_OK "00164e0000000d07df7fbd010203040e0e0e0e0003654068", C_NAME},
        /* alive, and true. */
        {true, HT_OK, "000673616c697665", C_NAME "00057374727565"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        start(cases[i].initiator, HTI_MODE_NONE);
        CHECK_ERR(feed(cases[i].in), cases[i].err);
        expect(cases[i].out);
    }
}

static void decodes_as(const char *in, const char *out)
{
    unsigned before = messages;

    CHECK_OK(feed(in));
    assert_int_equal(messages, before + 1);
    CHECK(again != NULL &&
          hti_bytes_equal((ht_bytes){again->bytes, again->len}, erl_hex(out)));
}

TEST(test_frames_are_encoded_as_they_came)
{
    static const char *const frames[] = {
        E_INIT_CONNECT,  C_IN_SYNC,        E_CALL_MONITOR, E_CALL,
        C_ANSWER,        E_CALL_DEMONITOR, C_NOPROC,       E_CAST,
        E_LINK,          E_UNLINK,         C_UNLINK_ACK,   C_EXIT,
        E_EXIT2,         E_MONITOR,        C_DOWN,         C_PING,
        E_PONG,          E_ERPC,           C_ERPC_SPAWNED, C_ERPC_RESULT,
        C_ERPC_UNDEF,    E_SPAWN,          C_NOTSUP,       C_APPLY,
        E_APPLY_SPAWNED, E_APPLY_RESULT,   E_SYNC};

    open_session();
    for (size_t i = 0; i < sizeof frames / sizeof frames[0]; i++) {
        decodes_as(frames[i], frames[i]);
    }
    decodes_as(E_CAST_TRACED, E_CAST);
    decodes_as("00000000" E_CAST_OLD "00000000", E_CAST);
    again_flags = ERL_FLAGS_29;
    decodes_as(C_ANSWER_ALTACT, C_ANSWER_ALTACT);
}

/* erl_call asks for a name, and reads only the oldest forms. */
TEST(test_a_program_on_erl_interface)
{
    /* {2, '', Pid}, and the message 5 */
    static const char frame[] =
        "0000001d708368036102770058770365406800000009000000000e0e0e0e836105";
    const struct hti_hello *peer;

    start(false, HTI_MODE_NONE);
    CHECK_OK(feed("00104e0000000607074f9c00000000000168"));
    peer = hti_session_peer(session);
    CHECK(peer->is_guest && hti_erl_is_plain(peer->erlang_flags));
    assert_string_equal(peer->name, "guest-0000000000000000@h");
    assert_memory_equal(sent.data + 2, "snamed:\0\x18guest-", 15);
    CHECK_OK(feed(E_REPLY));
    again_flags = peer->erlang_flags;
    decodes_as(frame, frame);
}

TEST(test_fragments)
{
    static const char text[] = "0123456789abcdefghijklmnopqrstuvwxyz";
    uint8_t head[HTI_FRAGMENT_HEAD_MAX];

    open_session();
    decodes_as(C_FRAGMENT_3 E_CAST C_FRAGMENT_2, E_CAST);
    CHECK_OK(feed(C_FRAGMENT_1));
    assert_memory_equal(again->bytes + again->len - strlen(text), text,
                        strlen(text));
    assert_int_equal(hti_erl_fragment_head(head, true, 1, 3, 49), 22);
    assert_memory_equal(head, erl_hex(C_FRAGMENT_3).data, 22);
    assert_int_equal(hti_erl_fragment_head(head, false, 1, 1, 1), 22);
    assert_memory_equal(head, erl_hex(C_FRAGMENT_1).data, 22);
}

TEST(test_bad_frames)
{
    static const char *const frames[] = {E_CAST_CACHING,
                                         E_CAST_CACHED,
                                         C_FRAGMENT_2,
                                         (C_FRAGMENT_3 C_FRAGMENT_3),
                                         (C_FRAGMENT_3 C_FRAGMENT_1),
                                         "0000000183",
                                         "00000003834400"};
    static const char *const tuples[] = {
        "{4, %t, %t}",   "{99, %t, %t}",    "{1, %t}",     "{1, %t, %t, x}",
        "{1, %t, name}", "{35, 0, %t, %t}", "[1, %t, %t]", "{}"};
    struct hti_erl_control m;

    for (size_t i = 0; i < sizeof frames / sizeof frames[0]; i++) {
        open_session();
        CHECK_ERR(feed(frames[i]), HT_EPROTO);
    }
    for (size_t i = 0; i < sizeof tuples / sizeof tuples[0]; i++) {
        CHECK_ERR(hti_erl_control_decode(
                      TERM(tuples[i], erl_actor(1), erl_actor(2)), false, &m),
                  HT_EPROTO);
    }
}

/* Feeds the start of a frame that is far over the size limit, and has the
 * header of the given fragment. */
static ht_err feed_oversized(const char *fragment)
{
    static const uint8_t padding[HTI_ERL_CONTROL_BYTES_MAX];

    open_session();
    CHECK_OK(feed("7f000000"));
    CHECK_OK(feed(fragment + strlen("7f000000")));
    return feed_bytes((ht_bytes){padding, sizeof(padding)});
}

TEST(test_only_a_first_fragment_may_be_oversized)
{
    CHECK_OK(feed_oversized(C_FRAGMENT_3));
    CHECK_ERR(feed_oversized(C_FRAGMENT_2), HT_EPROTO);
}

CHECK_MAIN(NULL, finish)
