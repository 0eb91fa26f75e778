/* SPDX-License-Identifier: Apache-2.0 */
/* A member keeps within its machine's memory and disk. */
#include <dirent.h>
#include <errno.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "addons/store/raft/budget.h"
#include "tests/raft/fixture.h"

#define KIB        ((uint64_t)1024)
#define MIB        (1024 * KIB)
#define DISK_BYTES (2 * MIB)

static struct log log_ = LOG_INIT;
static struct member m;
static char command[16 * KIB + 1];

/* ---- a small disk, in place of the C library's functions ---------------- */

static atomic_uint refusals;
static atomic_bool
    endless; /* a snapshot does not end, and the disk has no limit */

REPLACES_LIBC int statvfs(const char *, struct statvfs *ret)
{
    *ret = (struct statvfs){.f_frsize = KIB, .f_blocks = DISK_BYTES / KIB};
    return 0;
}

static uint64_t bytes_used(void)
{
    DIR *dir = opendir(m.dir);
    const struct dirent *entry;
    uint64_t bytes = 0;
    struct stat st;

    CHECK(dir != NULL);
    while ((entry = readdir(dir)) != NULL) {
        if (fstatat(dirfd(dir), entry->d_name, &st, 0) == 0 &&
            S_ISREG(st.st_mode)) {
            bytes += (uint64_t)st.st_size;
        }
    }
    closedir(dir);
    return bytes;
}

REPLACES_LIBC ssize_t pwrite(int fd, const void *buf, size_t len, off_t at)
{
    struct stat st;

    if (!endless && fstat(fd, &st) == 0 && at + (off_t)len > st.st_size &&
        bytes_used() + (uint64_t)(at - st.st_size) + len > DISK_BYTES) {
        refusals++;
        errno = ENOSPC;
        return -1;
    }
    return syscall(SYS_pwrite64, fd, buf, len, at);
}

static int setup(void **)
{
    ht_config config = node_config("one", HT_ENCRYPT_NONE, &log_);

    memset(command, 'x', sizeof(command) - 1);
    refusals = 0;
    endless = false;
    m = (struct member){.node = node_start(&config), .dir = temp_dir()};
    return 0;
}

static int teardown(void **)
{
    ht_raft_free(m.raft);
    ht_node_free(m.node);
    remove_dir(m.dir);
    log_fini(&log_);
    return 0;
}

/* A full disk refuses commands for a moment. */
static void write_commands(uint64_t total_bytes)
{
    WAIT_FOR(atomic_load(&m.machine.leads));
    for (uint64_t bytes = 0; bytes < total_bytes; bytes += 16 * KIB) {
        WAIT_FOR(member_do(&m, command) > 0);
    }
}

/* Writes more than the disk holds. */
static void write_much(const ht_raft_config *config)
{
    member_start(&m, config);
    write_commands(DISK_BYTES * 3 / 2);
}

/* ---- the tests ---------------------------------------------------------- */

TEST_WITH(test_shares, NULL, NULL)
{
    struct hts_budget large = hts_budget_for(16384 * MIB, 16384 * MIB);
    struct hts_budget pod = hts_budget_for(512 * MIB, 2048 * MIB);
    uint64_t during_snapshot = pod.log_bytes_max - pod.snapshot_after_bytes;

    CHECK(large.state_bytes == 4096 * MIB && large.history_bytes == 64 * MIB);
    CHECK(large.snapshot_after_bytes == 64 * MIB &&
          large.segment_bytes == 16 * MIB);
    CHECK(pod.state_bytes == 256 * MIB);
    CHECK(pod.state_bytes + pod.history_bytes + pod.snapshot_after_bytes +
              pod.log_bytes_max + during_snapshot <=
          400 * MIB);
    CHECK(hts_budget_for(1, 1).segment_bytes == 64 * KIB);
}

TEST(test_defaults_fit_the_disk)
{
    ht_raft_config config = member_config(m.dir, true);

    config.segment_bytes = 0;
    write_much(&config);
    CHECK(refusals == 0);
}

/* No snapshot is due before the disk is full. */
TEST(test_full_disk_takes_a_snapshot)
{
    ht_raft_config config = member_config(m.dir, true);

    config.snapshot_after_bytes = 64 * MIB;
    write_much(&config);
    CHECK(refusals > 0);
}

/* There is no room for a second snapshot while the log before the first stays.
 */
TEST(test_full_disk_drops_old_log)
{
    ht_raft_config config = member_config(m.dir, true);

    config.snapshot_after_bytes = DISK_BYTES * 3 / 8;
    config.segment_bytes = 64 * KIB;
    m.machine.padding = 400 * KIB;
    member_start(&m, &config);
    /* With this setting, the log may outgrow the disk.  So the test waits for
     * each snapshot, because further commands could fill the space for it. */
    for (uint64_t count = 1; count <= 2; count++) {
        write_commands(config.snapshot_after_bytes);
        WAIT_FOR(member_status(&m).snapshots >= count);
    }
    CHECK(refusals > 0);
}

/* Writes 352 KiB of log beside a state of 200 KiB, and returns the index of the
 * second snapshot. */
static uint64_t second_snapshot(uint32_t after_bytes)
{
    ht_raft_config config = member_config(m.dir, true);

    config.snapshot_after_bytes = after_bytes;
    m.machine.padding = 200 * KIB;
    member_start(&m, &config);
    WAIT_FOR(atomic_load(&m.machine.leads));
    for (uint64_t count = 1; count <= 22; count++) {
        CHECK(member_do(&m, command) == count);
        if (count == 8 || count == 16) {
            WAIT_FOR(member_status(&m).snapshots >=
                     (after_bytes != 0 ? count / 8 : 1));
        }
    }
    WAIT_FOR(member_status(&m).snapshots == 2);
    return member_status(&m).snapshot_index;
}

/* On this disk the default is 128 KiB, which is 8 commands. */
TEST(test_the_default_snapshot_threshold_grows_with_the_state)
{
    CHECK(second_snapshot(0) > 21);
}

TEST(test_a_configured_snapshot_threshold_does_not_grow_with_the_state)
{
    CHECK(second_snapshot(128 * KIB) < 20);
}

static _Atomic size_t piece_bytes;

static ht_err
read_slowly(void *machine, void *cursor, void *buf, size_t cap, size_t *ret_len)
{
    size_t len = piece_bytes;

    ((struct cursor *)cursor)->len += len;
    return machine_read(machine, cursor, buf, len < cap ? len : cap, ret_len);
}

TEST(test_log_waits_for_snapshot)
{
    uint64_t max = hts_budget_for(0, DISK_BYTES).log_bytes_max, count = 0;
    ht_raft_config config = member_config(m.dir, true);
    static ht_raft_machine table;

    table = machine_table;
    table.snapshot_read = read_slowly;
    endless = true;
    piece_bytes = 1; /* too little to pay for anything */
    CHECK_OK(ht_raft_start(m.node, &config, &table, &m.machine, &m.raft));
    WAIT_FOR(atomic_load(&m.machine.leads));
    while (count * 16 * KIB < max - max / 4) {
        CHECK(member_do(&m, command) == ++count);
    }
    CHECK_OK(ht_cast(m.node, ht_raft_ref(m.raft), "Do", "x", 1));
    log_expect(&log_, "HT-RAFT-DISK", "waits_ms=");
    CHECK(atomic_load(&m.machine.applied) == count);
    piece_bytes = 16;
    WAIT_FOR(atomic_load(&m.machine.applied) == count + 1);
    CHECK(member_status(&m).snapshot_index == 0);
}

CHECK_MAIN(setup, teardown)
