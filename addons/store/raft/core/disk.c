/* SPDX-License-Identifier: Apache-2.0 */
/* disk.c - detects that a Raft member's disk is slow, by the age of the oldest
 * write that has not finished yet.  Timing only the finished writes would not
 * reveal a disk that hangs.  A leader whose disk hangs or is full lets another
 * member lead. */
#include <inttypes.h>

#include "addons/store/raft/core/internal.h"

void hts_core_disk_begins(struct hts_core *core)
{
    uint64_t *since = hts_ring_push(&core->writes);

    if (since != NULL) { /* without memory for it, this write is not watched */
        *since = core->now.us;
    }
}

/* Writes end in order, except on a full disk, where term and vote are written
 * first; then the age is that of the next write. */
void hts_core_disk_ends(struct hts_core *core)
{
    if (core->writes.count > 0) {
        hts_ring_pop(&core->writes);
    }
}

uint64_t hts_core_disk_waits_us(const struct hts_core *core)
{
    return core->writes.count > 0
               ? core->now.us - *(uint64_t *)hts_ring_at(&core->writes, 0)
               : 0;
}

bool hts_core_has_room(const struct hts_core *core, uint64_t id)
{
    for (size_t i = 0; i < HT_RAFT_MEMBERS_MAX; i++) {
        if (core->heard[i].id == id) {
            return !core->heard[i].full && hts_core_hears(core, id);
        }
    }
    return id == core->meta.id && !core->full;
}

bool hts_core_majority_has_room(const struct hts_core *core)
{
    const struct raft_configuration *conf = &core->raft.configuration;
    unsigned count = 0;

    for (unsigned i = 0; i < conf->n; i++) {
        count += conf->servers[i].role == RAFT_VOTER &&
                 hts_core_has_room(core, conf->servers[i].id);
    }
    return count > hts_conf_voters(conf) / 2;
}

static void watch_room(struct hts_core *core)
{
    if (!core->full) {
        return;
    }
    if (!hts_core_is(core, RAFT_LEADER)) {
        /* A follower applies only what it has stored.  So the proposals from
         * its time as the leader would get no answer until there is room. */
        hts_core_skipped(core, UINT64_MAX, 0);
    } else if (hts_core_majority_has_room(core)) {
        hts_core_hand_over(core, "the leader's disk is full");
    }
}

static void say(struct hts_core *core, ht_log_level level, uint64_t waits_us)
{
    core->disk_told_us = waits_us;
    hts_core_say(core, level, "HT-RAFT-DISK", "group=%s waits_ms=%" PRIu64,
                 core->group, waits_us / 1000);
}

/* A slow disk is logged after this many election timeouts, and whenever the
 * time has doubled. */
#define SAY_TIMEOUTS 1
/* A leader with a slow disk continues while a majority has its entries, up to a
 * limit (apply_all()).  After this many election timeouts it hands over to a
 * member of that majority. */
#define HAND_OVER_TIMEOUTS 8

static void watch_delay(struct hts_core *core)
{
    uint64_t waits_us = hts_core_disk_waits_us(core);
    uint64_t told_us = core->disk_told_us;
    uint64_t timeout_us = (uint64_t)core->config.election_ms * 1000;

    if (waits_us < SAY_TIMEOUTS * timeout_us) {
        if (told_us != 0) {
            say(core, HT_LOG_INFO, 0);
        }
        return;
    }
    if (waits_us >= 2 * told_us) {
        say(core, HT_LOG_WARN, waits_us);
        if (waits_us >= HAND_OVER_TIMEOUTS * timeout_us &&
            hts_core_is(core, RAFT_LEADER) &&
            core->raft.commit_index > core->raft.last_stored) {
            hts_core_hand_over(core, "the leader's disk does not answer");
        }
    }
}

void hts_core_disk_watch(struct hts_core *core)
{
    watch_room(core);
    watch_delay(core);
}
