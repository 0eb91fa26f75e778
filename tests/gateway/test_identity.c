/* SPDX-License-Identifier: Apache-2.0 */
/* An HTTP connection opens a token only once, and yet each request has the
 * rights that its own token has at that moment. */
#include <dlfcn.h>
#include <sodium.h>

#include "addons/gateway/client/login.h"
#include "tests/gateway/web.h"

#define LOGINS "hardtack_gateway_logins_total{result=\"ok\"}"

static struct gate gate;
static struct web web;
static char key_file[32], answer[2000], *ada;
static _Atomic unsigned opened;

/* The gateway calls this once for each token that it opens. */
REPLACES_LIBC int
crypto_aead_xchacha20poly1305_ietf_decrypt(unsigned char *plain,
                                           unsigned long long *plain_len,
                                           unsigned char *unused,
                                           const unsigned char *sealed,
                                           unsigned long long sealed_len,
                                           const unsigned char *head,
                                           unsigned long long head_len,
                                           const unsigned char *nonce,
                                           const unsigned char *key)
{
    void *symbol = dlsym(RTLD_NEXT, __func__);
    typeof(&crypto_aead_xchacha20poly1305_ietf_decrypt) real;

    memcpy(&real, &symbol, sizeof(real));
    opened++;
    return real(plain, plain_len, unused, sealed, sealed_len, head, head_len,
                nonce, key);
}

static ht_err tell_user(ht_actor *self, const ht_msg *, ht_call call)
{
    const char *user = ht_current_user(self);

    return ht_reply_ok(self, call, user, user != NULL ? strlen(user) : 0);
}

static ht_gateway_config config_with(const ht_gateway_rule *rule)
{
    static const char *const public[] = {"echo"};

    return (ht_gateway_config){.token_key_file = key_file,
                               .public_targets = public,
                               .public_targets_count = 1,
                               .rules = rule,
                               .rules_count = rule != NULL};
}

static int setup(void **)
{
    static const ht_gateway_rule anybody = {"*", "who"};
    static const ht_behavior behavior = {.handle = tell_user};
    const ht_actor_spec who = {.name = "who", .behavior = &behavior};
    const ht_gateway_config config = config_with(&anybody);

    snprintf(key_file, sizeof(key_file), "/tmp/hardtack-key-XXXXXX");
    ada = gate_token(key_file);
    gate_start(&gate, &config);
    CHECK_OK(ht_spawn(gate.node, &who, NULL));
    web_open(&web, gate.port);
    opened = 0;
    return 0;
}

static int teardown(void **)
{
    web_close(&web);
    gate_stop(&gate);
    unlink(key_file);
    free(ada);
    return 0;
}

/* The caller frees the token. */
static char *seal(const char *user, uint64_t expires_s)
{
    const ht_token token = {.user = user, .expires_s = expires_s};
    ht_token_keys *keys = NULL;
    char error[200], *text = NULL;

    CHECK_OK(ht_token_keys_load(key_file, &keys, error, sizeof(error)));
    CHECK_OK(ht_token_seal(keys, &token, &text));
    ht_token_keys_free(keys);
    return text;
}

/* Returns the status of a call on the kept connection.  token may be NULL. */
static unsigned call(const char *token)
{
    char request[1000];

    snprintf(request, sizeof(request),
             "POST /call/who HTTP/1.1\r\nHost: localhost\r\n%s: Bearer %s\r\n"
             "Content-Length: 2\r\n\r\n\"\"",
             token != NULL ? "Authorization" : "Other",
             token != NULL ? token : "");
    web_say(&web, request);
    return web_answer(&web, answer, sizeof(answer));
}

static void expect_user(const char *token, const char *quoted_user)
{
    assert_int_equal(call(token), 200);
    assert_non_null(strstr(answer, quoted_user));
}

TEST(test_a_reused_token_is_decrypted_once_but_each_login_is_counted)
{
    for (int i = 0; i < 3; i++) {
        expect_user(ada, "\"ada\"");
    }
    assert_int_equal(opened, 1);
    assert_int_equal(gate_metric(&gate, LOGINS), 3);
}

TEST(test_each_request_has_the_user_of_its_own_token)
{
    char *bob = seal("bob", UINT64_MAX), *forged = strdup(ada);
    char *middle = forged + strlen(forged) / 2;

    expect_user(ada, "\"ada\"");
    expect_user(bob, "\"bob\"");
    assert_int_equal(call(NULL), 401);
    expect_user(ada, "\"ada\"");
    *middle = *middle == 'A' ? 'B' : 'A';
    assert_int_equal(call(forged), 401);
    expect_user(ada, "\"ada\"");
    snprintf(forged, strlen(ada), "%s", ada); /* It lacks its last character. */
    assert_int_equal(call(forged), 401);
    free(forged);
    free(bob);
}

/* On a slow machine, a token can expire before its first use. */
TEST(test_a_kept_token_expires)
{
    char *token = NULL;

    do {
        free(token);
        token = seal("bob", gw_now_s() + 1);
    } while (call(token) == 401);
    assert_non_null(strstr(answer, "\"bob\""));
    WAIT_FOR(call(token) == 401);
    assert_non_null(strstr(answer, "\"reason\":\"the token has expired\""));
    free(token);
}

TEST(test_a_kept_token_ends_with_its_key)
{
    expect_user(ada, "\"ada\"");
    CHECK(truncate(key_file, 0) == 0);
    CHECK_OK(ht_gateway_reload(gate.gateway));
    assert_int_equal(call(ada), 401);
    assert_non_null(strstr(answer, "the token is not valid here"));
}

TEST(test_a_kept_token_follows_the_rules)
{
    const ht_gateway_config config = config_with(NULL);

    expect_user(ada, "\"ada\"");
    CHECK_OK(ht_gateway_set_rules(gate.gateway, &config));
    assert_int_equal(call(ada), 403);
}

/* The host name keeps the request from counting as local. */
TEST(test_a_token_does_not_open_the_metrics_without_a_rule)
{
    char request[1000];

    snprintf(request, sizeof(request),
             "GET /metrics HTTP/1.1\r\nHost: web\r\n"
             "Authorization: Bearer %s\r\nConnection: close\r\n\r\n",
             ada);
    web_say(&web, request);
    assert_int_equal(web_answer(&web, answer, sizeof(answer)), 403);
}

TEST(test_a_refused_origin_is_not_blamed_on_the_user_before)
{
    expect_user(ada, "\"ada\"");
    web_say(&web, "GET / HTTP/1.1\r\nHost: localhost\r\n"
                  "Origin: http://other.example\r\n\r\n");
    assert_int_equal(web_answer(&web, answer, sizeof(answer)), 403);
    log_expect(&gate.log, "HT-GATEWAY-REFUSED", "user=\"\"");
}

CHECK_MAIN(setup, teardown)
