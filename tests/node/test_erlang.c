/* SPDX-License-Identifier: Apache-2.0 */
/* The settings for Erlang nodes, the port mapper, and real sockets.  The test
 * plays the mapper, and two nodes of ours speak Erlang's protocol. */
#include "node/net/conn_internal.h"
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

TEST(test_settings)
{
    struct log log = LOG_INIT;
    ht_config config = erlang_config("c", &log);
    ht_node *node;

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
    CHECK(digits == NULL ||
          hti_bytes_equal((ht_bytes){m->request, (size_t)m->len},
                          erl_hex(digits)));
}

TEST(test_registration)
{
    struct log log = LOG_INIT;
    ht_config config = erlang_config("c", &log);
    struct mapper m = {.listener = raw_listen(&config.epmd_port)};
    char request[64];
    ht_node *node;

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

TEST(test_look_up)
{
    const ht_connect_opts opts = {.name = "e@localhost",
                                  .timeout_ms = PATIENCE_MS};
    struct log log = LOG_INIT;
    ht_config config = erlang_config("e", &log);
    ht_node *e = node_start(&config), *c;
    struct mapper m = {.listener = raw_listen(&config.epmd_port)};
    char found[64];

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
    struct echo echo = {};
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

TEST(test_tls)
{
    over_tls("DNS:localhost", "DNS:localhost", HT_OK);
    over_tls("DNS:localhost", "DNS:other", HT_EAUTH);
    over_tls("DNS:other", "DNS:localhost", HT_EDENIED);
}

/* ---- small reads -------------------------------------------------------- */

struct two {
    ht_node *nodes[2];
    struct hti_conn *conns[2];
};

static void poll_both(const struct two *t, uint64_t began_ms)
{
    CHECK(clock_ms() - began_ms < PATIENCE_MS);
    CHECK_OK(ht_node_poll(t->nodes[0], 0));
    CHECK_OK(ht_node_poll(t->nodes[1], 1));
}

static struct two connect_two(struct log *log)
{
    const ht_connect_opts opts = {.name = "e@localhost"};
    uint64_t began_ms = clock_ms();
    char address[64];
    struct two t;

    for (unsigned i = 0; i < 2; i++) {
        ht_config config = erlang_config(i == 0 ? "c" : "e", log);

        config.threads = 0;
        config.single_threaded = true;
        t.nodes[i] = node_start(&config);
    }
    snprintf(address, sizeof address, "erlang:e@127.0.0.1:%d",
             ht_node_erlang_port(t.nodes[1]));
    CHECK_OK(ht_connect(t.nodes[0], address, &opts));
    while (ready_peers(t.nodes[0]) + ready_peers(t.nodes[1]) < 2) {
        poll_both(&t, began_ms);
    }
    for (unsigned i = 0; i < 2; i++) {
        t.conns[i] =
            TAILQ_FIRST(&hti_server_of(t.nodes[i])->residents[0].conns);
    }
    return t;
}

/* The first node reads so many times len bytes of ticks.  Its loop does not
 * run, so its clock stands still.  Returns whether it then rests. */
static bool rests_after(const struct two *t, unsigned reads, size_t len)
{
    static const uint8_t ticks[5000];
    struct pollfd in = {.fd = t->conns[0]->fd, .events = POLLIN};

    for (; reads > 0; reads--) {
        raw_send(t->conns[1]->fd, ticks, len);
        assert_int_equal(poll(&in, 1, PATIENCE_MS), 1);
        hti_conn_read(t->conns[0]);
    }
    return t->conns[0]->io.events == 0;
}

TEST(test_a_dense_stream_is_left_to_gather)
{
    struct log log = LOG_INIT;
    const struct two t = connect_two(&log);
    struct hti_conn *conn = t.conns[0];
    struct echo echo = {};

    (void)echo_spawn(t.nodes[0], &echo);
    CHECK(!rests_after(&t, 40, 5000));
    conn->trickle_ms--; /* each of these begins a new millisecond */
    CHECK(!rests_after(&t, 31, 4));
    conn->trickle_ms--;
    CHECK(!rests_after(&t, 31, 4) && rests_after(&t, 1, 4));
    conn->work.run(&conn->work); /* as for a write */
    CHECK(!rests_after(&t, 31, 4) && rests_after(&t, 1, 4));
    CHECK_OK(ht_cast_name(t.nodes[1], "c@localhost", "echo", "x", NULL, 0));
    /* The first round of a later millisecond ends the rest. */
    for (uint64_t began_ms = clock_ms(); echo.casts == 0;) {
        bool is_due = conn->loop->now_ms > conn->trickle_ms;

        poll_both(&t, began_ms);
        CHECK(!is_due || !conn->gathers);
    }
    ht_node_free(t.nodes[0]);
    ht_node_free(t.nodes[1]);
    log_fini(&log);
}

TEST(test_the_default_silence_is_that_of_erlang)
{
    static const struct {
        uint32_t all_ms, erlang_ms, want_ms;
    } cases[] = {{0, 0, 60000}, {8000, 0, 8000}, {8000, 20000, 20000}};

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const ht_config config = {.name = "c",
                                  .cookie = OTHER_COOKIE,
                                  .silence_ms = cases[i].all_ms,
                                  .erlang_silence_ms = cases[i].erlang_ms};
        struct hti_settings *settings = NULL;

        CHECK_OK(hti_settings_new(&config, &settings));
        assert_int_equal(settings->c.erlang_silence_ms, cases[i].want_ms);
        hti_settings_free(settings);
    }
}

CHECK_MAIN(NULL, NULL)
