/* SPDX-License-Identifier: Apache-2.0 */
/* Terms as people type them, and as people read them in a log. */
#include "tests/lib/check.h"

#include "typed/erlang/term_message.h"
#include "typed/erlang/term_text.h"

#define COUNT(array) (sizeof(array) / sizeof(*(array)))

static ht_term parsed(const char *text)
{
    ht_term t = HT_TERM_INIT;

    assert_null(ht_term_parse(&t, text));
    return t;
}

TEST(test_what_erlang_programmers_type)
{
    static const char *const same[][2] = {
        {"{add, 5}.", "{add,5}"},
        {"5. % five", "5"},
        {"[1, %% one\n 2]", "[1,2]"},
        {"1_000", "1000"},
        {"16#fF", "255"},
        {"-2#1010_1010", "-170"},
        {"36#z", "35"},
        {"16#1_0000_0000_0000_0000", "18446744073709551616"},
        {"+1", "1"},
        {"- 1_0.2_5e+0_1", "-102.5"},
        {"[$a, $\\n, $ , $%, $é, $€, $\\0]", "[97,10,32,37,233,8364,0]"},
        {"\"\\101\\7\\d\\^a\\.\"", "[65,7,127,1,46]"},
        {"\"a\" \"b\"", "\"ab\""},
        {"café", "'café'"},
        {"<<$a, 16#ff, 8364/utf8, \"a\" \"b\">>",
         "<<97,255,226,130,172,97,98>>"},
        {"# {a =>\xc2\xa0"
         "b}",
         "#{a=>b}"},
    };

    for (size_t i = 0; i < COUNT(same); i++) {
        ht_term typed = parsed(same[i][0]), plain = parsed(same[i][1]);

        assert_int_equal(typed.len, plain.len);
        assert_memory_equal(typed.data, plain.data, plain.len);
        ht_term_fini(&typed);
        ht_term_fini(&plain);
    }
}

static void is_refused(const char *text, const char *words)
{
    ht_term t = HT_TERM_INIT;
    const char *why = "";

    assert_non_null(hti_term_parse(&t, text, &why));
    if (strstr(why, words) == NULL) {
        fail_msg("%s %s", text, why);
    }
    ht_term_fini(&t);
}

TEST(test_a_refusal_says_why)
{
    static const char *const wrong[][2] = {
        {"{a,", "is no Erlang term"},  {"1__0", "is no Erlang term"},
        {"37#1", "is no Erlang term"}, {"2#2", "is no Erlang term"},
        {"$", "is no Erlang term"},    {"a..", "is no Erlang term"},
        {"{:add, 1}", "Elixir"},       {"Cart", "quotes"},
        {"fun lists:sort/1", "a fun"}, {"<0.85.0>", "a pid"},
        {"#user{}", "a record"},       {"<<1:16>>", "a size"},
        {"<<\"a\"/utf16>>", "a type"}, {"<<256>>", "0 to 255"},
        {"<<-1>>", "0 to 255"},        {"1.0e999", "too large"},
        {"\"\\q\"", "escape"},         {"\"caf\xe9\"", "not UTF-8"},
    };
    char text[3000] = "";

    for (size_t i = 0; i < COUNT(wrong); i++) {
        is_refused(wrong[i][0], wrong[i][1]);
    }
    is_refused(memset(text, '[', 70), "more than 64 deep");
    is_refused(memset(text, 'a', 256), "more than 255 characters");
    is_refused(memset(text, '9', sizeof text - 1), "more than 8192 bits");
}

TEST(test_text_becomes_utf8)
{
    static const char *const cases[][2] = {
        {"<<\"café\\n\">>", "café"},
        {"<<\"caf\", 233>>", "café"},
        {"[\"caf\", [233, [<<\" \">>]], 8364, 0 | <<\"!\">>]", "café €?!"},
        {"#{a => \"café\\n\", b => <<233>>}",
         "#{a => \"café\\n\",b => <<\"é\">>}"},
        {"[{a, 1}]", "[{a,1}]"},
    };
    char text[64];

    for (size_t i = 0; i < COUNT(cases); i++) {
        ht_term t = parsed(cases[i][0]);
        ht_term_reader r = ht_term_of_bytes(t.data, t.len);

        hti_term_text(r, text, sizeof text);
        assert_string_equal(text, cases[i][1]);
        hti_term_text(r, text, 5);
        CHECK(i > 2 || strcmp(text, "caf") == 0);
        ht_term_fini(&t);
    }
}

TEST(test_formats)
{
    static const char *const cases[][2] = {
        {"{\"~p and ~ts~~~n\", [{a, 1}, <<\"é\">>]}", "{a,1} and é~"},
        {"{\"~c~w\", [65, 66]}", "A66"},
        {"{'~-10.2._s|~*w|~0tP|~i~b', [a, 5, b, c, 9, d, 7]}", "a|b|c|7"},
        {"{\"~p ~p ~\", [1]}", "1  "},
    };
    char text[64];

    for (size_t i = 0; i < COUNT(cases); i++) {
        ht_term t = parsed(cases[i][0]);
        ht_term_reader r = ht_term_of_bytes(t.data, t.len);

        assert_int_equal(ht_term_read_tuple(&r), 2);
        hti_term_text_formatted(r, text, sizeof text);
        assert_string_equal(text, cases[i][1]);
        ht_term_fini(&t);
    }
}

TEST(test_reasons_are_utf8_in_both_directions)
{
    ht_term in = parsed("{error, <<\"caf\", 233>>}"), out = HT_TERM_INIT;
    ht_term want = parsed("{error, {failed, <<\"caf?\">>}}");
    char reason[HTI_TERM_REASON_SIZE];

    CHECK_ERR(hti_term_to_reply(&out, (ht_bytes){in.data, in.len}, reason),
              HT_EFAILED);
    assert_string_equal(reason, "café");
    hti_term_of_answer(&out, HT_EFAILED, "caf\xe9", (ht_bytes){});
    assert_int_equal(out.len, want.len);
    assert_memory_equal(out.data, want.data, want.len);
    ht_term_fini(&in);
    ht_term_fini(&out);
    ht_term_fini(&want);
}

CHECK_MAIN(NULL, NULL)
