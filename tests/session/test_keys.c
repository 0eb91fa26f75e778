/* SPDX-License-Identifier: Apache-2.0 */
/* test_keys.c - cookies to keys, rings, and how strong a cookie is. */
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <sodium.h>

#include "session/keys.h"
#include "tests/session/fixture.h"

/* Known answers, made with libsodium's Argon2id and another BLAKE2b. */
static void check_keys(enum hti_kdf kdf,
                       const char *id,
                       const char *psk,
                       const char *mac_i,
                       const char *mac_r)
{
    ht_bytes cookie = {"cookie", 6};
    struct hti_keyring *ring;
    const struct hti_keys *keys;
    uint8_t want[HTI_KEY_BYTES];

    CHECK_OK(hti_keyring_new(&cookie, 1, NULL, 0, "test", kdf, &ring));
    CHECK(hti_keyring_count(ring) == 1);
    keys = hti_keyring_at(ring, 0);
    from_hex(id, want, sizeof(want));
    CHECK(memcmp(keys->id, want, HTI_KEY_ID_BYTES) == 0);
    from_hex(psk, want, sizeof(want));
    CHECK(memcmp(keys->psk, want, HTI_KEY_BYTES) == 0);
    from_hex(mac_i, want, sizeof(want));
    CHECK(memcmp(keys->mac_initiator, want, HTI_KEY_BYTES) == 0);
    from_hex(mac_r, want, sizeof(want));
    CHECK(memcmp(keys->mac_acceptor, want, HTI_KEY_BYTES) == 0);
    hti_keyring_unref(ring);
}

TEST(test_known_answers)
{
    check_keys(
        HTI_KDF_FAST, "a6ee51b0d4d34389",
        "4935eaf1698298d070d79de36503a00c4a9738fb59ed69b26558632778780239",
        "701c5f7be0bc2a3b0779220af36d31656872f065038f87cbc15bbe5b0bfe9bc5",
        "f98c907bacc1200ab88e5f4fc895cdc50c26d20b755147579f4504e06672f71b");
    check_keys(
        HTI_KDF_INTERACTIVE, "52de175acb2667e3",
        "4581211b0cba1be3ef88a922bf1de6d562cd512ceaa224a0e02c94a70af1301c",
        "11fababe6ccc4882d2f8e3c28bde444d5690d37dcb7ed1966276885b3a2c09c5",
        "71f51e13a6b1ff8b7b0412f4814e620820053162969749a41a42a62764c4cd47");
}

TEST(test_cluster_and_cookie_decide)
{
    ht_bytes cookie = {"cookie", 6}, other = {"cookif", 6};
    struct hti_keyring *a, *b, *c, *d;

    CHECK_OK(hti_keyring_new(&cookie, 1, NULL, 0, "x", HTI_KDF_FAST, &a));
    CHECK_OK(hti_keyring_new(&cookie, 1, NULL, 0, "y", HTI_KDF_FAST, &b));
    CHECK_OK(hti_keyring_new(&other, 1, NULL, 0, "x", HTI_KDF_FAST, &c));
    CHECK_OK(hti_keyring_new(&cookie, 1, NULL, 0, "x", HTI_KDF_FAST, &d));
    CHECK(hti_keyring_find(b, hti_keyring_at(a, 0)->id) == NULL);
    CHECK(hti_keyring_find(c, hti_keyring_at(a, 0)->id) == NULL);
    CHECK(hti_keyring_find(d, hti_keyring_at(a, 0)->id) ==
          hti_keyring_at(d, 0));
    hti_keyring_unref(a);
    hti_keyring_unref(b);
    hti_keyring_unref(c);
    hti_keyring_unref(d);
}

/* No cluster's name is the same as an empty one. */
TEST(test_no_cluster)
{
    ht_bytes cookie = {"cookie", 6};
    struct hti_keyring *a, *b;

    CHECK_OK(hti_keyring_new(&cookie, 1, NULL, 0, NULL, HTI_KDF_FAST, &a));
    CHECK_OK(hti_keyring_new(&cookie, 1, NULL, 0, "", HTI_KDF_FAST, &b));
    CHECK(hti_keyring_find(b, hti_keyring_at(a, 0)->id) != NULL);
    hti_keyring_unref(a);
    hti_keyring_unref(b);
}

TEST(test_several_cookies)
{
    static const char *const cookies[] = {"one", "two", "three", NULL};
    static const char *const ractor[] = {"r", "a longer one", NULL};
    struct hti_keyring *ring = ring_of(cookies, ractor);
    struct hti_keyring *two = ring_one("two");

    CHECK(hti_keyring_count(ring) == 3);
    CHECK(hti_keyring_find(ring, hti_keyring_at(two, 0)->id) ==
          hti_keyring_at(ring, 1));
    CHECK(hti_keyring_ractor_count(ring) == 2);
    for (size_t i = 0; i < 2; i++) {
        ht_bytes cookie = hti_keyring_ractor_at(ring, i);

        CHECK(cookie.len == strlen(ractor[i]));
        CHECK(memcmp(cookie.data, ractor[i], cookie.len) == 0);
    }
    hti_keyring_unref(ring);
    hti_keyring_unref(two);
    CHECK(hti_keyring_unref(NULL) == NULL);
}

/* Returns how many were hashed.  The keys must be those of a fresh ring. */
static size_t
renew(const struct hti_keyring *old, const char *cluster, enum hti_kdf kdf)
{
    const ht_bytes cookies[] = {{"three", 5}, {"r", 1}, {"one", 3}};
    struct hti_keyring *ring, *fresh;
    size_t hashed;

    CHECK_OK(hti_keyring_renew(old, cookies, 3, NULL, 0, cluster, kdf, &ring));
    CHECK_OK(hti_keyring_new(cookies, 3, NULL, 0, cluster, kdf, &fresh));
    for (size_t i = 0; i < 3; i++) {
        CHECK(memcmp(hti_keyring_at(ring, i), hti_keyring_at(fresh, i),
                     sizeof(struct hti_keys)) == 0);
    }
    CHECK(hti_keyring_find(ring, hti_keyring_at(old, 1)->id) == NULL);
    hashed = hti_keyring_hashed(ring);
    hti_keyring_unref(ring);
    hti_keyring_unref(fresh);
    return hashed;
}

TEST(test_known_cookies_are_not_hashed_again)
{
    static const char *const cookies[] = {"one", "two", "three", NULL};
    static const char *const ractor[] = {"r", NULL};
    struct hti_keyring *old = ring_of(cookies, ractor);

    CHECK(renew(old, "test", HTI_KDF_FAST) == 1);
    CHECK(renew(old, "other", HTI_KDF_FAST) == 3);
    CHECK(renew(old, "test", HTI_KDF_INTERACTIVE) == 3);
    hti_keyring_unref(old);
}

TEST(test_refused_cookies)
{
    static char huge[4097];
    ht_bytes many[2] = {{"cookie", 6}, {"", 0}};
    struct hti_keyring *ring = NULL;

    CHECK_ERR(hti_keyring_new(many, 2, NULL, 0, "x", HTI_KDF_FAST, &ring),
              HT_EINVAL);
    CHECK_ERR(hti_keyring_new(many, 1, many, 2, "x", HTI_KDF_FAST, &ring),
              HT_EINVAL);
    many[1] = (ht_bytes){huge, sizeof(huge)};
    CHECK_ERR(hti_keyring_new(many, 2, NULL, 0, "x", HTI_KDF_FAST, &ring),
              HT_EINVAL);
    CHECK(ring == NULL);
    CHECK_OK(hti_keyring_new(NULL, 0, NULL, 0, "x", HTI_KDF_FAST, &ring));
    CHECK(hti_keyring_count(ring) == 0);
    hti_keyring_unref(ring);
}

TEST(test_peercred_is_constant)
{
    struct hti_keyring *a, *b;

    CHECK_OK(hti_keyring_new_peercred(&a));
    CHECK_OK(hti_keyring_new_peercred(&b));
    CHECK(memcmp(hti_keyring_at(a, 0), hti_keyring_at(b, 0),
                 sizeof(struct hti_keys)) == 0);
    CHECK(hti_keyring_ractor_count(a) == 0);
    hti_keyring_unref(hti_keyring_ref(a));
    CHECK(hti_keyring_count(a) == 1);
    hti_keyring_unref(a);
    hti_keyring_unref(b);
}

/* A stray write ends the process instead of changing a key. */
TEST(test_ring_is_read_only)
{
    struct hti_keyring *ring = ring_one("cookie");
    int status = 0;
    pid_t child = fork();

    CHECK(child >= 0);
    if (child == 0) {
        volatile uint8_t *key =
            (volatile uint8_t *)(uintptr_t)hti_keyring_at(ring, 0)->psk;

        signal(SIGSEGV, SIG_DFL); /* not cmocka's, nor a sanitizer's */
        signal(SIGBUS, SIG_DFL);
        key[0] ^= 1;
        _exit(0);
    }
    CHECK(waitpid(child, &status, 0) == child);
    CHECK(WIFSIGNALED(status));
    hti_keyring_unref(ring);
}

TEST(test_guessable_cookies)
{
    static const char *const guessable[] = {
        "",
        "monster",
        "passwordpasswordpassword1",
        "hardtack-production-cluster",
        "c1f8a2b39d4e70565a1b9c8d2e3f4067", /* half as long */
        "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa",
        "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef",
        "deadbeefcafebabefeedfacedeadbeefbadcaffecafebeefdeadbeefcafebabe",
        "the cluster of the harbour, its pilots and all who sail with us!",
    };

    for (size_t i = 0; i < sizeof(guessable) / sizeof(guessable[0]); i++) {
        CHECK(!hti_cookie_is_random(guessable[i], strlen(guessable[i])));
    }
}

TEST(test_random_cookies_are_taken)
{
    uint8_t random[32];
    char hex[65];

    for (uint8_t i = 0; i < 200; i++) {
        uint8_t seed[randombytes_SEEDBYTES] = {i};

        randombytes_buf_deterministic(random, sizeof(random), seed);
        sodium_bin2hex(hex, sizeof(hex), random, sizeof(random));
        CHECK(hti_cookie_is_random(hex, strlen(hex)));
    }
}

CHECK_MAIN(NULL, NULL)
