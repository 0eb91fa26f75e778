/* SPDX-License-Identifier: Apache-2.0 */
/* test_otlp_answer.c - what collectors answer. */
#include "node/telemetry/otlp_answer.h"
#include "tests/lib/check.h"

static void check(const char *json, uint64_t rejected, const char *message)
{
    struct hti_otlp_answer answer;

    hti_otlp_read_answer((ht_bytes){json, strlen(json)}, &answer);
    assert_int_equal(answer.rejected_spans, rejected);
    assert_string_equal(answer.message, message);
}

TEST(test_bodies)
{
    check("", 0, "");
    check("{}", 0, "");
    check("{\"partialSuccess\":{}}", 0, "");
    check("{\"partialSuccess\":null}", 0, "");
    check("<html>\"message\":\"no\"", 0, "");
    check("{\"partialSuccess\":{\"rejectedSpans\":\"12\",\"errorMessage\":"
          "\"over quota\"}}",
          12, "over quota");
    check(
        " {\n \"other\": [{\"message\": \"}\\\"\"}, 1],\n \"partial_success\" "
        ": { \"rejected_spans\" : 3 } }",
        3, "");
    check("{\"partialSuccess\":{\"rejectedSpans\":\"-1\"}}", 0, "");
    check("{\"code\":3,\"message\":\"a \\\"b\\\"\\n\\u003cc\\u00e4 \xc3\xa4\"}",
          0, "a \"b\" <c? \xc3\xa4");
    check("{\"message\":\"cut\\", 0, "cut\\");
}

TEST(test_retry_after)
{
    const char *date = "Sun, 06 Nov 1994 08:49:37 GMT";
    const int64_t then_s = 784111777;

    assert_int_equal(hti_otlp_retry_after_ms("30", then_s), 30000);
    assert_int_equal(hti_otlp_retry_after_ms(date, then_s - 7), 7000);
    assert_int_equal(hti_otlp_retry_after_ms(date, then_s + 7), 0);
    assert_int_equal(hti_otlp_retry_after_ms("99999999999999999999999", then_s),
                     HTI_OTLP_PAUSE_MS_MAX);
    assert_int_equal(hti_otlp_retry_after_ms(NULL, then_s), 0);
    assert_int_equal(hti_otlp_retry_after_ms("", then_s), 0);
    assert_int_equal(hti_otlp_retry_after_ms("-5", then_s), 0);
    assert_int_equal(hti_otlp_retry_after_ms("soon, 1 No", then_s), 0);
}

CHECK_MAIN(NULL, NULL)
