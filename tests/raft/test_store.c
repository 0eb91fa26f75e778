/* SPDX-License-Identifier: Apache-2.0 */
/* Term and vote, snapshots, messages: what is stored is read again, what is
 * damaged is refused. */
#include <errno.h>
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include "addons/store/raft/disk/store.h"
#include "addons/store/raft/format/wire.h"
#include "tests/raft/fixture.h"

static void flip(struct disk *d, const char *name, uint64_t at)
{
    uint8_t byte = 0;
    int fd = d->disk.ops->open(d->disk.arg, name, HTI_DISK_WRITE);

    CHECK(fd >= 0);
    CHECK(d->disk.ops->pread(d->disk.arg, fd, &byte, 1, at) == 1);
    byte ^= 4;
    CHECK(d->disk.ops->pwrite(d->disk.arg, fd, &byte, 1, at) == 0);
    d->disk.ops->close(d->disk.arg, fd);
}

static const struct hts_meta one = {.id = 1, .group = 9};

/* One copy may be lost, both may not. */
TEST(test_meta)
{
    struct disk d = disk_new();
    struct hts_meta meta = {
        .id = 5, .group = 6, .term = 7, .vote = 8, .secret = {9}};
    struct hts_meta read = {};
    uint64_t fsyncs = 0;

    CHECK_ERR(hts_meta_read(&d.disk, &read), HT_ENOENT);
    CHECK_OK(hts_meta_create(&d.disk, &meta));
    meta.term = 70;
    CHECK_OK(hts_meta_write(&d.disk, &meta, &fsyncs));
    assert_int_equal(fsyncs, 2);
    for (uint64_t slot = 0; slot < 2; slot++) {
        for (uint64_t at = 0; at < 80; at++) {
            flip(&d, "meta", slot * 4096 + at);
            CHECK_OK(hts_meta_read(&d.disk, &read));
            assert_memory_equal(&read, &meta, sizeof(meta));
            flip(&d, "meta", slot * 4096 + at);
        }
    }
    flip(&d, "meta", 20);
    flip(&d, "meta", 4096 + 30);
    CHECK_ERR(hts_meta_read(&d.disk, &read), HT_ECORRUPT);
    CHECK(strstr(hts_disk_error_message(HT_ECORRUPT), "meta") != NULL);
    disk_end(&d);
}

static void write_snapshot(struct disk *d, uint64_t index)
{
    struct hts_boot boot;
    struct hts_store *store = NULL;
    struct hts_snap_info info = {};
    struct hts_snap_writer writer;
    uint64_t size = 0;

    /* A configuration from a group's own first entry. */
    CHECK_OK(hts_store_create(&d->disk, &one, "a@b", 65536));
    CHECK_OK(hts_store_open(&d->disk, 65536, true, &boot, &store));
    info = (struct hts_snap_info){
        .index = index,
        .term = 1,
        .conf_index = 1,
        .group = 9,
        .conf_len = (uint32_t)hts_cache_get(&boot.cache, 1)->len,
        .conf = hts_cache_get(&boot.cache, 1)->data};
    CHECK_OK(hts_snap_create(&d->disk, &info, &writer));
    CHECK_OK(hts_snap_write(&d->disk, &writer, "first block", 11));
    CHECK_OK(hts_snap_write(&d->disk, &writer, "second", 6));
    CHECK_OK(hts_snap_finish(&d->disk, &writer, &size));
    CHECK_OK(hts_snap_install(&d->disk, HTI_SNAP_WRITTEN, index));
    hts_boot_fini(&boot);
    hts_store_free(store);
}

static ht_err collect(void *arg, ht_bytes data)
{
    struct hti_bytes *buf = arg;

    hti_bytes_put(buf, data.data, data.len);
    return HT_OK;
}

TEST(test_snapshot)
{
    struct disk d = disk_new();
    struct hti_bytes buf = {};
    struct hts_snap_info info;
    char name[32];
    uint64_t newest = 0;

    write_snapshot(&d, 1);
    CHECK_OK(hts_snap_newest(&d.disk, &newest));
    assert_int_equal(newest, 1);
    hts_snap_name(name, 1);
    CHECK_OK(hts_snap_check(&d.disk, name, collect, &buf));
    assert_int_equal(buf.len, 17);
    assert_memory_equal(buf.data, "first blocksecond", 17);
    CHECK_OK(hts_snap_head(&d.disk, name, &info));
    assert_int_equal(info.index, 1);
    for (uint64_t at = 0; at < info.size; at++) {
        if (at >= 20 && at < 24) {
            continue; /* of no use yet */
        }
        flip(&d, name, at);
        CHECK_ERR(hts_snap_check(&d.disk, name, NULL, NULL), HT_ECORRUPT);
        CHECK(strstr(hts_disk_error_message(HT_ECORRUPT), "snap-") != NULL &&
              strstr(hts_disk_error_message(HT_ECORRUPT), "offset") != NULL);
        flip(&d, name, at);
    }
    hts_snap_info_fini(&info);
    hti_bytes_fini(&buf);
    disk_end(&d);
}

/* Passes a snapshot's file to the store, as a leader's transfer does. */
static ht_err receive(struct hts_store *store, uint8_t *file, size_t len)
{
    struct hts_job piece = {
        .kind = HTI_JOB_PIECE_WRITE, .data = file, .len = len};
    struct hts_job end = {.kind = HTI_JOB_PIECE_END};

    hts_store_run_file(store, &piece);
    CHECK_OK(piece.err);
    hts_store_run_file(store, &end);
    hts_snap_info_fini(&end.info);
    return end.err;
}

/* Once it is installed, the member deletes its own snapshot and log. */
TEST(test_a_received_snapshot_is_checked_to_its_end)
{
    struct disk d = disk_new();
    struct hts_boot boot;
    struct hts_store *store = NULL;
    uint8_t file[1000], *block;
    size_t len;
    int fd;

    write_snapshot(&d, 1);
    fd = d.disk.ops->open(d.disk.arg, "snap-0000000000000001", HTI_DISK_READ);
    len = (size_t)d.disk.ops->pread(d.disk.arg, fd, file, sizeof(file), 0);
    d.disk.ops->close(d.disk.arg, fd);
    CHECK_OK(hts_store_open(&d.disk, 65536, false, &boot, &store));
    CHECK_OK(receive(store, file, len));
    CHECK_ERR(receive(store, file, len - 1), HT_ECORRUPT);
    block = memmem(file, len, "second", 6);
    assert_non_null(block);
    *block ^= 1;
    CHECK_ERR(receive(store, file, len), HT_ECORRUPT);
    hts_boot_fini(&boot);
    hts_store_free(store);
    disk_end(&d);
}

/* What a crash in hts_store_create() leaves is begun again; a log without its
 * meta file is not. */
TEST(test_unfinished)
{
    struct disk d = disk_new();
    int fd;

    CHECK_ERR(hts_store_exists(&d.disk), HT_ENOENT);
    CHECK_OK(hts_store_create(&d.disk, &one, "a@b", 65536));
    CHECK_OK(hts_store_exists(&d.disk));
    CHECK(d.disk.ops->unlink(d.disk.arg, "meta") == 0);
    CHECK_ERR(hts_store_exists(&d.disk), HT_ECORRUPT);
    CHECK(strstr(hts_disk_error_message(HT_ECORRUPT), "meta") != NULL);
    fd = d.disk.ops->open(d.disk.arg, "creating", HTI_DISK_CREATE);
    d.disk.ops->close(d.disk.arg, fd);
    CHECK_ERR(hts_store_exists(&d.disk), HT_ENOENT);
    CHECK_OK(hts_store_create(&d.disk, &one, "a@b", 65536));
    CHECK_OK(hts_store_exists(&d.disk));
    disk_end(&d);
}

/* A snapshot was installed, and the log did not hear of it. */
TEST(test_snapshot_before_the_log)
{
    struct disk d = disk_new();
    struct hts_boot boot;
    struct hts_store *store = NULL;

    write_snapshot(&d, 40);
    CHECK_OK(hts_store_open(&d.disk, 65536, false, &boot, &store));
    assert_int_equal(boot.snap.index, 40);
    assert_int_equal(boot.cache.first, 41);
    assert_int_equal(boot.cache.count, 0);
    hts_boot_fini(&boot);
    hts_store_free(store);
    disk_end(&d);
}

TEST(test_wire)
{
    static const uint8_t secret[HTI_SECRET_BYTES] = {1};
    static const uint8_t other[HTI_SECRET_BYTES] = {2};
    static const uint8_t none[HTI_SECRET_BYTES] = {};
    struct hti_bytes entries = {};
    struct hti_bytes buf = {};
    struct hts_wire wire = {
        .kind = HTI_WIRE_APPEND, .group = 1, .from = 2, .to = 3, .term = 9};
    struct hts_wire read;
    struct hts_wire_entry first;
    struct hts_entry *entry = hts_entry_new(8, HTI_ENTRY_COMMAND, 12);
    struct hti_cursor list;

    memset(entry->data, 5, 12);
    hts_wire_put_entry(&entries, entry);
    wire.u.append.prev_index = 4;
    wire.u.append.prev_term = 7;
    wire.u.append.count = 1;
    wire.u.append.entries = entries.data;
    wire.u.append.entries_len = entries.len;
    hts_wire_encode(&buf, &wire);
    CHECK_OK(hts_wire_decode((ht_bytes){buf.data, buf.len}, &read));
    list = (struct hti_cursor){.data = read.u.append.entries,
                               .len = read.u.append.entries_len};
    CHECK(hts_wire_next_entry(&list, &first));
    CHECK(first.term == 8 && first.data.len == 12);
    /* Cut anywhere it is no message. */
    for (size_t len = 0; len < buf.len; len++) {
        CHECK_ERR(hts_wire_decode((ht_bytes){buf.data, len}, &read), HT_EPROTO);
    }
    /* Proven by who knows the secret, and for this head only. */
    CHECK_OK(hts_wire_decode((ht_bytes){buf.data, buf.len}, &read));
    hts_wire_prove(&read, secret);
    CHECK(hts_wire_is_proven(&read, secret));
    CHECK(!hts_wire_is_proven(&read, other));
    read.from++;
    CHECK(!hts_wire_is_proven(&read, secret));
    hts_wire_prove(&read, none);
    CHECK(!hts_wire_is_proven(&read, none));
    /* A term that goes back. */
    buf.len = 0;
    wire.u.append.prev_term = 9;
    hts_wire_encode(&buf, &wire);
    CHECK_ERR(hts_wire_decode((ht_bytes){buf.data, buf.len}, &read), HT_EPROTO);
    hts_entry_unref(entry);
    hti_bytes_fini(&entries);
    hti_bytes_fini(&buf);
}

static ht_err open_and_close(const char *dir)
{
    struct hts_disk disk = {};
    struct hts_boot boot = {};
    struct hts_store *store = NULL;
    ht_err err = hts_disk_open(dir, true, true, &disk);

    if (err == HT_OK) {
        err = hts_store_open(&disk, 1u << 16, false, &boot, &store);
        hts_boot_fini(&boot);
        hts_store_free(store);
    }
    hts_disk_close(&disk);
    return err;
}

/* A process has no descriptors left.  Whichever file cannot be opened, the
 * error says why, nothing stays open, and the files are not changed. */
TEST(test_no_descriptors)
{
    struct disk d = disk_new();
    struct rlimit before, few;
    int free_fd;
    ht_err err;

    CHECK_OK(hts_store_create(&d.disk, &one, "one@test", 1u << 16));
    hts_disk_close(&d.disk);
    CHECK(getrlimit(RLIMIT_NOFILE, &before) == 0);
    few = before;
    free_fd = dup(STDERR_FILENO);
    (void)close(free_fd);
    few.rlim_cur = (rlim_t)free_fd;
    do {
        int next_fd;

        CHECK(setrlimit(RLIMIT_NOFILE, &few) == 0);
        err = open_and_close(d.dir);
        CHECK(setrlimit(RLIMIT_NOFILE, &before) == 0);
        next_fd = dup(STDERR_FILENO);
        (void)close(next_fd);
        assert_int_equal(next_fd, free_fd);
        if (err != HT_OK) {
            CHECK_ERR(err, HT_EIO);
            assert_string_equal(hts_disk_error_message(err), strerror(EMFILE));
        }
        few.rlim_cur++;
    } while (err != HT_OK);
    CHECK(few.rlim_cur > (rlim_t)free_fd + 3);
    remove_dir(d.dir);
}

/* Deletes a sparse file of three steps through the trash, while `keep` holds on
 * to it.  Returns the number of steps. */
static unsigned delete_large(struct disk *d, void (*keep)(const char *path))
{
    int fd = d->disk.ops->open(d->disk.arg, "large", HTI_DISK_CREATE);
    struct hts_trash trash = {};
    unsigned steps = 0;
    char path[4096];

    CHECK(fd >= 0 && ftruncate(fd, (off_t)3 * HTI_TRASH_STEP_BYTES) == 0);
    d->disk.ops->close(d->disk.arg, fd);
    snprintf(path, sizeof(path), "%s/large", d->dir);
    if (keep != NULL) {
        keep(path);
    }
    hts_trash_hold(&d->disk, &trash, "large");
    CHECK(d->disk.ops->unlink(d->disk.arg, "large") == 0);
    while (hts_trash_step(&d->disk, &trash)) {
        steps++;
    }
    return steps;
}

static int backup_fd;
static char backup_path[4200];

static void keep_open(const char *path)
{
    backup_fd = open(path, O_RDONLY | O_CLOEXEC);
}

static void keep_link(const char *path)
{
    snprintf(backup_path, sizeof(backup_path), "%s.link", path);
    CHECK(link(path, backup_path) == 0);
}

TEST(test_the_trash_leaves_a_backup_whole)
{
    struct disk d = disk_new();
    struct stat st;

    CHECK(delete_large(&d, keep_link) == 1);
    CHECK(stat(backup_path, &st) == 0 &&
          st.st_size == (off_t)3 * HTI_TRASH_STEP_BYTES);
    CHECK(delete_large(&d, keep_open) == 1);
    CHECK(fstat(backup_fd, &st) == 0 &&
          st.st_size == (off_t)3 * HTI_TRASH_STEP_BYTES);
    /* On a file system without leases, every file goes at once. */
    assert_int_equal(delete_large(&d, NULL),
                     fcntl(backup_fd, F_SETLEASE, F_RDLCK) == 0 ? 3 : 1);
    close(backup_fd);
    disk_end(&d);
}

CHECK_MAIN(NULL, NULL)
