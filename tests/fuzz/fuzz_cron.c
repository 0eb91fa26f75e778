/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_cron.c - a cron rule and a zone are either refused, which leaves the
 * schedule unchanged, or give whole minutes that only ever move forward.
 *
 * Input: four bytes for the time, a rule, and optionally a newline and a
 * zone. */
#include <string.h>

#include "addons/entity/jobs/jobs.h"
#include "tests/fuzz/fuzz.h"

#define START_MS UINT64_C(1700000000000)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    Schedule schedule = HARDTACK__JOBS__SCHEDULE__INIT;
    uint32_t seconds;
    uint64_t after_ms;
    char *newline;

    if (size < sizeof(seconds)) {
        return 0;
    }
    memcpy(&seconds, data, sizeof(seconds));
    after_ms = START_MS + UINT64_C(1000) * seconds;
    schedule.cron =
        strndup((const char *)data + sizeof(seconds), size - sizeof(seconds));
    require(schedule.cron != NULL);
    if ((newline = strchr(schedule.cron, '\n')) != NULL) {
        *newline = '\0';
        schedule.zone = newline + 1;
    }
    for (int i = 0; i < 3; i++) {
        const Schedule before = schedule;

        if (hte_cron_advance(&schedule, after_ms) != NULL) {
            require(i == 0 && schedule.planned_ms == before.planned_ms &&
                    schedule.planned_local_s == before.planned_local_s);
            break;
        }
        require(schedule.planned_ms > after_ms &&
                schedule.planned_ms > before.planned_ms &&
                schedule.planned_ms % 60000 == 0);
    }
    free(schedule.cron);
    return 0;
}
