/* SPDX-License-Identifier: Apache-2.0 */
/* Random writes, and an observer that follows them slower or faster.  It gets
 * each change once and in order, and after a gap the difference. */
#include "addons/store/kv/client/sync.h"
#include "addons/store/kv/state/changes.h"
#include "addons/store/kv/state/turn.h"
#include "tests/kv/machine.h"

#define KEYS  16u
#define STEPS 3000u

static struct machine m;
static uint64_t random_state;

/* What the follower knows, by what he was sync. */
static struct {
    struct hts_kv_sync sync;
    uint64_t revisions[KEYS]; /* 0: there is no such key */
    char values[KEYS][24];
    uint64_t revision; /* of the last event */
    unsigned events, current;
} f;

static unsigned draw(unsigned below)
{
    random_state = random_state * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(random_state >> 33) % below;
}

static const char *key_name(unsigned i)
{
    static char name[16];

    snprintf(name, sizeof(name), "%s%02u", i % 4 == 3 ? "other/" : "k/", i);
    return name;
}

static void on_event(void *, const ht_kv_event *event)
{
    unsigned i;

    f.events++;
    if (event->kind == HT_KV_CURRENT) {
        f.current++;
        return;
    }
    CHECK(strncmp(event->key, "k/", 2) == 0);
    i = (unsigned)atoi(event->key + 2);
    if (event->kind == HT_KV_GONE) {
        CHECK(f.revisions[i] != 0);
        f.revisions[i] = 0;
        return;
    }
    CHECK(event->kind == HT_KV_PUT);
    CHECK(event->value.revision > f.revisions[i] ||
          strcmp(event->value.data, f.values[i]) != 0);
    CHECK(event->value.revision >= f.revisions[i]);
    f.revisions[i] = event->value.revision;
    snprintf(f.values[i], sizeof(f.values[i]), "%s",
             (const char *)event->value.data);
}

static void write_something(void)
{
    char text[24];
    ht_kv_txn txn = HT_KV_TXN_INIT;
    TxnRequest *request;

    if (draw(8) == 0) {
        hardtack__kv__del_reply__free_unpacked(
            machine_del_prefix(&m, draw(2) == 0 ? "k/0" : "k/"), NULL);
        return;
    }
    /* Steps of a transaction may be about the same key. */
    for (unsigned i = 0; i <= draw(4); i++) {
        const char *key = key_name(draw(draw(2) == 0 ? 2 : KEYS));

        snprintf(text, sizeof(text), "%u.%u", draw(1000000), i);
        if (draw(3) == 0) {
            ht_kv_txn_del(&txn, key);
        } else {
            ht_kv_txn_put(&txn, key, text, strlen(text), NULL);
        }
    }
    CHECK_OK(txn.err);
    request = hardtack__kv__txn_request__unpack(NULL, txn.len, txn.data);
    CHECK(request != NULL);
    hardtack__kv__txn_reply__free_unpacked(machine_txn(&m, request), NULL);
    hardtack__kv__txn_request__free_unpacked(request, NULL);
    ht_kv_txn_fini(&txn);
}

/* Answers a request for changes, a few at a time.  Returns false if they are no
 * longer kept. */
static bool take_changes(const ChangesRequest *request)
{
    const struct hts_kv_filter filter = {
        .by_prefix =
            request->what_case == HARDTACK__KV__CHANGES_REQUEST__WHAT_PREFIX,
        .len = (uint16_t)strlen(request->key),
        .key = request->key,
    };
    ChangesReply reply = HARDTACK__KV__CHANGES_REPLY__INIT;
    struct hts_kv_changes changes;
    struct hts_kv_turn turn;
    bool kept;

    CHECK_OK(hts_kv_turn_begin(&turn, m.kv));
    kept = hts_kv_changes(&turn, &filter, request->from_revision, 1 + draw(4),
                          &changes) == HT_OK;
    if (kept) {
        reply.events = changes.events;
        reply.n_events = changes.count;
        reply.next_revision = changes.next;
        (void)hts_kv_sync_reply(&f.sync, &reply.base);
    }
    hts_kv_turn_end(&turn);
    return kept;
}

static void follow(void)
{
    RangeRequest range;
    ChangesRequest changes;

    if (strcmp(hts_kv_sync_request(&f.sync, &range, &changes), "Range") == 0) {
        RangeReply *page;

        range.limit = range.limit > 1 ? 1 + draw(4) : 1;
        page = machine_range(&m, &range);
        CHECK(hts_kv_sync_reply(&f.sync, &page->base));
        hardtack__kv__range_reply__free_unpacked(page, NULL);
    } else if (!take_changes(&changes)) {
        hts_kv_sync_restart(&f.sync);
    }
}

/* Follows to the end.  Then the observer must know what the store has. */
static void compare(bool (*wanted)(unsigned key))
{
    while (f.sync.state != HTI_KV_FOLLOWING || f.sync.next <= m.kv->revision) {
        follow();
    }
    for (unsigned i = 0; i < KEYS; i++) {
        const char *text = machine_get(&m, key_name(i));

        CHECK((f.revisions[i] != 0) == (text != NULL && wanted(i)));
        if (f.revisions[i] != 0) {
            assert_string_equal(f.values[i], text);
        }
    }
}

static bool below_k(unsigned key)
{
    return key % 4 != 3;
}

static bool is_first(unsigned key)
{
    return key == 0;
}

static void start(uint64_t seed, size_t history, const char *what, bool prefix)
{
    random_state = seed;
    machine_start(&m);
    m.kv->history.count_max = history;
    memset(&f, 0, sizeof(f));
    CHECK_OK(hts_kv_sync_init(&f.sync, what, prefix));
    f.sync.on_event = on_event;
}

static void end(void)
{
    hts_kv_sync_fini(&f.sync);
    machine_end(&m);
}

TEST(test_follows)
{
    unsigned gaps = 0;

    for (uint64_t seed = 1; seed <= 20; seed++) {
        bool all = seed % 4 != 0;

        start(seed, 24, all ? "k/" : "k/00", all);
        for (unsigned step = 0; step < STEPS; step++) {
            /* Sometimes it sleeps until its changes are no longer kept. */
            if (draw(2) == 0 && step % 500 > 100) {
                follow();
            } else {
                write_something();
            }
            if (draw(100) == 0) {
                compare(all ? below_k : is_first);
            }
        }
        compare(all ? below_k : is_first);
        gaps += f.current - 1;
        end();
    }
    CHECK(gaps > 20);
}

/* Without a gap it gets every change. */
TEST(test_each_change_once)
{
    unsigned changes = 0;

    start(7, HTS_KV_HISTORY_MAX, "k/", true);
    machine_put(&m, "k/00", "before");
    follow();
    CHECK(f.events == 2 && f.current == 1);
    for (unsigned i = 0; i < 500; i++) {
        machine_put(&m, "k/01", i % 2 == 0 ? "a" : "b");
        changes += 1 + (unsigned)machine_del(&m, "k/02");
        machine_put(&m, "k/02", "c");
        changes++;
        if (draw(3) == 0) {
            follow();
        }
    }
    compare(below_k);
    CHECK(f.events == 2 + changes && f.current == 1);
    end();
}

/* A store is restored from a backup: later writes are undone. */
TEST(test_restored)
{
    ht_bytes backup;

    start(9, HTS_KV_HISTORY_MAX, "k/", true);
    machine_found(&m, 1, 0);
    machine_put(&m, "k/00", "kept");
    machine_put(&m, "k/01", "old");
    backup = machine_snapshot(m.kv, 4096);
    machine_put(&m, "k/01", "new");
    machine_put(&m, "k/02", "lost");
    compare(below_k);
    CHECK_OK(machine_restore(m.kv, backup, 4096));
    free((void *)(uintptr_t)backup.data);
    machine_found(&m, 2, 1000);
    f.revisions[1] = 0; /* this once, it goes back */
    compare(below_k);
    CHECK(f.current == 2);
    assert_string_equal(f.values[1], "old");
    end();
}

CHECK_MAIN(NULL, NULL)
