/* SPDX-License-Identifier: Apache-2.0 */
/* A command that is sent again is done once, and the answers that the store
 * keeps for that are bounded. */
#include "addons/store/kv/request/limits.h"
#include "tests/kv/one_machine.h"

TEST(test_sent_again_is_done_once)
{
    uint64_t revision;

    m.client = "c1";
    m.sequence = 1;
    machine_put(&m, "a", "1");
    revision = m.revision;
    m.client = "c2";
    machine_put(&m, "a", "2");
    m.client = "c1";
    machine_put(&m, "a", "1");
    CHECK(m.revision == revision); /* its first answer */
    assert_string_equal(machine_get(&m, "a"), "2");
    m.sequence = 2;
    machine_put(&m, "a", "3");
    assert_string_equal(machine_get(&m, "a"), "3");
}

TEST(test_refusals_are_remembered_too)
{
    m.client = "c";
    m.sequence = 1;
    put_tied("a", 7, 0);
    CHECK(m.error == HTI_KV_NO_LEASE);
    m.client = NULL;
    for (unsigned i = 0; i < 7; i++) {
        (void)machine_grant(&m, 5000);
    }
    m.client = "c";
    put_tied("a", 7, 0);
    CHECK(m.error == HTI_KV_NO_LEASE);
}

TEST(test_window)
{
    m.client = "c";
    for (m.sequence = 1; m.sequence <= HTI_KV_WINDOW_MAX + 1; m.sequence++) {
        machine_put(&m, "a", "x");
    }
    m.sequence = 1;
    machine_put(&m, "a", "again");
    CHECK(m.error == HTI_KV_OLD_REQUEST);
    m.sequence = 2;
    machine_put(&m, "a", "again");
    CHECK(m.error == HTI_KV_DONE);
    assert_string_equal(machine_get(&m, "a"), "x");
}

TEST(test_clients_are_bounded)
{
    char name[32];

    m.sequence = 1;
    m.client = "front";
    m.front = true;
    machine_put(&m, "b", "once");
    m.front = false;
    m.client = name;
    for (unsigned i = 0; i < HTI_KV_CLIENTS_MAX + 1; i++) {
        snprintf(name, sizeof(name), "client-%u", i);
        machine_put(&m, "a", name);
        if (i == 10) {
            m.sequence = 2;
            snprintf(name, sizeof(name), "client-0");
            machine_put(&m, "a", name); /* wrote lately: client-1 goes first */
            m.sequence = 1;
        }
    }
    CHECK(m.kv->callers.count == HTI_KV_CLIENTS_MAX);
    snprintf(name, sizeof(name), "client-0");
    machine_put(&m, "a", "again");
    CHECK(strcmp(machine_get(&m, "a"), "again") != 0);
    snprintf(name, sizeof(name), "client-1");
    machine_put(&m, "a", "again");
    assert_string_equal(machine_get(&m, "a"), "again"); /* forgotten: anew */
    /* Callers with many names do not displace a front. */
    m.client = "front";
    m.front = true;
    machine_put(&m, "b", "twice");
    assert_string_equal(machine_get(&m, "b"), "once");
}

TEST(test_large_answers_are_not_kept)
{
    PutRequest put = HARDTACK__KV__PUT_REQUEST__INIT;
    size_t len = HTI_KV_ANSWER_MAX + 1;
    char *value = calloc(1, len);
    PutReply *reply;

    put.key = (char *)"a";
    put.data_case = HARDTACK__KV__PUT_REQUEST__DATA_VALUE;
    put.value.data = (uint8_t *)value;
    put.value.len = len;
    machine_put_more(&m, &put, &reply);
    hardtack__kv__put_reply__free_unpacked(reply, NULL);
    put.want_previous = true;
    m.client = "c";
    machine_put_more(&m, &put, &reply);
    CHECK(reply->previous->value.len == len);
    hardtack__kv__put_reply__free_unpacked(reply, NULL);
    machine_put_more(&m, &put, &reply);
    CHECK(reply == NULL && m.error == HTI_KV_TOO_BIG);
    CHECK(m.kv->revision == 2);
    free(value);
}

/* What is forgotten for its size is not done again: it may have been. */
TEST(test_answers_are_bounded)
{
    PutRequest put = HARDTACK__KV__PUT_REQUEST__INIT;
    char *value = calloc(1, HTI_KV_ANSWER_MAX);
    unsigned count = HTI_KV_ANSWERS_BYTES_MAX / HTI_KV_ANSWER_MAX + 20;
    char name[32];

    put.key = (char *)"a";
    put.data_case = HARDTACK__KV__PUT_REQUEST__DATA_VALUE;
    put.value.data = (uint8_t *)value;
    put.value.len = HTI_KV_ANSWER_MAX - 200;
    put.want_previous = true;
    m.client = name;
    m.sequence = 5;
    for (unsigned i = 0; i < count; i++) {
        PutReply *reply;

        snprintf(name, sizeof(name), "client-%u", i);
        machine_put_more(&m, &put, &reply);
        CHECK(m.error == HTI_KV_DONE);
        hardtack__kv__put_reply__free_unpacked(reply, NULL);
    }
    CHECK(m.kv->callers.bytes <= HTI_KV_ANSWERS_BYTES_MAX);
    CHECK(m.kv->callers.count == count);
    snprintf(name, sizeof(name), "client-0");
    machine_put(&m, "a", "again");
    CHECK(m.error == HTI_KV_OLD_REQUEST);
    m.sequence = 6;
    machine_put(&m, "a", "new");
    assert_string_equal(machine_get(&m, "a"), "new");
    free(value);
}

/* All members must forget the same answers, whatever their version. */
TEST(test_answers_go_in_the_order_of_the_last_writes)
{
    static const uint8_t third[HTI_KV_ANSWERS_BYTES_MAX / 3];
    static const char *const writers[] = {"a", "b", "a", "c", "b", "d"};
    static const char *const kept[] = {"a", "ab", "a", "c", "bc", "bd"};
    struct hts_kv_dedupe dedupe;
    const struct hts_kv_client *client;

    hts_kv_dedupe_init(&dedupe);
    for (size_t i = 0; i < 6; i++) {
        CHECK_OK(hts_kv_dedupe_add(&dedupe, writers[i], i + 1, false,
                                   (ht_bytes){third, sizeof(third)}));
        TAILQ_FOREACH (client, &dedupe.used, used) {
            CHECK((client->count > 0) ==
                  (strstr(kept[i], client->name) != NULL));
        }
    }
    hts_kv_dedupe_clear(&dedupe);
}

static void put_settled(uint64_t sequence, const char *text)
{
    PutRequest put = HARDTACK__KV__PUT_REQUEST__INIT;
    RequestId id = HARDTACK__KV__REQUEST_ID__INIT;
    PutReply *reply;

    id.client = (char *)"c";
    id.sequence = sequence;
    id.settled = true;
    put.key = (char *)"a";
    put.data_case = HARDTACK__KV__PUT_REQUEST__DATA_TEXT;
    put.text = (char *)(uintptr_t)text;
    put.request = &id;
    machine_put_more(&m, &put, &reply);
    if (reply != NULL) {
        hardtack__kv__put_reply__free_unpacked(reply, NULL);
    }
}

/* One that was given up and comes late does not undo what came after it. */
TEST(test_settled)
{
    put_settled(1, "one");
    put_settled(3, "three");
    put_settled(2, "two");
    CHECK(m.error == HTI_KV_OLD_REQUEST);
    assert_string_equal(machine_get(&m, "a"), "three");
    put_settled(3, "three again");
    assert_string_equal(machine_get(&m, "a"), "three");
}

CHECK_MAIN(setup, teardown)
