/* SPDX-License-Identifier: Apache-2.0 */
/* Text as editors save it becomes text as the parsers read it. */
#include "tests/lib/check.h"

#include "base/text/user_text.h"

#define BYTES(literal) literal, sizeof(literal) - 1

/* Returns the decoded text, or the reason of the refusal. */
static const char *
decode(enum hti_text_form form, const char *bytes, size_t len, size_t room)
{
    static char text[200], why[200];

    memcpy(text, bytes, len);
    if (hti_text_decode(form, text, &len, room, "f", why, sizeof(why)) !=
        HT_OK) {
        return why;
    }
    text[len] = '\0';
    return text;
}

#define SAME(form, literal, want)                                              \
    assert_string_equal(decode(HTI_TEXT_##form, BYTES(literal), 100), want)
#define REFUSED(literal, words)                                                \
    CHECK(strstr(decode(HTI_TEXT_FREE, BYTES(literal), 100), words) != NULL)

TEST(test_encodings)
{
    SAME(FREE, "", "");
    SAME(FREE, "\ufeffa", "a");
    SAME(FREE,
         "\xff\xfe"
         "a\0\r\0\n\0\xe9\0\x3d\xd8\x00\xde",
         "a\n\u00e9\U0001f600");
    SAME(FREE, "\xfe\xff\0a\x65\xe5", "a\u65e5");
    SAME(FREE, "a\0b\0", "ab");
    SAME(FREE, "\0a\0b", "ab");
    SAME(FREE, "# caf\xe9\n", "# caf\xe9\n");
}

TEST(test_refusals_name_the_cause)
{
    REFUSED("\xff\xfe\0\0a\0\0\0", "f: the text is in UTF-32");
    REFUSED("\xff\xfe"
            "a\0b",
            "begins as UTF-16");
    REFUSED("\xff\xfe\x3d\xd8"
            "a\0",
            "begins as UTF-16");
    REFUSED("{\\rtf1 a}", "rich text");
    REFUSED("ab\r\ncd\re\0", "f:3: a NUL byte");
}

TEST(test_utf16_stays_in_its_buffer)
{
    static const char wide[] = "\xfe\xff\x65\xe5\x65\xe5";

    CHECK(strstr(decode(HTI_TEXT_FREE, BYTES(wide), 8), "too large") != NULL);
    assert_string_equal(decode(HTI_TEXT_FREE, BYTES(wide), 9), "\u65e5\u65e5");
}

TEST(test_line_ends)
{
    SAME(FREE, "a\r\nb\rc\nd\r\r\ne\r\rf", "a\nb\nc\nd\ne\n\nf");
}

TEST(test_invisible_characters)
{
    SAME(FREE, " a\u00a0b\u200b ", " a\u00a0b\u200b ");
    SAME(PLAIN, " \u00a0a\u00a0b\u00adc\u200b \n\ufeffd # e", "a bc\nd # e");
    SAME(PLAIN, "\u0645\u200c\u062e\u200c", "\u0645\u200c\u062e");
}

TEST(test_comments_keep_their_lines)
{
    SAME(LIST, "# a\n ; b\nc:1 # d\ne#f\t; g\nh\u00a0#i", "\n\nc:1\ne#f\nh");
}

CHECK_MAIN(NULL, NULL)
