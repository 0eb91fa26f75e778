/* SPDX-License-Identifier: Apache-2.0 */
/* The settings for Erlang nodes, the port mapper, and real sockets.  The test
 * plays the mapper, and two nodes of ours speak Erlang's protocol. */
#include "tests/lib/erl.h"
#include "tests/node/certs.h"
#include "tests/node/fixture.h"

static ht_config erlang_config(const char *name, struct log *log)
{
    ht_config config = node_config(name, HT_ENCRYPT_NONE, log);

    config.erlang_cookie = OTHER_COOKIE;
    config.erlang_address = "127.0.0.1";
    config.erlang_port = HT_PORT_ANY;
    config.no_epmd = true;
    return config;
}

static void is_refused(const ht_config *config, ht_err err, const char *why)
{
    ht_node *node = NULL;

    CHECK_ERR(ht_node_start(config, &node), err);
    assert_non_null(strstr(ht_start_error(), why));
}

static void test_settings(void **state)
{
    struct log log = LOG_INIT;
    ht_config config = erlang_config("c", &log);
    ht_node *node;

    (void)state;
    config.weak_cookie = false;
    config.erlang_encryption = HT_ENCRYPT_COOKIE;
    is_refused(&config, HT_ECONFIG, "none or tls");
    config.erlang_encryption = HT_ENCRYPT_TLS;
    is_refused(&config, HT_ECONFIG, "tls_cert_file");
    config.erlang_encryption = HT_ENCRYPT_DEFAULT;
    config.erlang_cookie = COOKIE;
    is_refused(&config, HT_ECONFIG, "must differ");
    config.erlang_cookie = "ABCDEFGHIJKLMNOPQRST";
    is_refused(&config, HT_ECONFIG, "Erlang cookie is weak");
    config.erlang_cookie = NULL;
    is_refused(&config, HT_ECONFIG, "needs a cookie");
    config.erlang_port = 0;
    node = node_start(&config);
    assert_int_equal(ht_node_erlang_port(node), 0);
    CHECK_ERR(ht_connect(node, "erlang:e@h", NULL), HT_ECONFIG);
    CHECK_ERR(ht_connect(node, "erlang:e@h:0", NULL), HT_EINVAL);
    CHECK_ERR(ht_connect(node, "erlang:@h", NULL), HT_EINVAL);
    ht_node_free(node);
    log_fini(&log);
}

/* ---- the port mapper ---------------------------------------------------- */

/* One request, which a thread answers byte by byte. */
struct mapper {
    pthread_t thread;
    int listener, fd;
    ht_bytes answer;
    uint8_t request[64];
    ssize_t len;
};

static void *answer(void *arg)
{
    struct mapper *m = arg;

    m->fd = accept(m->listener, NULL, NULL);
    m->len = recv(m->fd, m->request, sizeof m->request, 0);
    for (size_t i = 0; i < m->answer.len; i++) {
        (void)send(m->fd, (const char *)m->answer.data + i, 1, MSG_NOSIGNAL);
    }
    return NULL;
}

static void will_answer(struct mapper *m, const char *digits)
{
    m->answer = erl_hex(digits);
    assert_int_equal(pthread_create(&m->thread, NULL, answer, m), 0);
}

/* digits NULL: anything. */
static void was_asked(struct mapper *m, const char *digits)
{
    pthread_join(m->thread, NULL);
    CHECK(digits == NULL || hti_erl_same((ht_bytes){m->request, (size_t)m->len},
                                         erl_hex(digits)));
}

static void test_registration(void **state)
{
    struct log log = LOG_INIT;
    ht_config config = erlang_config("c", &log);
    struct mapper m = {.listener = raw_listen(&config.epmd_port)};
    char request[64];
    ht_node *node;

    (void)state;
    config.no_epmd = false;
    config.connect_timeout_ms = PATIENCE_MS;
    will_answer(&m, "760100000063");
    is_refused(&config, HT_EADDRINUSE, "another node named c");
    was_asked(&m, NULL);
    close(m.fd);
    will_answer(&m, "76000e0e0e0e");
    node = node_start(&config);
    snprintf(request, sizeof request, "000e78%04x4d00000600060001630000",
             (unsigned)ht_node_erlang_port(node));
    was_asked(&m, request);
    close(m.fd);
    log_expect(&log, "HT-ERLANG-EPMD", "no port mapper");
    will_answer(&m, "79000001");
    was_asked(&m, request);
    ht_node_free(node);
    raw_expect_end(m.fd);
    close(m.fd);
    close(m.listener);
    log_fini(&log);
}

static void test_look_up(void **state)
{
    const ht_connect_opts opts = {.name = "e@localhost",
                                  .timeout_ms = PATIENCE_MS};
    struct log log = LOG_INIT;
    ht_config config = erlang_config("e", &log);
    ht_node *e = node_start(&config), *c;
    struct mapper m = {.listener = raw_listen(&config.epmd_port)};
    char found[64];

    (void)state;
    config.name = "c";
    config.erlang_port = 0;
    config.no_epmd = false;
    config.connect_timeout_ms = PATIENCE_MS;
    c = node_start(&config);
    snprintf(found, sizeof found, "7700%04x4d00000600050001650000",
             (unsigned)ht_node_erlang_port(e));
    for (unsigned i = 0; i < 3; i++) {
        will_answer(&m, i == 0 ? "7701" : i == 1 ? "ff00ffff" : found);
        CHECK_ERR(ht_connect_wait(c, "erlang:e@127.0.0.1", &opts),
                  i < 2 ? HT_ENOCONN : HT_OK);
        was_asked(&m, "00027a65");
        close(m.fd);
    }
    log_expect(&log, "HT-NODE-UP", "auth=erlang");
    ht_node_free(c);
    ht_node_free(e);
    close(m.listener);
    log_fini(&log);
}

/* ---- TLS, and threads --------------------------------------------------- */

/* Returns NULL if all calls were answered. */
static void *call_often(void *node)
{
    static const uint8_t large[200000];
    ht_err err = HT_OK;
    ht_reply reply;

    for (unsigned i = 0; i < 50 && err == HT_OK; i++) {
        err = ht_call_name_wait(
            node, "e@localhost", i % 2 ? "echo" : "rpc:echo", "Echo", large,
            i % 9 == 0 ? sizeof large : 8, PATIENCE_MS, &reply);
        ht_reply_fini(&reply);
    }
    return err == HT_OK ? NULL : node;
}

static void call_from_threads(ht_node *node)
{
    pthread_t threads[3];
    void *failed;

    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(pthread_create(&threads[i], NULL, call_often, node),
                         0);
    }
    for (unsigned i = 0; i < 3; i++) {
        pthread_join(threads[i], &failed);
        assert_null(failed);
    }
}

static void over_tls(const char *dialler, const char *acceptor, ht_err want)
{
    const ht_connect_opts opts = {.name = "e@localhost",
                                  .server_name = "localhost",
                                  .timeout_ms = PATIENCE_MS};
    char *dir = temp_dir(), address[64];
    struct log log = LOG_INIT;
    struct echo echo = {0};
    ht_node *nodes[2];
    struct ca ca;

    ca_init(&ca, "ca");
    for (unsigned i = 0; i < 2; i++) {
        ht_config config = erlang_config(i == 0 ? "c" : "e", &log);
        struct cert_files files =
            make_files(dir, "n", &ca, i == 0 ? dialler : acceptor, 10);

        use_files(&config, &files);
        config.erlang_encryption = HT_ENCRYPT_TLS;
        nodes[i] = node_start(&config);
        remove_files(&files);
    }
    (void)echo_spawn(nodes[1], &echo);
    snprintf(address, sizeof address, "erlang:e@127.0.0.1:%d",
             ht_node_erlang_port(nodes[1]));
    CHECK_ERR(ht_connect_wait(nodes[0], address, &opts), want);
    if (want == HT_OK) {
        call_from_threads(nodes[0]);
    }
    ht_node_free(nodes[0]);
    ht_node_free(nodes[1]);
    ca_fini(&ca);
    rmdir(dir);
    free(dir);
    log_fini(&log);
}

static void test_tls(void **state)
{
    (void)state;
    over_tls("DNS:localhost", "DNS:localhost", HT_OK);
    over_tls("DNS:localhost", "DNS:other", HT_EAUTH);
    over_tls("DNS:other", "DNS:localhost", HT_EDENIED);
}

CHECK_MAIN(cmocka_unit_test(test_settings),
           cmocka_unit_test(test_registration),
           cmocka_unit_test(test_look_up),
           cmocka_unit_test(test_tls))
