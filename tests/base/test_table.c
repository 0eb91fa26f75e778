/* SPDX-License-Identifier: Apache-2.0 */
/* test_table.c - hash tables keep their entries while they grow in steps. */
#include "base/data/table.h"
#include "tests/lib/check.h"

#define ENTRIES 100000u

static struct entry {
    UT_hash_handle hh;
    unsigned key;
} entries[ENTRIES];

static void add(struct entry **table, struct entry *entry, unsigned key)
{
    entry->key = key;
    HASH_ADD(hh, *table, key, sizeof(key), entry);
    CHECK(hti_in_table(&entry->hh));
}

static struct entry *find(struct entry *table, unsigned key)
{
    struct entry *found;

    HASH_FIND(hh, table, &key, sizeof(key), found);
    return found;
}

TEST(test_a_large_table_grows_in_small_steps)
{
    struct entry *table = NULL;
    unsigned buckets = 0;

    for (unsigned i = 0; i < ENTRIES; i++) {
        add(&table, &entries[i], i);
        CHECK(table->hh.tbl->num_buckets <= buckets + HTI_TABLE_SPLITS_MAX);
        buckets = table->hh.tbl->num_buckets;
        CHECK(find(table, i / 2) == &entries[i / 2]);
        if (i % 8 == 7) {
            HASH_DEL(table, &entries[i / 2]);
        }
    }
    CHECK(buckets > ENTRIES / 5);
    for (unsigned i = 0; i < ENTRIES; i++) {
        bool is_gone = i < ENTRIES / 2 && i % 4 == 3;

        CHECK(find(table, i) == (is_gone ? NULL : &entries[i]));
    }
    HASH_CLEAR(hh, table);
}

TEST(test_equal_keys_do_not_make_a_table_grow_without_end)
{
    struct entry *table = NULL;

    for (unsigned i = 0; i < 100; i++) {
        add(&table, &entries[i], 7);
    }
    CHECK(table->hh.tbl->num_buckets <= 1024);
    HASH_CLEAR(hh, table);
}

CHECK_MAIN(NULL, NULL)
