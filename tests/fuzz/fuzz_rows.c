/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_rows.c - parses the input as a record's backlog and as a read of rows.
 * It also makes a list of changes from the input, and compares the merging and
 * the reordering of that list with applying one change after the other. */
#include <assert.h>
#include <stdlib.h>

#include "addons/entity/base/row_merge.h"
#include "addons/entity/storage/memory_rows.h"
#include "tests/fuzz/fuzz.h"

static ht_bytes view(struct hti_bytes bytes)
{
    return (ht_bytes){bytes.data, bytes.len};
}

static void apply(struct hte_row_tree *tree, ht_bytes changes, size_t count)
{
    struct hte_row row;

    for (ht_bytes one = changes; count-- > 0 && hte_row_next(&changes, &row);
         one = changes) {
        struct hte_row_batch batch;

        one.len -= changes.len;
        if (hte_row_batch_init(&batch, "t", "a", one) != HT_OK) {
            abort();
        }
        hte_row_tree_apply(tree, &batch);
    }
}

struct read {
    struct hte_range range;
    ht_bytes changes;
    struct hti_bytes page;
};

static void
on_page(void *arg, ht_err err, const ht_entity_record *rows, size_t count)
{
    struct read *read = arg;

    assert(err == HT_OK);
    hte_rows_merge(&read->page, &read->range, rows, count, read->changes);
}

/* Returns all pages of the range, after the storage has applied the first
 * `count` of the changes `applied`. */
static struct hti_bytes read_all(struct hte_range range,
                                 ht_bytes applied,
                                 size_t count,
                                 ht_bytes waiting)
{
    struct read read = {.range = range, .changes = waiting};
    char next[HT_ENTITY_KEY_MAX + 1];
    struct hte_row_tree tree = {};
    struct hti_bytes all = {};

    apply(&tree, applied, count);
    for (bool more = true; more; hti_bytes_fini(&read.page)) {
        struct hte_row row;

        more = false;
        hte_row_tree_read(&tree, "t", "a", &read.range, on_page, &read);
        for (ht_bytes rest = view(read.page); hte_row_next(&rest, &row);) {
            more = row.kind == HTE_ROW_MARK;
            if (more) {
                read.range.start = memcpy(next, row.key, strlen(row.key) + 1);
            } else {
                hte_row_add(&all, row);
            }
        }
    }
    hte_row_tree_fini(&tree);
    return all;
}

static void check_equal(struct hti_bytes expected, struct hti_bytes found)
{
    assert(hti_bytes_equal(view(expected), view(found)));
    hti_bytes_fini(&found);
}

static void check(struct hte_range range, ht_bytes changes)
{
    struct hti_bytes expected =
        read_all(range, changes, SIZE_MAX, (ht_bytes){});
    struct hti_bytes selected = {}, reordered = {};

    hte_rows_select(&selected, &range, changes);
    check_equal(expected, read_all(range, changes, hte_rows_count(changes) / 2,
                                   view(selected)));
    (void)hte_rows_removals_first(&reordered, changes);
    check_equal(expected,
                read_all(range, view(reordered), SIZE_MAX, (ht_bytes){}));
    hti_bytes_fini(&selected);
    hti_bytes_fini(&reordered);
    hti_bytes_fini(&expected);
}

/* Each byte is a change of one of a few keys that begin with each other. */
static void check_made(const uint8_t *data, size_t size)
{
    static const char *const keys[] = {"",   "a",   "aa", "aab",
                                       "ab", "a\1", "b",  "b\xc3\xa4"};
    struct hti_bytes changes = {};

    for (size_t i = 2; i < size && i < 32; i++) {
        unsigned key = data[i] % 8;
        unsigned kind =
            key == 0 ? HTE_ROW_CLEAR : HTE_ROW_PUT + data[i] / 8u % 3;

        hte_row_add(
            &changes,
            (struct hte_row){
                kind, keys[key], {&i, kind == HTE_ROW_PUT ? sizeof(i) : 0}});
    }
    assert(hte_rows_are_changes(view(changes)));
    check((struct hte_range){keys[data[0] % 8], keys[data[0] / 8 % 8],
                             1 + data[1] % 4u, data[1] > 127},
          view(changes));
    hti_bytes_fini(&changes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct hte_range range = {"", "", HT_ENTITY_PAGE_MAX, false};
    ht_bytes rest = {data, size};

    if (!hte_range_next(&rest, &range)) {
        rest = (ht_bytes){data, size};
    }
    if (hte_rows_are_changes(rest)) {
        check(range, rest);
    } else if (size > 2) {
        check_made(data, size);
    }
    return 0;
}
