/* SPDX-License-Identifier: Apache-2.0 */
/* Snapshots of the store: taken while commands go on, restored, or broken. */
#include "addons/store/kv/request/limits.h"
#include "addons/store/kv/state/changes.h"
#include "tests/kv/one_machine.h"

/* A state that is restored goes on above what was given out since its backup,
 * and who had seen that is told to look again. */
TEST(test_restored_from_a_backup)
{
    struct hts_kv_filter filter = {.by_prefix = true, .key = (char *)""};
    struct hts_kv_changes changes;
    struct hts_kv_turn turn;

    machine_found(&m, 7, 1000); /* the first: it begins with 1 */
    machine_put(&m, "k", "1");
    CHECK(m.revision == 1 && m.kv->store == 7 && m.kv->since == 0);
    machine_found(&m, 8, 1000);
    CHECK(m.kv->store == 7 && m.kv->group == 8 && m.kv->since == 1000);
    machine_put(&m, "k", "2");
    CHECK(m.revision == 1001);
    CHECK_OK(hts_kv_turn_begin(&turn, m.kv));
    CHECK_ERR(hts_kv_changes(&turn, &filter, 20, 10, &changes), HT_ENOENT);
    CHECK_OK(hts_kv_changes(&turn, &filter, 1001, 10, &changes));
    CHECK(changes.count == 1);
    hts_kv_turn_end(&turn);
}

/* A state that is half there does not say that nothing has changed. */
TEST(test_no_changes_while_restoring)
{
    const struct hts_kv_filter all = {.by_prefix = true, .key = (char *)""};
    struct machine other;
    struct hts_kv_changes changes;
    struct hts_kv_turn turn;
    ht_bytes snapshot;

    for (unsigned i = 0; i < 100; i++) {
        machine_put(&m, "a", "x");
    }
    snapshot = machine_snapshot(m.kv, 1000);
    machine_start(&other);
    CHECK_OK(hts_kv_restore_begin(other.kv));
    CHECK_OK(hts_kv_restore_data(other.kv,
                                 (ht_bytes){snapshot.data, snapshot.len - 4}));
    CHECK(other.kv->revision == 100);
    CHECK_OK(hts_kv_turn_begin(&turn, other.kv));
    CHECK_ERR(hts_kv_changes(&turn, &all, 50, 100, &changes), HT_ENOENT);
    hts_kv_turn_end(&turn);
    machine_end(&other);
    free((void *)(uintptr_t)snapshot.data);
}

static void fill(unsigned count)
{
    uint64_t lease = machine_grant(&m, 9000);
    char key[32], text[32];

    m.client = "filler";
    for (unsigned i = 0; i < count; i++) {
        snprintf(key, sizeof(key), "key-%u", i);
        snprintf(text, sizeof(text), "text-%u", i);
        m.sequence++;
        if (i % 10 == 0) {
            put_tied(key, lease, i % 20 == 0 ? 100000 : 0);
        } else {
            machine_put(&m, key, text);
        }
    }
}

TEST(test_a_snapshot_restores_the_whole_state)
{
    struct machine other;
    ht_bytes first, second;

    fill(500);
    first = machine_snapshot(m.kv, 700);
    machine_start(&other);
    CHECK_OK(machine_restore(other.kv, first, 333));
    second = machine_snapshot(other.kv, 4096);
    CHECK(first.len == second.len);
    CHECK(memcmp(first.data, second.data, first.len) == 0);
    CHECK(other.kv->map.bytes == m.kv->map.bytes);
    CHECK(other.kv->callers.bytes == m.kv->callers.bytes);
    other.time_ms = 200000;
    machine_tick(&other);
    CHECK(other.kv->map.count == 450);
    machine_end(&other);
    free((void *)(uintptr_t)first.data);
    free((void *)(uintptr_t)second.data);
}

/* What is read is the state when the snapshot was opened, whatever comes
 * meanwhile. */
TEST(test_snapshot_while_commands_go_on)
{
    struct hts_kv_cursor *cursor, *another;
    struct machine other;
    struct hti_bytes all = {};
    ht_bytes before;
    char key[32];
    size_t len = 1;
    unsigned i = 0;

    fill(300);
    before = machine_snapshot(m.kv, 1 << 20);
    CHECK_OK(hts_kv_snapshot_open(m.kv, &cursor));
    CHECK_OK(hts_kv_snapshot_open(m.kv, &another));
    while (len > 0) {
        uint8_t *at = hti_bytes_add(&all, 256);

        CHECK_OK(hts_kv_snapshot_read(m.kv, cursor, at, 256, &len));
        all.len -= 256 - len;
        m.sequence++;
        snprintf(key, sizeof(key), "key-%u", (i * 37) % 300);
        if (i % 3 == 0) {
            (void)machine_del(&m, key);
            m.sequence++;
            machine_put(&m, key, "anew");
        } else if (i % 3 == 1) {
            (void)machine_del(&m, key);
        } else {
            snprintf(key, sizeof(key), "new-%u", i);
            machine_put(&m, key, "new");
            (void)machine_del(&m, "new-2");
        }
        i++;
    }
    hts_kv_snapshot_close(m.kv, cursor);
    CHECK(i > 20);
    CHECK(all.len == before.len);
    CHECK(memcmp(all.data, before.data, all.len) == 0);
    /* A second cursor shows the same, although it is read only now. */
    memset(all.data, 0, all.len);
    CHECK_OK(hts_kv_snapshot_read(m.kv, another, all.data, all.len, &len));
    CHECK(len == before.len && memcmp(all.data, before.data, len) == 0);
    hts_kv_clear(m.kv);
    CHECK_ERR(hts_kv_snapshot_read(m.kv, another, all.data, all.len, &len),
              HT_ECANCELLED);
    hts_kv_snapshot_close(m.kv, another);
    machine_start(&other);
    CHECK_OK(machine_restore(other.kv, before, 1000));
    CHECK(other.kv->map.count == 300);
    machine_end(&other);
    hti_bytes_fini(&all);
    free((void *)(uintptr_t)before.data);
}

/* Leases are written as they were at the start, too. */
TEST(test_snapshot_while_leases_change)
{
    struct hts_kv_cursor *cursor;
    uint64_t leases[100];
    ht_bytes before;
    size_t at = 0, len;
    uint8_t piece[8];

    for (size_t i = 0; i < 100; i++) {
        leases[i] = machine_grant(&m, 9000);
    }
    put_tied("tied", leases[99], 0);
    before = machine_snapshot(m.kv, 1 << 20);
    CHECK_OK(hts_kv_snapshot_open(m.kv, &cursor));
    for (size_t i = 0; at < before.len; i++, at += len) {
        m.time_ms++;
        (i % 2 == 0 ? machine_revoke
                    : machine_keep_alive)(&m, leases[99 - i % 100]);
        (void)machine_grant(&m, 9000);
        CHECK_OK(hts_kv_snapshot_read(m.kv, cursor, piece, 8, &len));
        CHECK(len > 0 && at + len <= before.len);
        CHECK(memcmp(piece, (const uint8_t *)before.data + at, len) == 0);
    }
    hts_kv_snapshot_close(m.kv, cursor);
    free((void *)(uintptr_t)before.data);
}

/* A step that looked beyond the key that it returns would do the work of later
 * steps, again and again.  Here that would crash: the last key has no version
 * until the scan has come to it. */
TEST(test_a_scan_does_not_look_ahead)
{
    static const char *const old[] = {"b", "d", "f", "h"};
    struct hts_kv_map *map = &m.kv->map;
    struct hts_kv_version *hidden;
    struct hts_kv_item *last;
    struct hts_kv_scan scan;

    for (size_t i = 0; i < 4; i++) {
        machine_put(&m, old[i], "old");
    }
    hts_kv_scan_begin(map, &scan, m.kv->revision);
    machine_put(&m, "a", "created");
    machine_put(&m, "b", "written");
    machine_put(&m, "c", "created");
    CHECK(machine_del(&m, "d") == 1 && machine_del(&m, "f") == 1);
    machine_put(&m, "f", "created again");
    machine_put(&m, "g", "created");
    last = hts_kv_map_find(map, "h", 1);
    hidden = last->now;
    for (size_t i = 0; i < 4; i++) {
        const struct hts_kv_version *next;

        last->now = i < 3 ? NULL : hidden;
        next = hts_kv_scan_next(map, &scan);
        assert_string_equal(next->bytes, old[i]);
        assert_string_equal(hts_kv_version_value(next), "old");
    }
    CHECK(hts_kv_scan_next(map, &scan) == NULL);
    hts_kv_scan_end(map, &scan);
}

TEST(test_broken_snapshots_are_refused)
{
    struct machine other;
    ht_bytes good;

    fill(20);
    good = machine_snapshot(m.kv, 4096);
    machine_start(&other);
    for (size_t len = 1; len < good.len; len++) {
        CHECK_ERR(machine_restore(other.kv, (ht_bytes){good.data, len}, 64),
                  HT_EPROTO);
    }
    CHECK_OK(machine_restore(other.kv, good, 64));
    CHECK_OK(machine_restore(other.kv, (ht_bytes){NULL, 0}, 64));
    CHECK(other.kv->map.count == 0 && other.kv->revision == 0);
    machine_end(&other);
    free((void *)(uintptr_t)good.data);
}

CHECK_MAIN(setup, teardown)
