/* SPDX-License-Identifier: Apache-2.0 */
/* test_fingerprints.c - an entity tells a retry from another request with the
 * same idempotency key. */
#include "addons/entity/work/fingerprint.h"
#include "tests/entity/fixture.h"

#define BYTES(literal) ((ht_bytes){(literal), sizeof(literal) - 1})

/* ---- the hash ------------------------------------------------------------ */

/* Returns the fingerprint of a call to Pay whose request is this message. */
static uint32_t of_message(ht_bytes message)
{
    uint8_t args[128] = {[7] = (uint8_t)(message.len + 1),
                         [8] = (uint8_t)message.len};

    memcpy(args + 9, message.data, message.len);
    return hte_fingerprint("Pay", (ht_bytes){args, 9 + message.len});
}

/* Records store these values, so never update them.  They were computed by a
 * separate program, from the definition in fingerprint.h. */
TEST(test_fingerprints_keep_their_values)
{
    start(1);
    assert_int_equal(of_message(BYTES("\x08\xf4\x03"
                                      "\x12\x03\x62ob"
                                      "\x1a\x04\x08\x01\x08\x00"
                                      "\x25\x00\x00\x80\x3f"
                                      "\x29\x01\x02\x03\x04\x05\x06\x07\x08"
                                      "\x30\x00")),
                     0x812de7e7);
    assert_int_equal(of_message(BYTES("")), 0x6dd1541b);
    assert_int_equal(hte_fingerprint("Pay", (ht_bytes){}), 0x6dd1541b);
    assert_int_equal(hte_fingerprint("Pay", BYTES("plain text")), 0x87beb5c3);
    /* The last field is nested in eight messages. */
    assert_int_equal(of_message(BYTES("\x0a\x10\x0a\x0e\x0a\x0c\x0a\x0a\x0a\x08"
                                      "\x0a\x06\x0a\x04\x0a\x02\x08\x01")),
                     0x5cc5464b);
    /* This is a group. */
    assert_int_equal(of_message(BYTES("\x0b\x08\x01\x0c")), 0x06c9b873);
}

#define SAME(a, b)   CHECK(of_message(BYTES(a)) == of_message(BYTES(b)))
#define DIFFER(a, b) CHECK(of_message(BYTES(a)) != of_message(BYTES(b)))
#define ENTRY(key)   "\x0a\x05\x0a\x01" key "\x10\x01"

TEST(test_another_encoding_has_the_same_fingerprint)
{
    start(1);
    SAME("\x08\x01\x10\x02", "\x10\x02\x08\x01");
    SAME("\x1a\x04\x08\x01\x10\x02", "\x1a\x04\x10\x02\x08\x01");
    SAME(ENTRY("x") ENTRY("y"), ENTRY("y") ENTRY("x"));
    SAME("\x08\x01", "\x08\x01\x10\x00");
    SAME("\x08\x01", "\x08\x01\x12\x00");
    SAME("\x08\x01", "\x08\x01\x15\0\0\0\0");
    SAME("\x08\x01", "\x08\x01\x11\0\0\0\0\0\0\0\0");
}

TEST(test_another_request_has_another_fingerprint)
{
    start(1);
    DIFFER("\x08\x01", "\x08\x02");
    DIFFER("\x08\x01", "\x10\x01");
    DIFFER("\x08\x01\x10\x02", "\x08\x02\x10\x01");
    DIFFER("\x08\x01\x08\x02", "\x08\x02\x08\x01");
    DIFFER("\x08\x01", "\x08\x01\x08\x00");
    DIFFER(ENTRY("x"), ENTRY("x") ENTRY("x"));
    /* These strings are valid messages, or start like one. */
    DIFFER("\x0a\x04"
           "0102",
           "\x0a\x04"
           "0201");
    DIFFER("\x0a\x05"
           "01827",
           "\x0a\x05"
           "82017");
    /* These arguments end like an empty message. */
    CHECK(hte_fingerprint("Pay", BYTES("order 17\0")) !=
          hte_fingerprint("Pay", BYTES("order 18\0")));
}

/* ---- calls --------------------------------------------------------------- */

static void check_only_the_retry_is_answered(unsigned node)
{
    CHECK_ERR(CALL(node, DEED(.entry = 2), A, .key = "k"), HT_EARGS);
    CHECK(strstr(last->reason, "different request") != NULL);
    CHECK_ERR(CALL(node, DEED(.entry = 1), A, .key = "k", .method = "Regret"),
              HT_EARGS);
    CHECK_OK(CALL(node, DEED(.entry = 1), A, .key = "k"));
    assert_int_equal(last->page.count, 1);
    assert_int_equal(count_of(node, A), 1);
}

TEST(test_a_reused_key_is_refused)
{
    start(2);
    CHECK_OK(CALL(0, DEED(.entry = 1), A, .key = "k"));
    check_only_the_retry_is_answered(1);
}

/* An idle entity packs its replies into a single block. */
TEST(test_a_reused_key_is_refused_after_a_pause_and_a_restart)
{
    start(1);
    CHECK_OK(CALL(0, DEED(.entry = 1), A, .key = "k"));
    world_run(5000);
    check_only_the_retry_is_answered(0);
    outage(1000);
    world_run(20000);
    check_only_the_retry_is_answered(0);
}

TEST(test_a_key_is_refused_while_its_first_call_runs)
{
    struct world_call *first;

    start(2);
    first = BEGIN(0, DEED(.entry = 1, .wait_ms = 1000), A, .key = "k");
    world_run(500);
    CHECK_ERR(CALL(1, DEED(.entry = 2), A, .key = "k"), HT_EARGS);
    CHECK_OK(end_of(first));
    assert_int_equal(count_of(0, A), 1);
}

TEST(test_a_call_that_changes_nothing_leaves_its_key_free)
{
    start(1);
    CHECK_OK(CALL(0, READ, A, .key = "k"));
    CHECK_OK(CALL(0, DEED(.entry = 1), A, .key = "k"));
    assert_int_equal(count_of(0, A), 1);
}

/* Release 0.13.0 stores its replies like this. */
TEST(test_a_reply_without_a_fingerprint_answers_any_request)
{
    Hardtack__Hub__Record *record;

    prepare(1);
    world.type.storage = &way_storage;
    world_start();
    CHECK_OK(CALL(0, DEED(.entry = 1), A, .key = "k"));
    record = way_record(A);
    CHECK(record->n_answers == 1 && record->answers[0]->fingerprint != 0);
    record->answers[0]->fingerprint = 0;
    way_put_record(B, &record->base);
    hardtack__hub__record__free_unpacked(record, NULL);
    CHECK_OK(CALL(0, DEED(.entry = 2), B, .key = "k"));
    assert_int_equal(last->page.last, 1);
    assert_int_equal(count_of(0, B), 1);
}

CHECK_MAIN(NULL, finish)
