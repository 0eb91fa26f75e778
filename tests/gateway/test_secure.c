/* SPDX-License-Identifier: Apache-2.0 */
/* The gateway over TLS. */
#include <openssl/err.h>
#include <openssl/ssl.h>

#include "addons/gateway/net/state.h"
#include "tests/gateway/web.h"
#include "tests/node/certs.h"

static struct gate gate;
static char *dir;
static struct ca ca;
static struct cert_files files;

static int setup(void **)
{
    ht_gateway_config config = {.queued_bytes_max = 16 * 1024 * 1024,
                                .handshake_timeout_ms = 2000};

    dir = temp_dir();
    ca_init(&ca, "authority");
    files = make_files(dir, "web", &ca, "DNS:localhost", 30);
    config.certificate = files.cert;
    config.private_key = files.key;
    gate_start(&gate, &config);
    return 0;
}

static int teardown(void **)
{
    gate_stop(&gate);
    remove_files(&files);
    ca_fini(&ca);
    rmdir(dir);
    free(dir);
    return 0;
}

struct secure {
    int fd;
    SSL_CTX *context;
    SSL *tls;
};

static int secure_resume(struct secure *s, int version, SSL_SESSION *session)
{
    struct web w;
    int rc;

    web_open(&w, gate.port);
    s->fd = w.fd;
    s->context = SSL_CTX_new(TLS_client_method());
    SSL_CTX_load_verify_locations(s->context, files.ca, NULL);
    SSL_CTX_set_verify(s->context, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_max_proto_version(s->context, version);
    s->tls = SSL_new(s->context);
    SSL_set1_host(s->tls, "localhost");
    SSL_set_fd(s->tls, s->fd);
    SSL_set_session(s->tls, session);
    rc = SSL_connect(s->tls);
    ERR_clear_error();
    return rc;
}

static int secure_open(struct secure *s, int version)
{
    return secure_resume(s, version, NULL);
}

static void secure_close(struct secure *s)
{
    SSL_free(s->tls);
    SSL_CTX_free(s->context);
    close(s->fd);
}

static void secure_say(struct secure *s, const char *text)
{
    assert_int_equal(SSL_write(s->tls, text, (int)strlen(text)), strlen(text));
}

/* Reads until the text has come. */
static void secure_expect(struct secure *s, const char *text)
{
    static char buf[65536];
    int len = 0;

    do {
        int n = SSL_read(s->tls, buf + len, (int)sizeof(buf) - 1 - len);

        if (n <= 0) {
            print_error("no %s in %.*s\n", text, len, buf);
            fail();
        }
        len += n;
        buf[len] = '\0';
    } while (memmem(buf, (size_t)len, text, strlen(text)) == NULL);
}

TEST(test_requests_over_tls)
{
    static const int versions[] = {TLS1_2_VERSION, TLS1_3_VERSION};
    struct secure s;

    for (int i = 0; i < 2; i++) {
        assert_int_equal(secure_open(&s, versions[i]), 1);
        for (int n = 0; n < 3; n++) {
            secure_say(&s, "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n");
            secure_expect(&s, "\r\n\r\nok\n");
        }
        secure_say(&s, "GET /healthz HTTP/1.1\r\nHost: localhost\r\n"
                       "Connection: close\r\n\r\n");
        secure_expect(&s, "\r\n\r\nok\n");
        /* A close that nobody between us could have made. */
        assert_int_equal(SSL_read(s.tls, (char[1]){}, 1), 0);
        assert_int_equal(SSL_get_error(s.tls, 0), SSL_ERROR_ZERO_RETURN);
        secure_close(&s);
    }
}

/* Without the header Origin, only the connection shows that https is in use. */
TEST(test_the_cookie_for_events_is_secure)
{
    struct secure s;

    assert_int_equal(secure_open(&s, TLS1_3_VERSION), 1);
    secure_say(&s, "POST /events/logout HTTP/1.1\r\nHost: localhost\r\n"
                   "Content-Length: 0\r\nConnection: close\r\n\r\n");
    secure_expect(&s, "; Secure\r\n");
    secure_close(&s);
}

/* Makes a request, and replaces *session by the newest one. */
static bool resumes(int version, SSL_SESSION **session)
{
    struct secure s;
    bool is_resumed;

    assert_int_equal(secure_resume(&s, version, *session), 1);
    secure_say(&s, "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n");
    secure_expect(&s, "\r\n\r\nok\n");
    is_resumed = SSL_session_reused(s.tls) == 1;
    SSL_SESSION_free(*session);
    *session = SSL_get1_session(s.tls);
    SSL_shutdown(s.tls);
    secure_close(&s);
    return is_resumed;
}

static void age_ticket_keys(int days)
{
    struct gw_tickets *tickets = &gate.gateway->tickets;

    pthread_mutex_lock(&tickets->lock);
    tickets->current.created_ms -= days * GW_TICKET_KEY_MS;
    tickets->previous.created_ms -= days * GW_TICKET_KEY_MS;
    pthread_mutex_unlock(&tickets->lock);
}

TEST(test_the_key_of_tickets_is_renewed_daily)
{
    for (int version = TLS1_2_VERSION; version <= TLS1_3_VERSION; version++) {
        SSL_SESSION *daily = NULL, *rare = NULL;

        CHECK(!resumes(version, &daily) && !resumes(version, &rare));
        for (int day = 0; day < 2; day++) {
            CHECK(resumes(version, &daily));
            age_ticket_keys(1);
            CHECK(resumes(version, &daily));
        }
        CHECK(!resumes(version, &rare));
        age_ticket_keys(2);
        CHECK(!resumes(version, &daily));
        CHECK_OK(ht_gateway_reload(gate.gateway));
        CHECK(!resumes(version, &daily));
        SSL_SESSION_free(daily);
        SSL_SESSION_free(rare);
    }
}

TEST(test_old_tls_is_refused)
{
    struct secure s;

    assert_true(secure_open(&s, TLS1_1_VERSION) != 1);
    secure_close(&s);
}

TEST(test_the_version_of_the_systems_policy_is_not_lowered)
{
    struct secure s;

    set_tls_policy("MinProtocol=TLSv1.3");
    CHECK_OK(ht_gateway_reload(gate.gateway));
    set_tls_policy(NULL);
    assert_true(secure_open(&s, TLS1_2_VERSION) != 1);
    secure_close(&s);
    CHECK_OK(ht_gateway_reload(gate.gateway));
    assert_int_equal(secure_open(&s, TLS1_2_VERSION), 1);
    secure_close(&s);
}

/* The gateway closes the connection, and sends at most a TLS alert before. */
TEST(test_a_plaintext_client_is_refused)
{
    enum { ALERT = 0x15, ALERT_BYTES = 7 };
    char answer[256];
    struct web w;

    web_open(&w, gate.port);
    web_say(&w, "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n");
    assert_int_equal(web_answer(&w, answer, sizeof(answer)), 0);
    CHECK(w.len == 0 || (w.len == ALERT_BYTES && w.buf[0] == ALERT));
    web_close(&w);
}

#define UPGRADE                                                                \
    "GET /ws HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\n"            \
    "Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"                     \
    "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"

/* Sent faster than it is read: what OpenSSL would not take goes out later, all
 * of it and once. */
TEST(test_a_backlog_over_tls_arrives_complete_and_once)
{
    enum { MESSAGES = 300, BYTES = 20000 };
    static char text[BYTES], head[512];
    static const char hello[] = "\x81\x90\0\0\0\0{\"type\":\"hello\"}";
    unsigned char start[4];
    char name[64], *at;
    struct secure s;
    size_t total = 0;
    int n;

    assert_int_equal(secure_open(&s, TLS1_3_VERSION), 1);
    secure_say(&s, UPGRADE);
    secure_expect(&s, "\r\n\r\n");
    assert_int_equal(SSL_write(s.tls, hello, sizeof(hello) - 1),
                     sizeof(hello) - 1);
    n = SSL_read(s.tls, head, sizeof(head) - 1);
    assert_true(n > 0);
    head[n] = '\0';
    at = strstr(head + 4, "\"client\":\"");
    assert_non_null(at);
    assert_int_equal(sscanf(at, "\"client\":\"%63[^\"]", name), 1);
    memset(text, 'x', sizeof(text));
    for (int i = 0; i < MESSAGES; i++) {
        ht_err err;

        do {
            err = ht_cast_name(gate.node, NULL, name, "", text, sizeof(text));
        } while (err == HT_EBUSY);
        CHECK_OK(err);
    }
    for (int i = 0; i < MESSAGES; i++) {
        size_t len, got = 0;
        static char body[65536];

        assert_int_equal(SSL_read(s.tls, start, 4), 4);
        assert_int_equal(start[0], 0x81);
        assert_int_equal(start[1], 126);
        len = (size_t)start[2] << 8 | start[3];
        while (got < len) {
            n = SSL_read(s.tls, body + got, (int)(len - got));
            assert_true(n > 0);
            got += (size_t)n;
        }
        assert_int_equal(body[0], '{');
        assert_int_equal(body[len - 1], '}');
        total += len;
    }
    assert_true(total > (size_t)MESSAGES * BYTES);
    secure_close(&s);
}

/* New connections get the new certificate, the others go on. */
TEST(test_certificate_is_reloaded)
{
    struct cert_files again;
    struct secure s, t;
    X509 *before, *after;

    assert_int_equal(secure_open(&s, TLS1_3_VERSION), 1);
    assert_int_equal(days_left(gate.node), 30);
    again = make_files(dir, "web", &ca, "DNS:localhost", 60);
    CHECK_OK(ht_gateway_reload(gate.gateway));
    assert_int_equal(days_left(gate.node), 60);
    assert_int_equal(secure_open(&t, TLS1_3_VERSION), 1);
    before = SSL_get1_peer_certificate(s.tls);
    after = SSL_get1_peer_certificate(t.tls);
    assert_int_not_equal(X509_cmp(before, after), 0);
    X509_free(before);
    X509_free(after);
    secure_say(&s, "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n");
    secure_expect(&s, "ok\n");
    secure_close(&s);
    secure_close(&t);
    /* One that cannot be read changes nothing. */
    assert_int_equal(truncate(files.cert, 0), 0);
    CHECK_ERR(ht_gateway_reload(gate.gateway), HT_ETLS);
    assert_int_equal(secure_open(&t, TLS1_3_VERSION), 1);
    secure_close(&t);
    free(again.cert);
    free(again.key);
    free(again.ca);
}

/* Nobody could be served between them. */
TEST(test_key_updates_alone_are_not_taken)
{
    BIO *all = BIO_new(BIO_s_mem());
    struct secure s;
    struct web w;
    char *data;
    long len;

    assert_int_equal(secure_open(&s, TLS1_3_VERSION), 1);
    secure_say(&s, UPGRADE);
    secure_expect(&s, "\r\n\r\n");
    SSL_set0_wbio(s.tls, all);
    do {
        assert_int_equal(SSL_key_update(s.tls, SSL_KEY_UPDATE_NOT_REQUESTED),
                         1);
        assert_int_equal(SSL_do_handshake(s.tls), 1);
        len = BIO_get_mem_data(all, &data);
    } while (len < 64 * 1024);
    w = (struct web){.fd = s.fd};
    web_send(&w, data, (size_t)len);
    do {
        struct pollfd p = {.fd = s.fd, .events = POLLIN};

        assert_int_equal(poll(&p, 1, PATIENCE_MS), 1);
    } while (recv(s.fd, (char[256]){}, 256, 0) > 0);
    secure_close(&s);
}

/* OpenSSL would ask for it at a terminal, and wait. */
TEST(test_key_with_a_pass_phrase_is_not_taken)
{
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
    FILE *f = fopen(files.key, "w");

    assert_non_null(f);
    assert_int_equal(PEM_write_PrivateKey(f, key, EVP_aes_128_cbc(),
                                          (unsigned char *)"secret", 6, NULL,
                                          NULL),
                     1);
    assert_int_equal(fclose(f), 0);
    EVP_PKEY_free(key);
    CHECK_ERR(ht_gateway_reload(gate.gateway), HT_ETLS);
    log_expect(&gate.log, "HT-GATEWAY-RELOAD", "pass phrase");
}

CHECK_MAIN(setup, teardown)
