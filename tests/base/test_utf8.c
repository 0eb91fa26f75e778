/* SPDX-License-Identifier: Apache-2.0 */
#include "base/text/utf8.h"
#include "tests/lib/check.h"

static bool valid(const char *s)
{
    return hti_utf8_valid(s, strlen(s));
}

TEST(test_well_formed_text_is_taken)
{
    CHECK(hti_utf8_valid(NULL, 0));
    CHECK(valid("plain ascii, longer than eight bytes"));
    CHECK(valid("\xc2\x80 \xdf\xbf"));
    CHECK(valid("\xe0\xa0\x80 \xed\x9f\xbf \xee\x80\x80 \xef\xbf\xbf"));
    CHECK(valid("\xf0\x90\x80\x80 \xf4\x8f\xbf\xbf"));
    CHECK(hti_utf8_valid("a\0b", 3));
}

TEST(test_what_rust_refuses_is_refused)
{
    CHECK(!valid("\x80"));
    CHECK(!valid("\xc0\x80"));         /* overlong NUL */
    CHECK(!valid("\xc1\xbf"));         /* overlong */
    CHECK(!valid("\xe0\x9f\xbf"));     /* overlong */
    CHECK(!valid("\xf0\x8f\xbf\xbf")); /* overlong */
    CHECK(!valid("\xed\xa0\x80"));     /* a surrogate */
    CHECK(!valid("\xf4\x90\x80\x80")); /* above U+10FFFF */
    CHECK(!valid("\xf5\x80\x80\x80"));
    CHECK(!valid("\xff"));
    CHECK(!valid("\xe2\x82"));     /* cut */
    CHECK(!valid("\xf0\x9f\x98")); /* cut */
    CHECK(!valid("\xc2\x41"));
}

/* The paths for words of ASCII must see a bad byte wherever it stands. */
TEST(test_a_bad_byte_is_found_at_every_offset)
{
    for (size_t at = 0; at < 100; at++) {
        char text[100];

        memset(text, 'x', sizeof text);
        CHECK(hti_utf8_valid(text, sizeof text));
        text[at] = (char)0xff;
        CHECK(!hti_utf8_valid(text, sizeof text));
    }
}

/* Against a decoder written the other way round: decode, then look. */
static bool slow_valid(const unsigned char *p, size_t len)
{
    size_t i = 0;

    while (i < len) {
        unsigned n = p[i] < 0x80   ? 1
                     : p[i] < 0xc0 ? 0
                     : p[i] < 0xe0 ? 2
                     : p[i] < 0xf0 ? 3
                     : p[i] < 0xf8 ? 4
                                   : 0;
        static const uint32_t least[] = {0, 0, 0x80, 0x800, 0x10000};
        uint32_t c;

        if (n == 0 || i + n > len) {
            return false;
        }
        c = n == 1 ? p[i] : p[i] & (0xffu >> (n + 1));
        for (unsigned k = 1; k < n; k++) {
            if ((p[i + k] & 0xc0) != 0x80) {
                return false;
            }
            c = c << 6 | (p[i + k] & 0x3f);
        }
        if ((n > 1 && c < least[n]) || c > 0x10ffff ||
            (c >= 0xd800 && c <= 0xdfff)) {
            return false;
        }
        i += n;
    }
    return true;
}

TEST(test_every_three_bytes_agree_with_a_decoder)
{
    for (uint32_t v = 0; v < 1u << 24; v += 7) {
        unsigned char b[4] = {(unsigned char)(v >> 16), (unsigned char)(v >> 8),
                              (unsigned char)v, 0x80};

        CHECK(hti_utf8_valid(b, 3) == slow_valid(b, 3));
        CHECK(hti_utf8_valid(b, 4) == slow_valid(b, 4));
    }
}

static void copy_gives(const char *from, size_t room, const char *expected)
{
    char to[32];

    CHECK(hti_utf8_copy(to, room, from, SIZE_MAX) == strlen(expected));
    assert_string_equal(to, expected);
    CHECK(hti_utf8_format(to, room, "%s", from) == strlen(expected));
    assert_string_equal(to, expected);
}

TEST(test_text_is_cut_between_characters)
{
    static const char text[] = "a\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80";
    static const size_t kept[] = {0, 1, 1, 3, 3, 3, 6, 6, 6, 6, 10, 10};

    for (size_t i = 0; i < sizeof kept / sizeof kept[0]; i++) {
        char expected[sizeof text] = "";

        memcpy(expected, text, kept[i]);
        copy_gives(text, i + 1, expected);
    }
    CHECK(hti_utf8_copy(NULL, 0, text, SIZE_MAX) == 0);
}

TEST(test_bytes_that_are_no_text_become_marks)
{
    char text[] = "\xff\0\xc3\xa9\xc3";
    char to[16];

    copy_gives("caf\xe9", 32, "caf?");
    copy_gives("\xe2\x82 \xed\xa0\x80 \xc3\xa9", 32, "?? ??? \xc3\xa9");
    CHECK(hti_utf8_copy(to, sizeof to, "\xc3\xa9", 1) == 1 && to[0] == '?');
    CHECK(hti_utf8_copy(to, sizeof to, "a\0b", 3) == 1);
    CHECK(hti_utf8_copy(to, sizeof to, NULL, 0) == 0 && to[0] == '\0');
    hti_utf8_copy_printable(to, sizeof to, "a\xff\n\xc3\xa9", 5);
    assert_string_equal(to, "a??\xc3\xa9");
    hti_utf8_repair(text, sizeof text - 1);
    assert_memory_equal(text, "?\0\xc3\xa9?", sizeof text);
}

CHECK_MAIN(NULL, NULL)
