/* SPDX-License-Identifier: Apache-2.0 */
/* What printf does, but for its strings. */
#include "tests/lib/check.h"

#include <inttypes.h>
#include <stdarg.h>

#include "base/text/print.h"

struct out {
    char text[600];
    size_t len;
};

static void put(void *arg, const char *text, size_t len)
{
    struct out *out = arg;

    memcpy(out->text + out->len, text, len);
    out->len += len;
    out->text[out->len] = '\0';
}

static void put_string(void *arg, const char *text, size_t len)
{
    put(arg, "<", 1);
    put(arg, text, len);
    put(arg, ">", 1);
}

static void __attribute__((format(printf, 2, 3)))
prints(const char *want, const char *format, ...)
{
    struct out out = {.len = 0};
    struct hti_printer printer = {put, put_string, &out};
    va_list args;

    va_start(args, format);
    hti_print_v(&printer, format, args);
    va_end(args);
    assert_string_equal(out.text, want);
}

TEST(test_strings_have_their_own_function)
{
    prints("a <b> c", "a %s c", "b");
    prints("<b>", "%.1s", "bcd");
    prints("<b>", "%.*s", 1, "bcd");
    prints("  <b>|<b>  |", "%3s|%-3s|", "b", "b");
}

TEST(test_numbers_are_as_printf_writes_them)
{
    signed char c = -3;
    short h = -300;

    prints("7 -7 7 ff 0xff 017", "%d %i %u %x %#x %#o", 7, -7, 7u, 255u, 255u,
           15u);
    prints("-3 -300", "%hhd %hd", c, h);
    prints("-5000000000 18446744073709551615", "%ld %llu", -5000000000l,
           18446744073709551615ull);
    prints("18446744073709551615 3 -3", "%" PRIu64 " %zu %jd", UINT64_MAX,
           (size_t)3, (intmax_t)-3);
    prints("00007|7    |  007|+7", "%05d|%-5d|%*.3d|%+d", 7, 7, 5, 7, 7);
    prints("1.50 2 1e+10 100%", "%.2f %.0f %g %d%%", 1.5, 2.0, 1e10, 100);
    prints("x|  x|(nil)", "%c|%3c|%p", 'x', 'x', (void *)NULL);
}

static void escapes(const char *text, const char *want)
{
    size_t len = strlen(text), at = 0;
    struct out out = {.len = 0};

    while (at < len) {
        size_t used;
        char one[4];

        put(&out, one, hti_escape(one, text + at, len - at, &used));
        at += used;
    }
    assert_string_equal(out.text, want);
}

TEST(test_what_moves_a_cursor_is_escaped)
{
    escapes("h\xc3\xa9 \xe2\x82\xac", "h\xc3\xa9 \xe2\x82\xac");
    escapes("a\n\t\r\x1b[0m\x7f", "a\\n\\t\\x0d\\x1b[0m\\x7f");
    escapes("\xff\xc3", "\\xff\\xc3");
    escapes("\xc2\x9b", "\\xc2\\x9b"); /* CSI of C1 */
}

CHECK_MAIN(NULL, NULL)
