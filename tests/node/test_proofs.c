/* SPDX-License-Identifier: Apache-2.0 */
/* test_proofs.c - checks that a real node binds its handshake to the TLS
 * connection and to a random nonce.  Two nodes with the same mistake would
 * still agree with each other, so the test plays the peer itself. */
#include "node/tls/tls.h"
#include "tests/node/fixture.h"
#include "tests/session/fixture.h"

static struct log log_ = LOG_INIT;
static ht_node *node;

static int teardown(void **)
{
    ht_node_free(node);
    log_fini(&log_);
    return 0;
}

/* Starts the node.  The handshake's time limit is out of the way, because the
 * test expects a particular answer. */
static void start(ht_encryption encryption)
{
    ht_config config = node_config("a", encryption, &log_);

    config.handshake_timeout_ms = PATIENCE_MS;
    node = node_start(&config);
}

static struct hti_keyring *keys_of_node(void)
{
    const ht_bytes cookie = {COOKIE, strlen(COOKIE)};
    struct hti_keyring *keys = NULL;

    CHECK_OK(
        hti_keyring_new(&cookie, 1, NULL, 0, "hardtack", HTI_KDF_FAST, &keys));
    return keys;
}

/* Waits for more bytes from the node.  They are valid until the next call. */
static ht_bytes receive(int fd)
{
    static uint8_t bytes[4096];
    struct pollfd readable = {.fd = fd, .events = POLLIN};
    ssize_t len;

    assert_int_equal(poll(&readable, 1, PATIENCE_MS), 1);
    len = read(fd, bytes, sizeof(bytes));
    CHECK(len > 0);
    return (ht_bytes){bytes, (size_t)len};
}

/* ---- the nonce ---------------------------------------------------------- */

/* Runs a plaintext handshake until `side` has computed its proof, and hangs up
 * without sending the proof. */
static void compute_proof(struct side *side)
{
    int fd = raw_connect(ht_node_port(node));
    size_t name_len;

    side_init(side, true, keys_of_node());
    side_open(side, 0);
    name_len = side->out.len;
    raw_send(fd, side->out.bytes, name_len);
    while (side->out.len == name_len) {
        ht_bytes got = receive(fd);

        CHECK_OK(side_feed(side, 0, got.data, got.len));
    }
    close(fd);
}

/* The peer says the same both times, so only the node's nonce can make the two
 * proofs differ. */
TEST(test_each_handshake_needs_another_proof)
{
    struct side first, second;

    start(HT_ENCRYPT_NONE);
    compute_proof(&first);
    compute_proof(&second);
    assert_int_equal(first.out.len, second.out.len);
    assert_memory_not_equal(first.out.bytes, second.out.bytes, first.out.len);
    side_fini(&first);
    side_fini(&second);
}

/* ---- the TLS exporter --------------------------------------------------- */

/* A TLS connection to the node, with cookie encryption. */
struct channel {
    int fd;
    struct hti_tls_conn *conn;
    struct hti_sink sink;
    uint8_t unsent[2 * HTI_TLS_RECORD_ROOM];
};

static void channel_flush(struct channel *c)
{
    if (c->sink.len > 0) {
        raw_send(c->fd, c->sink.buf, c->sink.len);
        c->sink.len = 0;
    }
}

/* Sends what TLS has written, and gives it the next bytes from the node. */
static void channel_exchange(struct channel *c)
{
    ht_bytes got;

    channel_flush(c);
    got = receive(c->fd);
    hti_tls_feed(c->conn, got.data, got.len);
}

static void channel_open(struct channel *c, struct hti_keyring *keys)
{
    struct hti_tls_params params = {
        .keys = keys,
        .initiator = true,
        .encryption = HT_ENCRYPT_BIT(HT_ENCRYPT_COOKIE),
        .sink = &c->sink,
    };
    const char *why = NULL;
    int state;

    c->fd = raw_connect(ht_node_port(node));
    c->sink = (struct hti_sink){.buf = c->unsent, .cap = sizeof(c->unsent)};
    CHECK_OK(hti_tls_new(&(struct hti_tls_files){}, &params.tls));
    CHECK_OK(hti_tls_conn_new(&params, &c->conn, &why));
    hti_tls_unref(params.tls);
    while ((state = hti_tls_handshake(c->conn)) == 0) {
        channel_exchange(c);
    }
    assert_int_equal(state, 1);
}

/* Runs the handshake of `side` inside the channel, and returns its result. */
static ht_err shake_hands(struct channel *c, struct side *side)
{
    struct stream *out = &side->out;

    side_open(side, 0);
    while (side->opens == 0 && side->err == HT_OK) {
        uint8_t bytes[4096];
        long len;

        if (out->at < out->len) {
            len = hti_tls_write(c->conn, out->bytes + out->at,
                                out->len - out->at);
            CHECK(len > 0);
            out->at += (size_t)len;
        }
        while ((len = hti_tls_read(c->conn, bytes, sizeof(bytes))) == 0) {
            channel_exchange(c);
        }
        CHECK(len > 0);
        (void)side_feed(side, 0, bytes, (size_t)len);
    }
    return side->err;
}

/* Dials the node, and proves the cookie with or without the exporter. */
static ht_err dial(bool uses_exporter)
{
    static struct channel channel;
    struct side side;
    ht_err err;

    side_init(&side, true, keys_of_node());
    channel_open(&channel, side.config.keys);
    side.config.mode = HTI_MODE_COOKIE;
    side.config.tls_key = hti_tls_key(channel.conn);
    if (uses_exporter) {
        memcpy(side.config.exporter, hti_tls_exporter(channel.conn),
               HTI_EXPORTER_BYTES);
    }
    err = shake_hands(&channel, &side);
    side_fini(&side);
    hti_tls_conn_free(channel.conn);
    close(channel.fd);
    return err;
}

/* A proof without the exporter could be relayed between two connections. */
TEST(test_a_proof_must_cover_its_tls_connection)
{
    start(HT_ENCRYPT_COOKIE);
    CHECK_ERR(dial(false), HT_EAUTH);
    CHECK_OK(dial(true));
}

CHECK_MAIN(NULL, teardown)
