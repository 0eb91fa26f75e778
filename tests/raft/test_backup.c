/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the backup of a member's directory, and its restoration, on disks in
 * memory. */
#include "addons/store/raft/disk/backup.h"
#include "addons/store/raft/disk/store.h"
#include "addons/store/raft/format/bytes.h"
#include "addons/store/raft/tools.h"
#include "tests/fuzz/raft_disk.h"
#include "tests/lib/check.h"

enum { MEMBER, SAVED, RESTORED, DISKS };
enum { SNAPSHOT_INDEX = 5, SNAPSHOT_TERM = 2, LAST_TERM = 4 };

static struct fuzz_disk files[DISKS];
static struct hts_disk disks[DISKS];
static struct hts_disk_ops member_ops;
static struct hts_log *member_log;
static uint64_t last_index;

static void write_snapshot(uint64_t index)
{
    struct hts_entry *conf = hts_conf_first_entry(1, "a@b");
    const struct hts_snap_info info = {.index = index,
                                       .term = SNAPSHOT_TERM,
                                       .conf_index = 1,
                                       .conf = conf->data,
                                       .conf_len = (uint32_t)conf->len};
    struct hts_snap_writer writer;
    uint64_t size;

    CHECK_OK(hts_snap_create(&disks[MEMBER], &info, &writer));
    CHECK_OK(hts_snap_write(&disks[MEMBER], &writer, "state", 5));
    CHECK_OK(hts_snap_finish(&disks[MEMBER], &writer, &size));
    CHECK_OK(hts_snap_install(&disks[MEMBER], HTI_SNAP_WRITTEN, index));
    hts_entry_unref(conf);
}

static void append(struct hts_entry *entry)
{
    size_t done = 0;

    CHECK_OK(hts_log_append(member_log, ++last_index, &entry, 1, &done));
    CHECK_OK(hts_log_sync(member_log));
    hts_entry_unref(entry);
}

/* Appends a command whose bytes all equal its index. */
static void append_command(uint64_t term, size_t len)
{
    struct hts_entry *entry = hts_entry_new(term, HTI_ENTRY_COMMAND, len);

    memset(entry->data, (int)last_index + 1, len);
    append(entry);
}

static void append_change(uint64_t term)
{
    struct hts_entry *entry = hts_conf_first_entry(7, "other@b");

    entry->term = term;
    append(entry);
}

static int setup(void **)
{
    struct hts_log_found found;

    memset(files, 0, sizeof(files));
    for (int i = 0; i < DISKS; i++) {
        disks[i] = (struct hts_disk){.ops = &fuzz_disk_ops, .arg = &files[i]};
    }
    member_ops = fuzz_disk_ops;
    disks[MEMBER].ops = &member_ops;
    CHECK_OK(hts_meta_create(&disks[MEMBER],
                             &(struct hts_meta){.id = 1, .term = LAST_TERM}));
    CHECK_OK(
        hts_log_open(&disks[MEMBER], 4096, false, NULL, &found, &member_log));
    write_snapshot(SNAPSHOT_INDEX);
    last_index = SNAPSHOT_INDEX - 1;
    append_command(SNAPSHOT_TERM, 8); /* the snapshot includes this entry */
    return 0;
}

static int teardown(void **)
{
    hts_log_free(member_log);
    for (int i = 0; i < DISKS; i++) {
        fuzz_disk_fini(&files[i]);
    }
    return 0;
}

static ht_err try_backup(void)
{
    return hts_raft_backup(&disks[MEMBER], &disks[SAVED], "backup");
}

static struct fuzz_file *back_up(void)
{
    CHECK_OK(try_backup());
    return &files[SAVED].files[fuzz_find(&files[SAVED], "backup")];
}

static ht_err try_restore(void)
{
    return hts_raft_restore(NULL, &disks[SAVED], "backup", &disks[RESTORED],
                            "new@b");
}

static struct hts_boot restore(void)
{
    struct hts_store *store;
    struct hts_boot boot;

    CHECK_OK(try_restore());
    CHECK_OK(hts_store_open(&disks[RESTORED], 4096, true, &boot, &store));
    hts_store_free(store);
    return boot;
}

static void check_empty(int disk)
{
    for (int i = 0; i < FUZZ_FILES; i++) {
        assert_string_equal(files[disk].files[i].name, "");
    }
}

static void check_refused(const char *words)
{
    CHECK_ERR(try_restore(), HT_ECORRUPT);
    CHECK(strstr(hts_disk_error_message(HT_ECORRUPT), words) != NULL);
    check_empty(RESTORED);
}

static void
check_command(const struct hts_boot *boot, uint64_t index, size_t len)
{
    const struct hts_entry *entry = hts_cache_get(&boot->cache, index);

    CHECK(entry != NULL && entry->type == HTI_ENTRY_COMMAND);
    assert_int_equal(entry->len, len);
    CHECK(entry->data[0] == index && entry->data[len - 1] == index);
}

TEST(test_the_log_is_restored_without_the_old_members)
{
    enum { LARGE = 5 * HTI_SNAP_BLOCK_MAX / 2 };
    struct hts_boot boot;

    append_command(SNAPSHOT_TERM, 20);
    append_change(3);
    append_command(3, LARGE);
    append_command(LAST_TERM, 8);
    assert_int_equal(back_up()->bytes[8], 2);
    boot = restore();
    CHECK(boot.snap.index == SNAPSHOT_INDEX && boot.cache.count == 4);
    assert_int_equal(boot.meta.term, LAST_TERM);
    check_command(&boot, 6, 20);
    assert_int_equal(hts_cache_get(&boot.cache, 7)->type, HTI_ENTRY_BARRIER);
    check_command(&boot, 8, LARGE);
    check_command(&boot, 9, 8);
    hts_boot_fini(&boot);
}

TEST(test_a_backup_without_later_commands_is_a_plain_snapshot)
{
    struct hts_boot boot;

    append_change(3);
    assert_int_equal(back_up()->bytes[8], 1);
    CHECK_OK(hts_snap_check(&disks[SAVED], "backup", NULL, NULL));
    boot = restore();
    CHECK(boot.snap.index == SNAPSHOT_INDEX && boot.cache.count == 0);
    hts_boot_fini(&boot);
}

/* A member that accepted such a snapshot would ignore the log in it. */
TEST(test_a_backup_with_a_log_is_not_a_snapshot)
{
    append_command(3, 20);
    (void)back_up();
    CHECK_ERR(hts_snap_check(&disks[SAVED], "backup", NULL, NULL), HT_ECORRUPT);
}

TEST(test_a_truncated_or_damaged_backup_restores_nothing)
{
    struct fuzz_file *file;
    size_t len;

    append_command(3, 20);
    append_command(3, 9);
    file = back_up();
    len = file->len;
    for (file->len = 0; file->len < len; file->len++) {
        check_refused("backup, offset");
    }
    for (size_t at = 0; at < len; at++) {
        if (at >= 20 && at < 24) {
            continue; /* unused bytes of the header */
        }
        file->bytes[at] ^= 3;
        check_refused("backup, offset");
        file->bytes[at] ^= 3;
    }
    file->bytes[8] = 3;
    check_refused("version 3");
}

/* The checksums are right, but a member could not start with these entries. */
TEST(test_invalid_entries_are_refused)
{
    static const struct {
        size_t at;
        uint8_t byte;
        const char *words;
    } faults[] = {{0, SNAPSHOT_TERM - 1, "entry 6: the entry is invalid"},
                  {7, 0xff, "entry 6: the entry is invalid"},
                  {8, HTI_ENTRY_CHANGE, "entry 6: the entry is invalid"},
                  {9, 7, "entry 6: the entry is invalid"},
                  {12, 0xff, "entry 6: the entry is invalid"},
                  {9, 21, "entry 6: the entry is cut off"},
                  {9, 19, "entry 7: the entry is cut off"}};
    enum { BLOCK = 13 + 20, TRAILER = 16 };
    struct fuzz_file *file;
    uint8_t *block;

    append_command(3, 20);
    file = back_up();
    block = file->bytes + file->len - TRAILER - BLOCK;
    for (size_t i = 0; i < sizeof(faults) / sizeof(faults[0]); i++) {
        uint8_t was = block[faults[i].at];

        block[faults[i].at] = faults[i].byte;
        hti_put_le(block - 4, hts_crc(block, BLOCK), 4);
        check_refused(faults[i].words);
        block[faults[i].at] = was;
    }
}

TEST(test_a_damaged_log_fails_the_backup)
{
    int log;

    append_command(3, 20);
    append_command(3, 20);
    log = fuzz_find(&files[MEMBER], "log-0000000000000001");
    files[MEMBER].files[log].bytes[HTI_LOG_FILE_OVERHEAD + 30] ^= 1;
    CHECK_ERR(try_backup(), HT_ECORRUPT);
    check_empty(SAVED);
}

/* Replaces the snapshot just after the backup has started to read the log. */
static int open_and_take_snapshot(void *arg, const char *name, int how)
{
    if (strncmp(name, "log-", 4) == 0) {
        member_ops.open = fuzz_open;
        write_snapshot(SNAPSHOT_INDEX + 1);
    }
    return fuzz_open(arg, name, how);
}

TEST(test_a_backup_starts_over_if_the_snapshot_is_replaced)
{
    struct hts_boot boot;

    append_command(SNAPSHOT_TERM, 20);
    append_command(3, 30);
    member_ops.open = open_and_take_snapshot;
    (void)back_up();
    boot = restore();
    CHECK(boot.snap.index == SNAPSHOT_INDEX + 1 && boot.cache.count == 1);
    check_command(&boot, 7, 30);
    hts_boot_fini(&boot);
}

CHECK_MAIN(setup, teardown)
