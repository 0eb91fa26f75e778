/* SPDX-License-Identifier: Apache-2.0 */
/* What a member finds on its disk after a crash at any point, and after files
 * were deleted. */
#include "tests/lib/check.h"

#include "addons/store/raft/disk/log_format.h"
#include "addons/store/raft/disk/store.h"
#include "addons/store/raft/format/bytes.h"
#include "sim/disk.h"

#define FILE_BYTES 1024u
#define SLOT_2     4096u /* of the meta file */
#define THIRD_FILE "log-0000000000000003"

static struct sim_disk *simulated;
static struct hts_disk disk;
static struct hts_boot boot;
static struct hts_store *store;

static void begin(uint64_t seed)
{
    simulated = sim_disk_new(seed);
    disk = sim_disk_files(simulated);
    CHECK_OK(hts_store_create(&disk, &(struct hts_meta){.id = 1, .group = 2},
                              "n1", FILE_BYTES));
}

static ht_err open_store(bool read_only)
{
    boot = (struct hts_boot){};
    return hts_store_open(&disk, FILE_BYTES, read_only, &boot, &store);
}

static void close_store(void)
{
    hts_boot_fini(&boot);
    hts_store_free(store);
    store = NULL;
}

static void end(void)
{
    sim_disk_free(simulated);
}

/* Entries from first on, of term 1. */
static ht_err append(uint64_t first, size_t count)
{
    ht_err err = HT_OK;

    for (uint64_t i = first; err == HT_OK && i < first + count; i++) {
        struct hts_entry *entry = hts_entry_new(1, HTI_ENTRY_COMMAND, 100);
        size_t done = 0;

        memset(entry->data, 0, entry->len);
        err = hts_log_append(store->log, i, &entry, 1, &done);
        hts_entry_unref(entry);
    }
    return err == HT_OK ? hts_log_sync(store->log) : err;
}

static void take_snapshot(uint64_t index)
{
    const struct hts_entry *conf = hts_cache_get(&boot.cache, 1);
    struct hts_snap_info info = {.index = index,
                                 .term = 1,
                                 .conf_index = 1,
                                 .group = 2,
                                 .conf_len = (uint32_t)conf->len,
                                 .conf = (uint8_t *)(uintptr_t)conf->data};
    struct hts_snap_writer writer;
    uint64_t size = 0;

    CHECK_OK(hts_snap_create(&disk, &info, &writer));
    CHECK_OK(hts_snap_write(&disk, &writer, "state", 5));
    CHECK_OK(hts_snap_finish(&disk, &writer, &size));
    CHECK_OK(hts_snap_install(&disk, HTI_SNAP_WRITTEN, index));
}

static void remove_snapshot(uint64_t index)
{
    char name[32];

    hts_snap_name(name, index);
    CHECK(disk.ops->unlink(disk.arg, name) == 0);
}

/* ---- what is missing ---------------------------------------------------- */

/* The log continues a snapshot that is missing. */
TEST(test_the_snapshot_is_missing)
{
    begin(1);
    CHECK_OK(open_store(false));
    CHECK_OK(append(2, 40));
    take_snapshot(30);
    hts_log_trim(store->log, 30);
    close_store();
    CHECK_OK(open_store(false));
    CHECK(boot.cache.first > 1 && boot.cache.first <= 30);
    close_store();

    remove_snapshot(30);
    for (int read_only = 0; read_only < 2; read_only++) {
        CHECK_ERR(open_store(read_only != 0), HT_ECORRUPT);
        assert_string_equal(
            hts_disk_error_message(HT_ECORRUPT),
            "log: entries are missing between snapshot and log");
    }
    end();
}

/* The same if the log is still empty after that snapshot. */
TEST(test_the_received_snapshot_is_missing)
{
    begin(1);
    CHECK_OK(open_store(false));
    take_snapshot(30);
    CHECK_OK(hts_log_reset(store->log, 30));
    CHECK_OK(hts_log_sync(store->log));
    close_store();
    CHECK_OK(open_store(false));
    CHECK(boot.cache.first == 31 && boot.cache.count == 0);
    close_store();

    remove_snapshot(30);
    CHECK_ERR(open_store(false), HT_ECORRUPT);
    assert_string_equal(hts_disk_error_message(HT_ECORRUPT),
                        "log: entries are missing between snapshot and log");
    end();
}

static void check_refused(const char *why)
{
    for (int read_only = 0; read_only < 2; read_only++) {
        CHECK_ERR(open_store(read_only != 0), HT_ECORRUPT);
        assert_string_equal(hts_disk_error_message(HT_ECORRUPT), why);
    }
}

/* Leaves a log of three files. */
static void begin_with_log(void)
{
    begin(1);
    CHECK_OK(open_store(false));
    CHECK_OK(append(2, 15));
    close_store();
}

TEST(test_the_newest_file_is_missing)
{
    begin_with_log();
    CHECK(disk.ops->unlink(disk.arg, THIRD_FILE) == 0);
    check_refused(THIRD_FILE ", offset 0: the file is missing");
    end();
}

TEST(test_the_newest_file_was_cut_short)
{
    begin_with_log();
    CHECK(sim_disk_cut(simulated, THIRD_FILE, 216));
    check_refused(THIRD_FILE ", offset 216: the file was cut short");
    end();
}

/* An earlier release has added files, and has deleted the recorded one.  The
 * next start records the newest again. */
TEST(test_the_record_is_out_of_date)
{
    begin_with_log();
    CHECK_OK(open_store(false));
    take_snapshot(16);
    hts_log_trim(store->log, 17);
    close_store();
    CHECK_OK(hts_meta_write_newest(
        &disk, (struct hts_newest_log){.number = 1, .size = 2 * FILE_BYTES}));
    CHECK_OK(open_store(false));
    close_store();
    CHECK(disk.ops->unlink(disk.arg, THIRD_FILE) == 0);
    check_refused(THIRD_FILE ", offset 0: the file is missing");
    end();
}

/* The power fails at each step of the move to another file. */
TEST(test_the_record_refuses_no_crash)
{
    for (unsigned run = 0; run < 400; run++) {
        begin(run);
        CHECK_OK(open_store(false));
        sim_disk_die_after(simulated, 1 + run % 40);
        (void)!append(2, 15);
        close_store();
        sim_disk_crash(simulated);
        CHECK_OK(open_store(false));
        close_store();
        end();
    }
}

/* After a failed sync, reads return entries that the disk has dropped.  The
 * member restarts, finds those entries, and may then acknowledge them. */
TEST(test_entries_whose_sync_has_failed_are_written_again)
{
    begin(1);
    CHECK_OK(open_store(false));
    sim_disk_fail_sync(simulated, false);
    CHECK_ERR(append(2, 5), HT_EIO);
    close_store();
    for (int crashes = 0; crashes < 2; crashes++) {
        CHECK_OK(open_store(false));
        assert_int_equal(boot.cache.count, 6);
        close_store();
        sim_disk_crash(simulated);
    }
    end();
}

/* Removes what an unfinished creation has left, and nothing else. */
TEST(test_other_files_stay)
{
    simulated = sim_disk_new(1);
    disk = sim_disk_files(simulated);
    disk.ops->close(disk.arg,
                    disk.ops->open(disk.arg, "creating", HTI_DISK_CREATE));
    disk.ops->close(disk.arg,
                    disk.ops->open(disk.arg, "meta-new", HTI_DISK_CREATE));
    disk.ops->close(disk.arg,
                    disk.ops->open(disk.arg, "my-thesis", HTI_DISK_CREATE));
    CHECK_ERR(hts_store_exists(&disk), HT_ENOENT);
    CHECK(disk.ops->open(disk.arg, "meta-new", HTI_DISK_READ) < 0);
    CHECK(disk.ops->open(disk.arg, "my-thesis", HTI_DISK_READ) >= 0);
    end();
}

/* The log's queue leaves the deleting to the other one.  A power failure in the
 * middle of that leaves no gap in the log. */
TEST(test_the_old_log_is_deleted_in_steps)
{
    for (unsigned operations = 1; operations <= 25; operations++) {
        struct hts_job job = {.kind = HTI_JOB_SWEEP, .sweep = true};

        begin(operations);
        CHECK_OK(open_store(false));
        CHECK_OK(append(2, 40));
        take_snapshot(30);
        sim_disk_die_after(simulated, 1);
        hts_log_trim(store->log, 30);
        CHECK(!sim_disk_died(simulated));
        sim_disk_die_after(simulated, operations);
        while (job.sweep) {
            hts_store_run_file(store, &job);
        }
        sim_disk_die_after(simulated, 1);
        close_store();
        sim_disk_crash(simulated);
        CHECK_OK(open_store(false));
        CHECK(boot.cache.first + boot.cache.count == 42);
        CHECK(operations < 25 || boot.cache.first > 20);
        close_store();
        end();
    }
}

/* ---- the record of a loss ----------------------------------------------- */

/* An older release changes term and log, and leaves the record as it is. */
TEST(test_a_loss_counts_until_the_log_has_caught_up)
{
    static const struct {
        struct hts_loss loss;
        uint64_t last_term, snapshot; /* the log ends at the index 10 */
        bool counts;
    } cases[] = {
        {{2, 11}, 2, 0, true},   {{2, 10}, 2, 0, false},
        {{2, 5}, 1, 0, true}, /* the entries are those of an earlier leader */
        {{2, 11}, 3, 0, false},  {{1, 21}, 1, 20, true},
        {{1, 20}, 1, 20, false}, {{2, HTI_LOSS_SET_ASIDE}, 3, 0, false},
    };

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct hts_entry *last =
            hts_entry_new(cases[i].last_term, HTI_ENTRY_BARRIER, 8);
        uint64_t fsyncs = 0;
        size_t done = 0;

        begin(1);
        CHECK_OK(open_store(false));
        CHECK_OK(append(2, 8));
        memset(last->data, 0, last->len);
        CHECK_OK(hts_log_append(store->log, 10, &last, 1, &done));
        hts_entry_unref(last);
        if (cases[i].snapshot != 0) {
            take_snapshot(cases[i].snapshot);
        }
        boot.meta.term = 3;
        boot.meta.loss = cases[i].loss;
        CHECK_OK(hts_meta_write(&disk, &boot.meta, &fsyncs));
        close_store();
        for (int read_only = 0; read_only < 2; read_only++) {
            CHECK_OK(hts_store_exists(&disk));
            CHECK_OK(open_store(read_only != 0));
            CHECK((boot.meta.loss.term != 0) == cases[i].counts);
            close_store();
        }
        end();
    }
}

/* ---- files that are set aside ------------------------------------------- */

static bool is_set_aside(const char *file)
{
    char name[64];
    int fd;

    (void)snprintf(name, sizeof(name), "lost-0000000000000001/%s", file);
    fd = disk.ops->open(disk.arg, name, HTI_DISK_READ);
    if (fd >= 0) {
        disk.ops->close(disk.arg, fd);
    }
    return fd >= 0;
}

/* The power fails at each step.  Afterwards the old member is whole, or all its
 * files are in the folder. */
TEST(test_setting_aside_deletes_nothing)
{
    for (unsigned run = 0; run < 200; run++) {
        struct hts_load load = {
            .file_bytes = FILE_BYTES, .renewal.id = 9, .sets_aside = true};

        begin(run);
        CHECK_OK(open_store(false));
        CHECK_OK(append(2, 15));
        take_snapshot(10);
        close_store();
        load.disk = disk;
        sim_disk_die_after(simulated, 1 + run % 40);
        CHECK(hts_store_renew(&load) == HT_OK || run % 40 < 39);
        sim_disk_crash(simulated);
        if (hts_store_exists(&disk) == HT_ENOENT) {
            CHECK_OK(hts_store_create(&disk, &load.renewal, "n1", FILE_BYTES));
        }
        CHECK_OK(open_store(false));
        if (boot.meta.id == 1) {
            CHECK(boot.cache.count == 16 && boot.snap.index == 10);
        } else {
            CHECK(boot.cache.count == 0 && boot.snap.index == 0 &&
                  boot.meta.loss.term == 0);
            CHECK(is_set_aside("meta") &&
                  is_set_aside("log-0000000000000001") &&
                  is_set_aside(THIRD_FILE) &&
                  is_set_aside("snap-000000000000000a"));
        }
        close_store();
        end();
    }
}

/* ---- term and vote ------------------------------------------------------ */

/* One crash damages one copy, and the next crash the other.  The first must be
 * repaired in between. */
TEST(test_both_copies_of_the_meta_file)
{
    for (unsigned first = 0; first < 2; first++) {
        begin(1);
        CHECK(sim_disk_flip(simulated, "meta", first * SLOT_2 + 40, 3));
        CHECK_OK(open_store(true)); /* read only */
        close_store();
        CHECK_OK(open_store(false));
        CHECK(boot.meta.id == 1 && boot.meta.group == 2);
        close_store();
        sim_disk_crash(simulated);
        CHECK(sim_disk_flip(simulated, "meta", (1 - first) * SLOT_2 + 40, 3));
        CHECK_OK(open_store(false));
        CHECK(boot.meta.id == 1 && boot.meta.group == 2);
        close_store();
        end();
    }
}

/* ---- names -------------------------------------------------------------- */

/* The process dies while its log moves to another file.  It starts again and
 * continues; then the power fails.  What it has synced since must be in files
 * whose names are on the disk, too. */
static void second_life(uint64_t seed, unsigned operations)
{
    uint64_t last;

    begin(seed);
    CHECK_OK(open_store(false));
    CHECK_OK(append(2, 5));
    sim_disk_die_after(simulated, operations);
    (void)!append(7, 12);
    close_store();
    sim_disk_close_all(simulated);

    CHECK_OK(open_store(false));
    last = boot.cache.first + boot.cache.count - 1;
    CHECK_OK(append(last + 1, 1));
    close_store();
    sim_disk_crash(simulated);

    CHECK_OK(open_store(false));
    if (boot.cache.first + boot.cache.count - 1 != last + 1) {
        print_error("seed %u, %u operations: entry %u is lost\n",
                    (unsigned)seed, operations, (unsigned)last + 1);
        fail();
    }
    close_store();
    end();
}

TEST(test_names_are_durable_in_a_second_life)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        for (unsigned operations = 1; operations <= 40; operations++) {
            second_life(seed, operations);
        }
    }
}

CHECK_MAIN(NULL, NULL)
