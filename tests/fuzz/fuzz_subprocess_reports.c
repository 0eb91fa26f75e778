/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_subprocess_reports.c - whatever a subprocess writes to its pipe, the
 * parent's account of its crash is printable, and a report that was read can be
 * written and read again.
 *
 * Input: the bytes of the pipe. */
#include <stdlib.h>
#include <string.h>

#include "base/text/utf8.h"
#include "node/subprocess/crash.h"
#include "tests/fuzz/fuzz.h"

static void check_text(const char *text)
{
    if (!hti_utf8_printable(text, strlen(text))) {
        abort();
    }
}

static void check_round_trip(const struct hti_report *report)
{
    char buf[HTI_REPORT_BYTES_MAX];
    size_t len = hti_report_write(report, buf);
    struct hti_report again;

    if (hti_report_read(buf, len, &again) != (int)len ||
        hti_report_read(buf, len - 1, &again) != 0 ||
        memcmp(again.numbers, report->numbers, sizeof(again.numbers)) != 0 ||
        strcmp(again.texts[2], report->texts[2]) != 0) {
        abort();
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const ht_subprocess_spec spec = {.watchdog_ms = 30000,
                                     .memory_bytes = 1024};
    struct hti_crash crash = {};
    struct hti_report report;
    size_t at = 0;
    int used;

    while (at < size && (used = hti_report_read((const char *)data + at,
                                                size - at, &report)) > 0) {
        check_round_trip(&report);
        hti_crash_add_report(&crash, &report);
        at += (size_t)used;
    }
    hti_crash_diagnose(&crash, &spec, (int)(size % 16), 3);
    check_text(crash.why);
    check_text(crash.backtrace);
    check_text(hti_cause_name(crash.cause));
    return 0;
}
