/* SPDX-License-Identifier: Apache-2.0 */
#include <unistd.h>

#include "base/report/log.h"
#include "tests/lib/check.h"

struct line {
    unsigned count;
    ht_log_level level;
    char id[32];
    char text[4096];
};

static void
on_line(ht_log_level level, const char *id, const char *text, void *arg)
{
    struct line *line = arg;

    line->count++;
    line->level = level;
    snprintf(line->id, sizeof line->id, "%s", id);
    snprintf(line->text, sizeof line->text, "%s", text);
}

TEST(test_a_line_reaches_the_function)
{
    struct line line = {};
    struct hti_log log;

    hti_log_init(&log, on_line, &line, 0);
    hti_log(&log, HT_LOG_WARN, "HT-TEST", "peer=%s n=%d", "b", 7);
    assert_int_equal(line.count, 1);
    assert_int_equal(line.level, HT_LOG_WARN);
    assert_string_equal(line.id, "HT-TEST");
    assert_string_equal(line.text, "peer=b n=7");
}

/* What goes to stderr goes by the level, too. */
TEST(test_levels)
{
    struct hti_log log;

    hti_log_init(&log, NULL, NULL, 0);
    assert_int_equal(log.level, HT_LOG_WARN);
    hti_log_init(&log, NULL, NULL, HT_LOG_DEBUG);
    assert_int_equal(log.level, HT_LOG_DEBUG);
    hti_log_init(&log, on_line, NULL, 0);
    assert_int_equal(log.level, HT_LOG_INFO);
}

TEST(test_lines_below_the_level_are_left_out)
{
    struct line line = {};
    struct hti_log log;

    hti_log_init(&log, on_line, &line, 0);
    hti_log(&log, HT_LOG_DEBUG, "HT-TEST", "x");
    assert_int_equal(line.count, 0);
    hti_log_init(&log, on_line, &line, HT_LOG_DEBUG);
    hti_log(&log, HT_LOG_DEBUG, "HT-TEST", "x");
    assert_int_equal(line.count, 1);
}

TEST(test_a_long_line_is_cut_and_marked)
{
    static char big[8192];
    struct line line = {};
    struct hti_log log;

    memset(big, 'x', sizeof big - 1);
    hti_log_init(&log, on_line, &line, 0);
    hti_log(&log, HT_LOG_INFO, "HT-TEST", "%s", big);
    CHECK(strlen(line.text) < 4096);
    assert_string_equal(line.text + strlen(line.text) - 3, "...");
}

TEST(test_a_long_line_is_cut_between_characters)
{
    char value[601] = "";
    struct line line = {};
    struct hti_log log;

    for (size_t i = 0; i < sizeof value - 1; i += 2) {
        memcpy(value + i, "\xc3\xa9", 3);
    }
    hti_log_init(&log, on_line, &line, 0);
    for (int lead = 0; lead < 2; lead++) {
        hti_log(&log, HT_LOG_INFO, "HT-TEST", "a=%d b=%s c=%s d=%s e=%s",
                lead * 10, value, value, value, value);
        assert_string_equal(line.text + strlen(line.text) - 5, "\xc3\xa9...");
    }
}

__attribute__((format(printf, 2, 3))) static void
check_line(const char *want, const char *format, ...)
{
    struct line line = {};
    struct hti_log log;
    va_list args;

    hti_log_init(&log, on_line, &line, 0);
    va_start(args, format);
    hti_log_v(&log, HT_LOG_INFO, "HT-TEST", format, args);
    va_end(args);
    assert_string_equal(line.text, want);
}

/* Whoever chose a string writes no pair and no line of his own. */
TEST(test_a_string_stays_one_value)
{
    check_line("peer=b@h n=7", "peer=%s n=%d", "b@h", 7);
    check_line("peer=\"b err=x\" n=7", "peer=%s n=%d", "b err=x", 7);
    check_line("text=\"\\\"\\nerr=x\"", "text=\"%s\"", "\"\nerr=x");
    check_line("text=\"\\\"\\nerr=x\"", "text=%s", "\"\nerr=x");
    check_line("what=\"a dials b\\\"\" n=1", "what=\"%s dials %s\" n=%u", "a",
               "b\"", 1u);
    check_line("name=abc", "name=%.3s", "abcdef");
    check_line("text=", "text=%s", "");
}

static void check_quote(const void *s, size_t len, const char *want)
{
    char buf[64];

    assert_string_equal(hti_quote(buf, sizeof buf, s, len), want);
}

TEST(test_what_a_peer_chose_stays_on_its_line)
{
    check_quote("", 0, "\"\"");
    check_quote("b@host", 6, "\"b@host\"");
    check_quote("a\"b\\c", 5, "\"a\\\"b\\\\c\"");
    check_quote("a\nb\x1b[0m", 7, "\"a\\nb\\x1b[0m\"");
    check_quote("a\0b", 3, "\"a\\x00b\"");
    check_quote("\xc3\xa9", 2, "\"\xc3\xa9\"");
    check_quote("\xff\xc3", 2, "\"\\xff\\xc3\"");
    check_quote("\xc2\x9b", 2, "\"\\xc2\\x9b\""); /* CSI of C1 */
}

TEST(test_a_long_string_is_cut_within_its_quotes)
{
    char buf[16];

    assert_string_equal(hti_quote(buf, sizeof buf, "0123456789abcdef", 16),
                        "\"0123456789...\"");
    assert_string_equal(hti_quote(buf, sizeof buf, "0123456789abc", 13),
                        "\"0123456789abc\"");
    /* Never half an escape, and never beyond the buffer. */
    for (size_t n = 0; n < sizeof buf; n++) {
        char guarded[17];

        memset(guarded, '!', sizeof guarded);
        hti_quote(guarded, n, "\n\n\n\n\n\n\n\n", 8);
        CHECK(guarded[n] == '!');
        CHECK(n == 0 || memchr(guarded, '\0', n) != NULL);
    }
}

TEST(test_a_flood_is_counted_not_written)
{
    struct hti_log_limit limit = {};
    unsigned suppressed = 99;

    CHECK(hti_log_allow(&limit, 5, 2, &suppressed));
    assert_int_equal(suppressed, 0);
    CHECK(hti_log_allow(&limit, 6, 2, &suppressed));
    CHECK(!hti_log_allow(&limit, 7, 2, &suppressed));
    CHECK(!hti_log_allow(&limit, 4 + HTI_LOG_PERIOD_MS, 2, &suppressed));
    CHECK(hti_log_allow(&limit, 5 + HTI_LOG_PERIOD_MS, 2, &suppressed));
    assert_int_equal(suppressed, 2);
    CHECK(hti_log_allow(&limit, 6 + HTI_LOG_PERIOD_MS, 2, &suppressed));
    assert_int_equal(suppressed, 0);
}

/* Threads read the clock before they take the lock of a limit. */
TEST(test_an_earlier_time_begins_no_period)
{
    struct hti_log_limit limit = {};
    unsigned suppressed;

    CHECK(hti_log_allow(&limit, 5, 1, &suppressed));
    CHECK(!hti_log_allow(&limit, 4, 1, &suppressed));
}

/* A program without a log function, whose stderr nobody reads. */
TEST(test_a_full_stderr_stops_nobody)
{
    int before = dup(STDERR_FILENO), pipe_[2];
    struct hti_log log;
    char text[200] = "";
    ssize_t n;

    CHECK(pipe(pipe_) == 0 && dup2(pipe_[1], STDERR_FILENO) >= 0);
    hti_log_init(&log, NULL, NULL, 0);
    for (unsigned i = 0; i < 100000; i++) {
        hti_log(&log, HT_LOG_WARN, "HT-TEST", "n=%u", i);
    }
    do {
        char gone[4096];

        n = read(pipe_[0], gone, sizeof gone);
    } while (n == 4096);
    hti_log(&log, HT_LOG_WARN, "HT-TEST", "last");
    CHECK(dup2(before, STDERR_FILENO) >= 0);
    CHECK(read(pipe_[0], text, sizeof text - 1) > 0);
    CHECK(strstr(text, "lines were lost\nhardtack: warn: HT-TEST last\n"));
    (void)close(before);
    (void)close(pipe_[0]);
    (void)close(pipe_[1]);
}

TEST(test_a_lasting_reason_grows_quiet_and_hides_no_other)
{
    struct hti_log_limit limit = {};
    unsigned lines = 0, unreported = 0, left_out;

    for (uint64_t ms = 10; ms <= 600000; ms += 10, unreported++) {
        if (hti_log_allow_for(&limit, 1, ms, 5, &left_out)) {
            assert_int_equal(left_out + (ms > 10), unreported);
            unreported = 0;
            lines += ms > 120000;
        }
        CHECK(ms % 2000 != 0 ||
              hti_log_allow_for(&limit, ms, ms, 5, &left_out));
    }
    assert_int_equal(lines, 8);
    for (unsigned i = 0; i < 6; i++) {
        CHECK(hti_log_allow_for(&limit, 1, 660000, 5, &left_out) == (i < 5));
    }
}

__attribute__((format(printf, 1, 2))) static uint64_t
reason_of(const char *format, ...)
{
    uint64_t reason;
    va_list args;

    va_start(args, format);
    reason = hti_log_reason_of_line(HT_LOG_WARN, true, format, args);
    va_end(args);
    return reason;
}

TEST(test_another_port_is_no_new_reason_but_another_host_is)
{
    uint64_t first = reason_of("peer=%s err=1", "[::1]:40000");

    CHECK(first == reason_of("peer=%s err=1", "[::1]:40001"));
    CHECK(first != reason_of("peer=%s err=1", "[::2]:40000"));
    CHECK(first != reason_of("peer=%s err=2", "[::1]:40000"));
}

CHECK_MAIN(NULL, NULL)
