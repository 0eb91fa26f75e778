/* SPDX-License-Identifier: Apache-2.0 */
/* transcript.h - records the log of simulated nodes, so that a test can count
 * its lines.  A recorded line has the form "LEVEL ID TEXT".
 *
 * Thread: the test's. */
#ifndef TESTS_LIB_TRANSCRIPT_H
#define TESTS_LIB_TRANSCRIPT_H

#include "actor/state/state.h"
#include "tests/lib/check.h"

static struct {
    char lines[256][512];
    unsigned count;
} transcript;

static inline void
transcript_add(ht_log_level level, const char *id, const char *text, void *)
{
    CHECK(transcript.count <
          sizeof(transcript.lines) / sizeof(transcript.lines[0]));
    (void)snprintf(transcript.lines[transcript.count++],
                   sizeof(transcript.lines[0]), "%s %s %s",
                   hti_log_level_name(level), id, text);
}

/* Clears the transcript, and adds the node to those whose lines are recorded,
 * from the info level up. */
static inline void transcript_start(ht_node *node)
{
    transcript.count = 0;
    hti_log_init(&node->log, transcript_add, NULL, HT_LOG_INFO);
}

/* Checks that exactly `want` lines contain both texts. */
static inline void
transcript_expect(unsigned want, const char *one, const char *other)
{
    unsigned found = 0;

    for (unsigned i = 0; i < transcript.count; i++) {
        found += strstr(transcript.lines[i], one) != NULL &&
                 strstr(transcript.lines[i], other) != NULL;
    }
    if (found != want) {
        for (unsigned i = 0; i < transcript.count; i++) {
            print_error("  %s\n", transcript.lines[i]);
        }
        fail_msg("%u lines contain '%s' and '%s', expected %u", found, one,
                 other, want);
    }
}

static inline void transcript_expect_no_warning(void)
{
    transcript_expect(0, "warn HT-", "");
}

#endif /* TESTS_LIB_TRANSCRIPT_H */
