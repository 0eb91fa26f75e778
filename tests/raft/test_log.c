/* SPDX-License-Identifier: Apache-2.0 */
/* The log on disk: what a crash leaves is repaired, what is damaged is
 * refused, with the place. */
#include "addons/store/raft/disk/log_format.h"
#include "tests/raft/fixture.h"

#define FILE_BYTES 4096

static struct hts_log *
open_log(struct disk *d, struct hts_cache *cache, struct hts_log_found *found)
{
    struct hts_log *log = NULL;
    ht_err err = hts_log_open(&d->disk, FILE_BYTES, false, cache, found, &log);

    if (err != HT_OK) {
        print_error("%s\n", hts_disk_error_message(err));
    }
    CHECK_OK(err);
    return log;
}

static void append(struct hts_log *log,
                   uint64_t index,
                   uint64_t term,
                   size_t count,
                   size_t len)
{
    for (size_t i = 0; i < count; i++) {
        struct hts_entry *entry = hts_entry_new(term, HTI_ENTRY_COMMAND, len);
        size_t done = 0;

        memset(entry->data, (int)(index + i), len);
        CHECK_OK(hts_log_append(log, index + i, &entry, 1, &done));
        hts_entry_unref(entry);
    }
}

static void expect(struct disk *d, uint64_t first, uint64_t last)
{
    struct hts_cache cache = {};
    struct hts_log_found found;
    struct hts_log *log = open_log(d, &cache, &found);

    if (last >= first) {
        assert_int_equal(cache.first, first);
    }
    assert_int_equal(cache.first + cache.count - 1, last);
    for (uint64_t i = first; i <= last; i++) {
        const struct hts_entry *entry = hts_cache_get(&cache, i);

        CHECK(entry->len == 0 || entry->data[0] == (uint8_t)i);
    }
    hts_log_free(log);
    hts_cache_fini(&cache);
}

/* Many files; what was written is there, and goes on. */
TEST(test_append)
{
    struct disk d = disk_new();
    struct hts_cache cache = {};
    struct hts_log_found found;
    struct hts_log *log = open_log(&d, &cache, &found);

    append(log, 1, 1, 100, 200);
    CHECK_OK(hts_log_sync(log));
    hts_log_free(log);
    expect(&d, 1, 100);
    log = open_log(&d, &cache, &found);
    CHECK(found.files > 3);
    append(log, 101, 2, 1, 20000); /* longer than a file */
    append(log, 102, 2, 3, 0);
    CHECK_OK(hts_log_sync(log));
    hts_log_free(log);
    expect(&d, 1, 104);
    hts_cache_fini(&cache);
    disk_end(&d);
}

/* An entry takes the place of that index and of all after it. */
TEST(test_replaced)
{
    struct disk d = disk_new();
    struct hts_cache cache = {};
    struct hts_log_found found;
    struct hts_log *log = open_log(&d, &cache, &found);

    append(log, 1, 1, 50, 100);
    append(log, 20, 2, 5, 100);
    CHECK_OK(hts_log_sync(log));
    hts_log_free(log);
    log = open_log(&d, &cache, &found);
    assert_int_equal(cache.count, 24);
    assert_int_equal(hts_cache_get(&cache, 19)->term, 1);
    assert_int_equal(hts_cache_get(&cache, 20)->term, 2);
    hts_log_free(log);
    hts_cache_fini(&cache);
    disk_end(&d);
}

TEST(test_reset_and_trim)
{
    struct disk d = disk_new();
    struct hts_cache cache = {};
    struct hts_log_found found;
    struct hts_log *log = open_log(&d, &cache, &found);
    size_t files;

    append(log, 1, 1, 100, 200);
    CHECK_OK(hts_log_sync(log));
    files = log->files_count;
    hts_log_trim(log, 60);
    CHECK(log->files_count < files);
    hts_log_free(log);
    log = open_log(&d, &cache, &found);
    CHECK(cache.first > 1 && cache.first <= 60);
    assert_int_equal(cache.first + cache.count, 101);
    CHECK_OK(hts_log_reset(log, 500));
    append(log, 501, 3, 2, 10);
    CHECK_OK(hts_log_sync(log));
    hts_log_free(log);
    expect(&d, 501, 502);
    hts_cache_fini(&cache);
    disk_end(&d);
}

/* Every bit of a file with several batches: what is damaged is refused, unless
 * it could be the tail of the last batch, which is cut. */
TEST(test_every_byte)
{
    struct disk d = disk_new();
    struct hts_log_found found;
    struct hts_log *log = open_log(&d, NULL, &found);
    uint8_t good[FILE_BYTES];
    uint64_t end_of_batch[4];
    int fd;

    for (uint64_t batch = 0; batch < 4; batch++) {
        append(log, 1 + batch * 3, 1, 3, 40);
        CHECK_OK(hts_log_sync(log));
        end_of_batch[batch] = log->at;
    }
    hts_log_free(log);
    fd = d.disk.ops->open(d.disk.arg, "log-0000000000000001", HTI_DISK_WRITE);
    CHECK(fd >= 0);
    assert_int_equal(d.disk.ops->pread(d.disk.arg, fd, good, FILE_BYTES, 0),
                     FILE_BYTES);
    for (uint64_t at = 0; at < end_of_batch[3]; at++) {
        uint8_t bad = good[at] ^ (uint8_t)(1u << at % 8);
        struct hts_cache cache = {};
        char where[32];
        ht_err err;

        CHECK(d.disk.ops->pwrite(d.disk.arg, fd, &bad, 1, at) == 0);
        err = hts_log_open(&d.disk, FILE_BYTES, true, &cache, &found, &log);
        if (err == HT_OK) {
            /* Padding, or the last batch. */
            CHECK(cache.count == 12 ||
                  (at >= end_of_batch[2] && cache.count >= 9 &&
                   found.torn_bytes > 0));
            hts_log_free(log);
        } else {
            CHECK_ERR(err, HT_ECORRUPT);
            snprintf(where, sizeof(where), "offset ");
            CHECK(strstr(hts_disk_error_message(HT_ECORRUPT),
                         "log-0000000000000001") != NULL &&
                  strstr(hts_disk_error_message(HT_ECORRUPT), where) != NULL);
        }
        CHECK(at >= end_of_batch[2] || at % 8 == 0 || err == HT_ECORRUPT ||
              cache.count == 12);
        hts_cache_fini(&cache);
        CHECK(d.disk.ops->pwrite(d.disk.arg, fd, &good[at], 1, at) == 0);
    }
    d.disk.ops->close(d.disk.arg, fd);
    expect(&d, 1, 12);
    disk_end(&d);
}

/* A write that was cut off at any byte is cleared, and is never seen again. */
TEST(test_torn)
{
    for (size_t cut = 0; cut < 3 * 96; cut += 7) {
        struct disk d = disk_new();
        struct hts_log_found found;
        struct hts_cache cache = {};
        struct hts_log *log = open_log(&d, NULL, &found);
        static const uint8_t zeros[FILE_BYTES];
        uint64_t at;
        int fd;

        append(log, 1, 1, 2, 40);
        CHECK_OK(hts_log_sync(log));
        at = log->at;
        append(log, 3, 1, 3, 40); /* not synced */
        hts_log_free(log);
        fd = d.disk.ops->open(d.disk.arg, "log-0000000000000001",
                              HTI_DISK_WRITE);
        CHECK(d.disk.ops->pwrite(d.disk.arg, fd, zeros, 8, at + cut) == 0);
        d.disk.ops->close(d.disk.arg, fd);
        log = open_log(&d, &cache, &found);
        CHECK(cache.count >= 2 && cache.count <= 5);
        /* One as long as one that was there: what came after that one must not
         * follow it now. */
        append(log, cache.first + cache.count, 2, 1, 40);
        CHECK_OK(hts_log_sync(log));
        hts_log_free(log);
        expect(&d, 1, cache.count + 1);
        hts_cache_fini(&cache);
        disk_end(&d);
    }
}

TEST(test_missing_file)
{
    struct disk d = disk_new();
    struct hts_log_found found;
    struct hts_log *log = open_log(&d, NULL, &found);

    append(log, 1, 1, 100, 200);
    CHECK_OK(hts_log_sync(log));
    hts_log_free(log);
    CHECK(d.disk.ops->unlink(d.disk.arg, "log-0000000000000002") == 0);
    CHECK_ERR(hts_log_open(&d.disk, FILE_BYTES, true, NULL, &found, &log),
              HT_ECORRUPT);
    CHECK(strstr(hts_disk_error_message(HT_ECORRUPT), "missing") != NULL);
    disk_end(&d);
}

/* A directory is one member's. */
TEST(test_lock)
{
    struct disk d = disk_new();
    struct hts_disk other;

    CHECK_ERR(hts_disk_open(d.dir, false, true, &other), HT_EEXIST);
    CHECK_OK(hts_disk_open(d.dir, false, false, &other));
    hts_disk_close(&other);
    CHECK_ERR(hts_disk_open("/nowhere/at/all", false, true, &other), HT_ENOENT);
    disk_end(&d);
}

CHECK_MAIN(NULL, NULL)
