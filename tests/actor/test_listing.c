/* SPDX-License-Identifier: Apache-2.0 */
/* Listing all groups and all names. */
#include <hardtack/layer.h>
#include <stdlib.h>

#include "tests/actor/recorder.h"

static bool is_memory_short;

/* This replaces the function of the C library, with which arrays grow. */
__attribute__((visibility("default"))) void *
reallocarray(void *ptr, size_t nmemb, size_t size)
{
    return is_memory_short || nmemb * size == 0 ? NULL
                                                : realloc(ptr, nmemb * size);
}

static void note_group(const char *scope,
                       const char *group,
                       const ht_ref *refs,
                       size_t count,
                       void *)
{
    note(heard, "%s/%s", scope, group);
    for (size_t i = 0; i < count; i++) {
        note(heard, " %lu", label(refs[i].pid));
    }
    note(heard, "\n");
}

TEST(test_a_listing_without_memory_leaves_nothing_out)
{
    const ht_ref remote[] = {{PEER, 501}, {PEER + 1, 601}, {PEER, 502}};

    CHECK_OK(by_peers(true, "s", "g", remote, 3, false));
    CHECK_OK(ht_group_join(node, "s", "g", spawn()));
    ht_group_each(node, note_group, NULL);
    check_log(heard, "s/g 1 501 502 601\n");
    is_memory_short = true;
    ht_group_each(node, note_group, NULL);
    is_memory_short = false;
    check_log(heard, "s/g 1\ns/g 501 502\ns/g 601\n");
}

#define NAMES 1000

static void set_name(uint64_t number, bool has)
{
    const struct hti_announcer by = announcer(PEER);
    char name[16];

    snprintf(name, sizeof name, "%u", (unsigned)number);
    CHECK_OK(hti_rt_name_remote(node, &by, name, has ? 1 + number : 0));
}

/* At the first name, all names with odd numbers go. */
static bool count_and_remove(const char *node_name, const char *name, void *arg)
{
    unsigned *counts = arg;

    assert_string_equal(node_name, "n@host");
    for (uint64_t i = 1; strcmp(name, "0") == 0 && i < NAMES; i += 2) {
        set_name(i, false);
    }
    counts[strtoul(name, NULL, 10)]++;
    return true;
}

TEST(test_a_scan_finds_each_name_that_stays_once)
{
    unsigned counts[NAMES] = {};

    for (uint64_t i = 0; i < NAMES; i++) {
        set_name(i, true);
    }
    CHECK_OK(ht_name_scan(node, count_and_remove, counts));
    for (size_t i = 0; i < NAMES; i += 2) {
        assert_int_equal(counts[i], 1);
    }
    assert_int_equal(counts[NAMES - 1], 0);
}

/* Each name goes, with the one at which the scan will go on. */
static bool remove_all(const char *, const char *name, void *calls)
{
    (void)name;
    for (uint64_t i = 0; *(unsigned *)calls == 0 && i < NAMES; i++) {
        set_name(i, false);
    }
    ++*(unsigned *)calls;
    return true;
}

TEST(test_a_scan_ends_when_its_names_are_gone)
{
    unsigned calls = 0;

    for (uint64_t i = 0; i < NAMES; i++) {
        set_name(i, true);
    }
    is_memory_short = true;
    CHECK_ERR(ht_name_scan(node, remove_all, &calls), HT_ENOMEM);
    is_memory_short = false;
    CHECK_OK(ht_name_scan(node, remove_all, &calls));
    CHECK(calls > 0 && calls < NAMES);
}

/* Each local name makes way for a new one. */
static bool rename_or_count(const char *node_name, const char *name, void *arg)
{
    static unsigned made;
    char next[16];

    if (strcmp(node_name, "n@host") == 0) {
        ++*(unsigned *)arg;
        return true;
    }
    snprintf(next, sizeof next, "new%u", made++);
    CHECK_OK(ht_unregister(node, name));
    CHECK_OK(ht_register(node, next, actors[0]));
    return true;
}

TEST(test_new_local_names_do_not_keep_a_scan_from_the_remote_ones)
{
    ht_ref a = spawn();
    unsigned count = 0;

    for (unsigned i = 0; i < NAMES; i++) {
        char name[16];

        snprintf(name, sizeof name, "old%u", i);
        CHECK_OK(ht_register(node, name, a));
    }
    set_name(1, true);
    CHECK_OK(ht_name_scan(node, rename_or_count, &count));
    assert_int_equal(count, 1);
}

static bool note_and_leave(const char *group, void *member)
{
    note(heard, "%s ", group);
    CHECK_OK(ht_group_leave(node, "s", group, *(ht_ref *)member));
    return strcmp(group, "c") != 0;
}

TEST(test_a_scan_of_groups_is_sorted_and_may_use_the_node)
{
    ht_ref a = spawn();

    for (const char *letter = "cadb"; *letter != '\0'; letter++) {
        CHECK_OK(ht_group_join(node, "s", (char[]){*letter, '\0'}, a));
    }
    CHECK_OK(ht_group_join(node, "r", "a", a));
    ht_group_scan(node, "s", note_and_leave, &a);
    check_log(heard, "a b c ");
}

TEST(test_a_system_name_is_found_by_the_ref)
{
    const struct hti_announcer by = announcer(PEER);

    CHECK_OK(hti_rt_name_remote(node, &by, "hardtack.x", 501));
    CHECK_OK(hti_rt_name_remote(node, &by, "x", 502));
    CHECK(ht_has_system_name(node, (ht_ref){PEER, 501}));
    CHECK(!ht_has_system_name(node, (ht_ref){PEER, 502}));
    CHECK(!ht_has_system_name(node, (ht_ref){PEER + 1, 501}));
    CHECK(!ht_has_system_name(node, spawn()));
}

CHECK_MAIN(setup, teardown)
