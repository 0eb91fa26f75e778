/* SPDX-License-Identifier: Apache-2.0 */
/* What a large state costs a Raft member: the bytes that it writes, syncs and
 * frees at once, and the round trips of a snapshot's transfer. */
#include "tests/lib/check.h"

#include <sys/param.h>

#include "addons/store/raft/core/internal.h"
#include "tests/sim/raft_internal.h"

#define KIB           ((uint64_t)1024)
#define MIB           (1024 * KIB)
#define COMMAND_BYTES KIB
#define PIECE_BYTES   (4 * KIB)

static struct rsim *sim;
static uint64_t state_bytes;
static struct hts_core_config wanted;

/* ---- a state machine whose snapshot is state_bytes of zeros -------------- */

static ht_err apply(void *, uint64_t, uint64_t, ht_bytes, ht_bytes *)
{
    return HT_OK;
}

static ht_err snapshot_open(void *left, void **ret_cursor)
{
    *(uint64_t *)left = state_bytes;
    *ret_cursor = left;
    return HT_OK;
}

static ht_err
snapshot_read(void *, void *cursor, void *buf, size_t cap, size_t *ret_len)
{
    uint64_t *left = cursor;

    *ret_len = MIN(cap, *left);
    *left -= *ret_len;
    memset(buf, 0, *ret_len);
    return HT_OK;
}

static void snapshot_close(void *, void *)
{
}

static ht_err restore(void *, ht_raft_restore, ht_bytes)
{
    return HT_OK;
}

static void *machine_new(void *, unsigned)
{
    return sim_need(calloc(1, sizeof(uint64_t)));
}

static void machine_free(void *, void *machine)
{
    free(machine);
}

static void act(void *, struct rsim *, unsigned)
{
}

/* ---- a group whose only member is member 0 ------------------------------- */

static void configure(struct hts_core_config *config)
{
    config->election_ms = 3000;
    config->snapshot_after_entries = wanted.snapshot_after_entries;
    config->snapshot_after_bytes = wanted.snapshot_after_bytes;
    config->entries_may_grow = wanted.entries_may_grow;
    config->bytes_may_grow = wanted.bytes_may_grow;
    config->log_bytes_max = wanted.log_bytes_max;
    config->piece_bytes = wanted.piece_bytes;
    config->trailing_entries = 1;
}

static ht_raft_status status_of(unsigned member)
{
    ht_raft_status status;

    hts_core_status(sim->members[member].core, &status);
    return status;
}

static const struct sim_disk_counts *counts_of(unsigned member)
{
    return sim_disk_counts(sim->members[member].drive.disk);
}

static void on_done(void *, ht_err err, ht_bytes, uint64_t)
{
    CHECK_OK(err);
}

static void write_commands(unsigned count)
{
    static const uint8_t command[COMMAND_BYTES];

    for (unsigned i = 0; i < count; i++) {
        CHECK_OK(rsim_propose(sim, 0, (ht_bytes){command, sizeof(command)},
                              on_done, NULL));
        sim_run(&sim->base, 5);
    }
    sim_run(&sim->base, 200);
}

static void take_snapshot(void)
{
    write_commands(3);
    CHECK_OK(hts_core_snapshot(sim->members[0].core, NULL, NULL));
    sim_run(&sim->base, 4000);
    CHECK(status_of(0).snapshot_index == status_of(0).applied_index);
}

static void begin(uint64_t bytes)
{
    static const ht_raft_machine table = {.apply = apply,
                                          .snapshot_open = snapshot_open,
                                          .snapshot_read = snapshot_read,
                                          .snapshot_close = snapshot_close,
                                          .restore = restore};
    static const struct rsim_app app = {.table = &table,
                                        .machine_new = machine_new,
                                        .machine_free = machine_free,
                                        .act = act};

    state_bytes = bytes;
    if (sim != NULL) {
        rsim_free(sim);
    }
    sim = rsim_new(&(struct rsim_options){
        .seed = 3, .members = 1, .app = &app, .configure = configure});
    sim->delay_us = 1; /* messages keep their order */
    sim_run(&sim->base, 100);
    take_snapshot();
}

static void on_added(void *, ht_err, const char *)
{
}

/* Adds member 1, and returns after how many ms it has the snapshot.
 * *ret_queue_us is the longest that a message of the leader had to wait. */
static uint64_t add_member(uint64_t *ret_queue_us)
{
    const struct rsim_member *leader = &sim->members[0];
    uint64_t ms = 0;

    *ret_queue_us = 0;
    CHECK_OK(hts_core_add(leader->core, sim->members[1].name, false, on_added,
                          NULL));
    for (; status_of(1).snapshot_index == 0; ms += 10) {
        CHECK(ms < 100000);
        sim_run(&sim->base, 10);
        if (leader->sends_until_us > sim->base.now_us + *ret_queue_us) {
            *ret_queue_us = leader->sends_until_us - sim->base.now_us;
        }
    }
    return ms;
}

static int setup(void **)
{
    wanted = (struct hts_core_config){.snapshot_after_entries = 100,
                                      .snapshot_after_bytes = 64 * KIB,
                                      .entries_may_grow = true,
                                      .bytes_may_grow = true,
                                      .piece_bytes = PIECE_BYTES};
    return 0;
}

static int teardown(void **)
{
    rsim_free(sim);
    sim = NULL;
    return 0;
}

/* ---- the tests ----------------------------------------------------------- */

/* The log's syncs wait for whatever else the disk does at once. */
TEST(test_snapshots_are_synced_and_deleted_in_parts)
{
    uint64_t queue_us;

    wanted.piece_bytes = 256 * KIB;
    begin(36 * MIB);
    take_snapshot();
    write_commands(40); /* a new file of the log syncs the directory */
    CHECK(counts_of(0)->freed_bytes >= state_bytes);
    CHECK(counts_of(0)->freed_bytes_max <= HTI_TRASH_STEP_BYTES);
    (void)add_member(&queue_us);
    for (unsigned i = 0; i < 2; i++) {
        CHECK(counts_of(i)->written_bytes >= state_bytes);
        CHECK(counts_of(i)->synced_bytes_max <=
              HTI_SNAP_SYNC_BYTES + 257 * KIB);
    }
}

/* Many events at one moment must not add up to one long pause. */
TEST(test_a_long_log_is_freed_over_time)
{
    static const ht_bytes command = {"x", 1};
    const struct hts_cache *cache;
    uint64_t first;

    begin(4 * MIB);
    cache = &sim->members[0].core->cache;
    for (unsigned i = 1; i <= 30000; i++) {
        CHECK_OK(rsim_propose(sim, 0, command, on_done, NULL));
        if (i % 200 == 0) {
            sim_run(&sim->base, 20);
        }
    }
    CHECK_OK(hts_core_snapshot(sim->members[0].core, NULL, NULL));
    for (unsigned ms = 0; status_of(0).snapshots < 2; ms++) {
        CHECK(ms < 10000);
        sim_run(&sim->base, 1);
    }
    first = cache->first;
    CHECK(cache->count > 20000);
    for (unsigned i = 0; i < 64; i++) {
        CHECK_OK(rsim_propose(sim, 0, command, on_done, NULL));
    }
    sim_run(&sim->base, 1);
    CHECK(cache->first - first < 3000);
    sim_run(&sim->base, 5000);
    CHECK(cache->count < 100);
}

static uint64_t bytes_for_commands(uint64_t bytes)
{
    uint64_t before;

    begin(bytes);
    before = counts_of(0)->written_bytes;
    write_commands(2000);
    return counts_of(0)->written_bytes - before;
}

TEST(test_a_command_costs_the_same_in_a_large_state)
{
    uint64_t small = bytes_for_commands(KIB);

    CHECK(bytes_for_commands(MIB) < small * 16 / 10);
    CHECK(status_of(0).snapshots == 3);
}

/* Returns how many snapshots 520 commands cause beside a state of 1 MiB. */
static uint64_t snapshots_with_room(uint64_t disk_room)
{
    begin(MIB);
    sim_disk_set_room(sim->members[0].drive.disk, disk_room);
    write_commands(520);
    return status_of(0).snapshots - 1;
}

TEST(test_settings_keep_their_meaning)
{
    CHECK(snapshots_with_room(UINT64_MAX) == 0);
    wanted.entries_may_grow = false;
    CHECK(snapshots_with_room(UINT64_MAX) == 5);
    wanted.entries_may_grow = true;
    wanted.bytes_may_grow = false;
    CHECK(snapshots_with_room(UINT64_MAX) == 8);
}

TEST(test_memory_and_disk_come_first)
{
    CHECK(snapshots_with_room(2 * MIB) == 8);
    wanted.log_bytes_max = 512 * KIB;
    CHECK(snapshots_with_room(UINT64_MAX) == 2);
}

/* Four pieces in each round trip would take 256 of them. */
TEST(test_a_transfer_fills_a_long_link)
{
    const unsigned round_trip_ms = 400;
    uint64_t queue_us;

    begin(1024 * PIECE_BYTES);
    sim->latency_us = round_trip_ms * 1000 / 2;
    CHECK(add_member(&queue_us) < (uint64_t)40 * round_trip_ms);
}

/* Heartbeats wait behind the pieces.  The second round trip has eight. */
TEST(test_a_transfer_queues_little_on_a_slow_link)
{
    const uint64_t piece_us = 10 * PIECE_BYTES;
    uint64_t queue_us;

    begin(256 * PIECE_BYTES);
    sim->byte_us = 10;
    CHECK(add_member(&queue_us) * 1000 < 300 * piece_us);
    CHECK(queue_us < 9 * piece_us);
}

/* Writes take 60 % of the link, and a snapshot is due long before the member
 * has the log that was written during its transfer. */
TEST(test_a_member_catches_up_under_steady_writes)
{
    static const uint8_t command[10 * KIB];
    uint64_t term;

    wanted.piece_bytes = 64 * KIB;
    wanted.snapshot_after_entries = 500;
    wanted.entries_may_grow = false;
    begin(12 * MIB);
    term = status_of(0).term;
    sim->byte_us = 2;
    CHECK_OK(hts_core_add(sim->members[0].core, sim->members[1].name, false,
                          on_added, NULL));
    for (unsigned i = 0;
         status_of(1).applied_index + 10 < status_of(0).applied_index ||
         i < 100;
         i++) {
        CHECK(i < 4000);
        CHECK_OK(rsim_propose(sim, 0, (ht_bytes){command, sizeof(command)},
                              on_done, NULL));
        sim_run(&sim->base, 35);
    }
    sim_run(&sim->base, 15000);
    CHECK(!hts_core_xfer_busy(sim->members[0].core));
    assert_int_equal(status_of(0).term, term);
}

/* libraft repeats all that a silent member lacks with each heartbeat. */
TEST(test_repetitions_do_not_clog_a_slow_link)
{
    static const uint8_t command[COMMAND_BYTES];
    uint64_t queue_us;

    begin(MIB);
    (void)add_member(&queue_us);
    sim_run(&sim->base, 1000);
    sim->byte_us = 20; /* The commands take 10 s. */
    sim->latency_us = 4000000;
    for (unsigned i = 0; i < 500; i++) {
        CHECK_OK(rsim_propose(sim, 0, (ht_bytes){command, sizeof(command)},
                              on_done, NULL));
    }
    sim_run(&sim->base, 60000);
    assert_int_equal(status_of(1).applied_index, status_of(0).applied_index);
    assert_in_range(sim->members[0].sends_until_us, 0,
                    sim->base.now_us + 100000);
}

TEST(test_a_stalled_transfer_does_not_keep_the_log)
{
    begin(128 * KIB);
    sim->byte_us = 100;
    CHECK_OK(hts_core_add(sim->members[0].core, sim->members[1].name, false,
                          on_added, NULL));
    sim_run(&sim->base, 3000);
    CHECK(hts_core_xfer_busy(sim->members[0].core));
    sim->byte_us = 10000;
    write_commands(2000);
    assert_int_equal(status_of(1).snapshot_index, 0);
    assert_in_range(sim->members[0].core->cache.bytes, 0, 5 * state_bytes);
}

CHECK_MAIN(setup, teardown)
