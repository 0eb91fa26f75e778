/* SPDX-License-Identifier: Apache-2.0 */
/* Text as editors save it becomes text as the parsers read it. */
#include "tests/lib/check.h"

#include "base/text/user_text.h"

#define BYTES(literal) literal, sizeof(literal) - 1

/* Returns the decoded text, or the reason of the refusal. */
static const char *
decode(enum hti_text_form form, const char *bytes, size_t len)
{
    static char text[200], why[200];

    memcpy(text, bytes, len);
    if (hti_text_decode(form, text, &len, "f", why, sizeof(why)) != HT_OK) {
        return why;
    }
    text[len] = '\0';
    return text;
}

#define SAME(form, literal, want)                                              \
    assert_string_equal(decode(HTI_TEXT_##form, BYTES(literal)), want)
#define REFUSED(literal, words)                                                \
    CHECK(strstr(decode(HTI_TEXT_FREE, BYTES(literal)), words) != NULL)

TEST(test_encodings)
{
    SAME(FREE, "", "");
    SAME(FREE, "\ufeffa", "a");
    SAME(FREE, "# caf\xe9\n", "# caf\xe9\n");
}

TEST(test_refusals_name_the_cause)
{
    REFUSED("{\\rtf1 a}", "rich text");
    REFUSED("ab\r\ncd\re\0", "f:3: a NUL byte");
}

TEST(test_utf16_and_utf32_are_refused)
{
    REFUSED("\xff\xfex\0", "f:1: " HTI_TEXT_HAS_NUL);
    REFUSED("\xfe\xff\0x", "f:1: " HTI_TEXT_HAS_NUL);
    REFUSED("x\0y\0", "f:1: " HTI_TEXT_HAS_NUL);
    REFUSED("\0x\0y", "f:1: " HTI_TEXT_HAS_NUL);
    REFUSED("\xff\xfe\0\0x\0\0\0", "f:1: " HTI_TEXT_HAS_NUL);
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
