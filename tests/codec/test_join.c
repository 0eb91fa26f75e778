/* SPDX-License-Identifier: Apache-2.0 */
/* test_join.c - a message field that occurs twice is merged, and a long list of
 * empty messages arrives.  tests/system/json/twice.py compares random messages
 * with protobuf's own library. */
#include "proto/validate.h"
#include "tests/codec/every3.pb-c.h"
#include "tests/lib/check.h"
#include "typed/args_message.h"
#include "typed/codec/decode.h"
#include "typed/field.h"

#define BYTES(text) ((ht_bytes){text, sizeof(text) - 1})

/* These are the keys of an Inner's fields. */
#define TEXT    "\x0a"
#define NEXT    "\x1a"
#define MORE    "\x22"
#define NUMBERS "\x28"
#define FLAG    "\x30"
#define CHOSEN  "\x3a"
#define NARROW  "\x55"

static Every3__Inner *decode(ht_bytes bytes)
{
    ProtobufCMessage *message = NULL;

    CHECK_OK(hti_message_decode(&every3__inner__descriptor, bytes, &message));
    return (Every3__Inner *)message;
}

TEST(test_the_earlier_values_are_kept)
{
    Every3__Inner *got =
        decode(BYTES(NEXT "\7" NARROW "\0\0\x80\x3f" NUMBERS "\2" NEXT "\5" TEXT
                          "\1z" NUMBERS "\4"));

    CHECK(got->next->narrow == 1.0f);
    assert_string_equal(got->next->text, "z");
    CHECK(got->next->n_numbers == 2 && got->next->numbers[1] == 2);
    hti_codec_release(&got->base);
}

TEST(test_a_oneof_merges_only_until_another_field_comes)
{
    Every3__Inner *got =
        decode(BYTES(CHOSEN "\3" TEXT "\1z" FLAG "\1" CHOSEN "\2" NUMBERS
                            "\2" CHOSEN "\2" NUMBERS "\4"));

    CHECK(got->kind_case == EVERY3__INNER__KIND_CHOSEN);
    CHECK(got->chosen->text[0] == '\0' && got->chosen->n_numbers == 2);
    hti_codec_release(&got->base);

    got = decode(BYTES(CHOSEN "\0" CHOSEN "\0" FLAG "\1"));
    CHECK(got->kind_case == EVERY3__INNER__KIND_FLAG && got->flag);
    hti_codec_release(&got->base);
}

TEST(test_elements_stay_apart_but_their_fields_are_merged)
{
    Every3__Inner *got =
        decode(BYTES(MORE "\6" NEXT "\2" FLAG "\1" NEXT "\0" MORE "\0"));

    CHECK(got->n_more == 2 && got->more[1]->next == NULL);
    CHECK(got->more[0]->next->kind_case == EVERY3__INNER__KIND_FLAG);
    hti_codec_release(&got->base);
}

/* Returns 1,000 occurrences of a chain of so many messages, of which the
 * innermost has a number. */
static struct hti_bytes chains(unsigned depth)
{
    uint8_t chain[400], *end = chain + sizeof(chain), *start = end - 2;
    struct hti_bytes all = {};

    memcpy(start, NUMBERS "\2", 2);
    while (--depth > 0) {
        const size_t len = (size_t)(end - start);

        start -= 1 + hti_pb_varint_size(len);
        (void)hti_pb_put_uint(start, (uint8_t)NEXT[0], len);
    }
    for (size_t i = 0; i < 1000; i++) {
        hti_bytes_put(&all, start, (size_t)(end - start));
    }
    return all;
}

TEST(test_the_limit_of_depth_holds_for_joined_messages)
{
    struct hti_bytes deepest = chains(100), too_deep = chains(101);
    Every3__Inner *got = decode((ht_bytes){deepest.data, deepest.len});
    const Every3__Inner *inner = got;
    ProtobufCMessage *none;

    while (inner->next != NULL) {
        inner = inner->next;
    }
    assert_int_equal(inner->n_numbers, 1000);
    CHECK_ERR(hti_message_decode(&every3__inner__descriptor,
                                 (ht_bytes){too_deep.data, too_deep.len},
                                 &none),
              HT_EARGS);
    hti_codec_release(&got->base);
    hti_bytes_fini(&deepest);
    hti_bytes_fini(&too_deep);
}

static bool may_recur(ht_bytes bytes)
{
    bool may = false;

    CHECK(hti_pb_validate_for_join(&every3__all__descriptor, bytes, &may));
    return may;
}

/* The keys are those of All's message fields 17 and 18. */
TEST(test_a_usual_message_is_not_joined)
{
    CHECK(!may_recur(BYTES("\x8a\1\4" MORE "\0" MORE "\0\x92\1\3\x8a\1\0")));
    CHECK(!may_recur(BYTES("\x92\1\0\x8a\1\0")));
    CHECK(may_recur(BYTES("\x8a\1\0\x92\1\0\x8a\1\0")));
}

TEST(test_a_list_of_empty_messages_arrives_at_each_length)
{
    static uint8_t bytes[2 * 20000];

    for (size_t at = 0; at < sizeof(bytes); at += 2) {
        bytes[at] = (uint8_t)MORE[0];
    }
    for (size_t count = 1000; count <= 20000; count += 1000) {
        Every3__Inner *got = decode((ht_bytes){bytes, 2 * count});

        assert_int_equal(got->n_more, count);
        hti_codec_release(&got->base);
    }
}

CHECK_MAIN(NULL, NULL)
