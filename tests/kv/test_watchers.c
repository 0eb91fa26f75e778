/* SPDX-License-Identifier: Apache-2.0 */
/* A change wakes exactly the watchers of its key and of its prefixes. */
#include "addons/store/kv/member/watchers.h"
#include "tests/kv/machine.h"

enum { COUNT = 80 };

static struct machine m;
static struct hts_kv_watchers all;
static struct hts_kv_watcher watchers[COUNT];

/* The nth word of three letters: "", "a", "b", "c", "aa", ... */
static char *word(unsigned n, char text[8])
{
    memset(text, 0, 8);
    for (char *at = text; n > 0; n = (n - 1) / 3) {
        *at++ = (char)('a' + (n - 1) % 3);
    }
    return text;
}

static void serve_all(void)
{
    struct hts_kv_watcher *w;

    while ((w = TAILQ_FIRST(&all.due)) != NULL) {
        w->from = m.kv->revision + 1;
        hts_kv_watchers_sleep(&all, w, w->until_ms);
    }
}

static void start(void)
{
    static char keys[COUNT][8];

    machine_start(&m);
    hts_kv_watchers_init(&all);
    for (unsigned i = 0; i < COUNT; i++) {
        const char *key = word(i * i % 61, keys[i]);

        watchers[i] =
            (struct hts_kv_watcher){.filter = {.by_prefix = i % 3 != 2,
                                               .key = key,
                                               .len = (uint16_t)strlen(key)},
                                    .until_ms = 100 + i};
        hts_kv_watchers_add(&all, &watchers[i]);
    }
    hts_kv_watchers_check(&all, m.kv, 0);
    serve_all();
}

TEST(test_changes)
{
    char key[8];

    start();
    for (unsigned n = 1; n < 200; n++) {
        machine_put(&m, word(n, key), "x");
        hts_kv_watchers_check(&all, m.kv, 0);
        for (struct hts_kv_watcher *w = watchers; w < watchers + COUNT; w++) {
            size_t len = w->filter.by_prefix ? w->filter.len : sizeof key;

            CHECK(w->due == (strncmp(w->filter.key, key, len) == 0));
            CHECK(!w->due || w->from == m.kv->revision);
        }
        serve_all();
    }
    machine_end(&m);
}

TEST(test_times_and_gaps)
{
    start();
    hts_kv_watchers_check(&all, m.kv, 110);
    for (unsigned i = 0; i < COUNT; i++) {
        CHECK(watchers[i].due == (i <= 10));
    }
    machine_put(&m, "z", "x");
    hts_kv_history_reset(&m.kv->history, m.kv->revision);
    hts_kv_watchers_check(&all, m.kv, 110);
    for (struct hts_kv_watcher *w = watchers; w < watchers + COUNT; w++) {
        CHECK(w->due && w->from <= m.kv->history.compacted);
        hts_kv_watchers_remove(&all, w);
    }
    CHECK(hts_kv_watchers_first(&all) == NULL);
    machine_end(&m);
}

/* Ids are in no order, so an actor's first watcher changes.  Pid 0: calls. */
TEST(test_the_watchers_of_one_actor)
{
    size_t counts[4] = {};

    hts_kv_watchers_init(&all);
    for (unsigned i = 0; i < COUNT; i++) {
        struct hts_kv_watcher *w = &watchers[i];

        *w = (struct hts_kv_watcher){
            .ref.pid = i % 4, .id = i % 4 != 0 ? 1 + (i + 40) * 37 % 83 : 0};
        hts_kv_watchers_add(&all, w);
        hts_kv_watchers_sleep(&all, w, UINT64_MAX);
        counts[i % 4] += w->id != 0;
        CHECK(hts_kv_watchers_count(&all, w->ref) == counts[i % 4]);
        if (w->id != 0 && i % 3 == 0) {
            hts_kv_watchers_block(&all, w);
        }
    }
    CHECK(hts_kv_watchers_unblock(&all, watchers[2].ref));
    for (unsigned i = 0; i < COUNT; i++) {
        CHECK(watchers[i].due == (i % 4 == 2 && i % 3 == 0));
        hts_kv_watchers_remove(&all, &watchers[i]);
        counts[i % 4] -= watchers[i].id != 0;
        CHECK(hts_kv_watchers_count(&all, watchers[i].ref) == counts[i % 4]);
    }
    CHECK(!hts_kv_watchers_unblock(&all, watchers[1].ref));
}

CHECK_MAIN(NULL, NULL)
