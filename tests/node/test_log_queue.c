/* SPDX-License-Identifier: Apache-2.0 */
/* Lines on their way to somebody who has stopped reading. */
#include <poll.h>
#include <unistd.h>

#include "node/program/log_queue.h"
#include "tests/lib/check.h"

static struct hti_log_queue queue;

static size_t tell_lost(char *buf, size_t len, size_t lost, void *)
{
    return (size_t)snprintf(buf, len, "lost %zu\n", lost);
}

/* Everybody who logs goes on; what was taken arrives whole and in order, and
 * the gap is told where it is. */
TEST(test_a_stuck_reader_stops_nobody)
{
    const size_t lines = 2 * HTI_LOG_QUEUE_BYTES / 8;
    size_t seen = 0, lost = 0;
    char line[64];
    FILE *reader;
    int pipe_[2];

    CHECK(pipe(pipe_) == 0);
    CHECK(hti_log_queue_start(&queue, pipe_[1], tell_lost, NULL) == 0);
    for (size_t i = 0; i < lines; i++) {
        size_t len = (size_t)snprintf(line, sizeof(line), "%zu %08zu\n", i, i);

        hti_log_queue_put(&queue, line, len);
    }
    reader = fdopen(pipe_[0], "r");
    while (lost == 0) {
        size_t first, second;

        CHECK(fgets(line, sizeof(line), reader) != NULL);
        if (sscanf(line, "lost %zu", &lost) == 1) {
            break;
        }
        CHECK(sscanf(line, "%zu %zu", &first, &second) == 2);
        CHECK(first == seen && second == seen);
        seen++;
    }
    CHECK(seen > 0 && seen + lost == lines);
    hti_log_queue_put(&queue, "after\n", 6);
    CHECK(fgets(line, sizeof(line), reader) != NULL);
    assert_string_equal(line, "after\n");
    hti_log_queue_flush(&queue, 20000);
    (void)fclose(reader);
}

CHECK_MAIN(NULL, NULL)
