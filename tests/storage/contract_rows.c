/* SPDX-License-Identifier: Apache-2.0 */
/* contract_rows.c - what every storage with rows must do (hte_rows_storage). */
#include "tests/storage/contract.h"

/* Returns whether the storage has reported a finished clearing. */
static bool write_rows(struct request write, ht_bytes changes, ht_err expected)
{
    write.changes = changes;
    request_begin(&write);
    check_written(&write, expected);
    free_records(&write);
    return write.count > 0;
}

/* The caller must free the list. */
static struct hti_bytes list_of(const struct hte_row *changes)
{
    struct hti_bytes list = {};

    for (; changes->key != NULL; changes++) {
        hte_row_add(&list, *changes);
    }
    return list;
}

bool check_changes(struct request write,
                   ht_err expected,
                   const struct hte_row *changes)
{
    struct hti_bytes list = list_of(changes);
    bool is_cleared =
        write_rows(write, (ht_bytes){list.data, list.len}, expected);

    hti_bytes_fini(&list);
    return is_cleared;
}

void check_concurrent_changes(ht_entity_shard shard,
                              const struct rows_case *cases,
                              size_t count)
{
    struct request writes[8];
    struct hti_bytes lists[8];

    CHECK(count <= 8);
    for (size_t i = 0; i < count; i++) {
        CHANGE(write_of(shard, cases[i].id, 1, ""), HT_OK, PUT("a", "1"),
               PUT("b", "1"));
    }
    for (size_t i = 0; i < count; i++) {
        lists[i] = list_of(cases[i].changes);
        writes[i] =
            write_of(shard, cases[i].id, cases[i].err == HT_OK ? 2 : 3, "");
        writes[i].changes = (ht_bytes){lists[i].data, lists[i].len};
        request_begin(&writes[i]);
    }
    for (size_t i = 0; i < count; i++) {
        check_written(&writes[i], cases[i].err);
        free_records(&writes[i]);
        hti_bytes_fini(&lists[i]);
    }
    for (size_t i = 0; i < count; i++) {
        check_rows(shard, cases[i].id, ALL_ROWS, cases[i].rows);
    }
}

static void read_rows(struct request *read,
                      ht_entity_shard shard,
                      const char *id,
                      struct hte_range range)
{
    *read = (struct request){
        .kind = ROWS, .shard = shard, .record.id = id, .range = range};
    request_begin(read);
    CHECK_OK(request_end(read));
}

void check_rows(ht_entity_shard shard,
                const char *id,
                struct hte_range range,
                const char *expected)
{
    struct hti_bytes text = {};
    struct request read;

    read_rows(&read, shard, id, range);
    for (size_t i = 0; i < read.count; i++) {
        hti_bytes_put(&text, read.records[i].id, strlen(read.records[i].id));
        hti_put_u8(&text, '=');
        if (read.records[i].data.len > 0) {
            hti_bytes_put(&text, read.records[i].data.data,
                          read.records[i].data.len);
        }
        hti_put_u8(&text, i + 1 == read.count && read.records[i].number != 0
                              ? '+'
                              : ' ');
    }
    hti_put_u8(&text, 0);
    assert_string_equal(text.data, expected);
    hti_bytes_fini(&text);
    free_records(&read);
}

static void test_rows_are_read_in_both_directions(void **)
{
    static const struct {
        struct hte_range range;
        const char *expected;
    } reads[] = {
        {{"", "", 9, false}, "Z=0 a=1 b=2 bz=3 b\xc3\xa4=4 c= "},
        {{"", "", 2, true}, "c= b\xc3\xa4=4+"},
        {{"", "a", 1, false}, "b=2+"},
        {{"", "b", 2, true}, "a=1 Z=0 "},
        {{"b", "Z", 3, false}, "b=2 bz=3 b\xc3\xa4=4 "},
        {{"b", "b", 1, false}, "bz=3+"},
        {{"b", "z", 9, true}, "b\xc3\xa4=4 bz=3 b=2 "},
        {{"b", "c", 9, false}, ""},
        {{"b", "b", 9, true}, ""},
    };
    ht_entity_shard shard = new_shard(), other = shard;

    other.type = OTHER_TYPE;
    CHANGE(write_of(shard, "r.", 1, ""), HT_OK, PUT("a", "before"));
    CHANGE(write_of(shard, "r0", 1, ""), HT_OK, PUT("a", "after"));
    CHANGE(write_of(shard, "r", 1, ""), HT_OK, PUT("c", ""),
           PUT("b\xc3\xa4", "4"), PUT("bz", "3"), PUT("b", "2"), PUT("a", "1"),
           PUT("Z", "0"));
    for (size_t i = 0; i < sizeof(reads) / sizeof(reads[0]); i++) {
        check_rows(shard, "r", reads[i].range, reads[i].expected);
    }
    check_rows(other, "r", ALL_ROWS, "");
    CHANGE(write_of(shard, "r", 2, ""), HT_OK, CLEAR(""));
    check_rows(shard, "r", ALL_ROWS, "");
    check_rows(shard, "r0", ALL_ROWS, "a=after ");
}

static void test_changes_take_effect_in_their_order(void **)
{
    ht_entity_shard shard = new_shard();

    CHANGE(write_of(shard, "order", 1, ""), HT_OK, PUT("a", "0"), PUT("a", "1"),
           PUT("ab", "1"), PUT("b", "1"), PUT("c1", "1"));
    CHANGE(write_of(shard, "order", 2, ""), HT_OK, PUT("a", "2"), DELETE("a"),
           DELETE("b"), PUT("b", "2"), PUT("c1", "2"), PUT("c2", "2"),
           CLEAR("c"));
    check_rows(shard, "order", ALL_ROWS, "ab=1 b=2 ");
}

static void test_rows_change_only_with_their_record(void **)
{
    ht_entity_shard shard = new_shard();

    CHANGE(piece_of(shard, "fenced", 1, 0, "a"), HT_OK, PUT("a", "1"),
           PUT("x", ""));
    CHANGE(piece_of(shard, "fenced", 1, 1, "b"), HT_OK, PUT("b", "1"),
           DELETE("x"));
    CHANGE(piece_of(shard, "fenced", 1, 1, "b"), HT_EEXIST, PUT("b", "late"));
    CHANGE(write_of(shard, "fenced", 1, "a"), HT_EEXIST, CLEAR(""));
    CHANGE(write_of(shard, "fenced", 3, "gap"), HT_EDENIED, DELETE("a"));
    (void)taken_over(shard);
    CHANGE(piece_of(shard, "fenced", 1, 2, "c"), HT_EDENIED, PUT("c", "old"));
    CHANGE(write_of(shard, "unfenced", 1, "a"), HT_EDENIED, PUT("a", "old"));
    check_rows(shard, "fenced", ALL_ROWS, "a=1 b=1 ");
    check_rows(shard, "unfenced", ALL_ROWS, "");
}

static void test_concurrent_writes_change_only_their_own_rows(void **)
{
    static const struct rows_case cases[] = {
        {"c0", {PUT("c", "0")}, HT_OK, "a=1 b=1 c=0 "},
        {"c1",
         {PUT("b", "x"), PUT("a", "2"), PUT("b", "2")},
         HT_OK,
         "a=2 b=2 "},
        {"c2",
         {PUT("c", "x"), DELETE("a"), CLEAR("b")},
         HT_EDENIED,
         "a=1 b=1 "},
        {"c3", {DELETE("b"), PUT("c", "x"), DELETE("c")}, HT_OK, "a=1 "},
        {"c4", {PUT("ab", "x"), PUT("c", "4"), CLEAR("a")}, HT_OK, "b=1 c=4 "},
        {"c5", {DELETE("a"), PUT("a", "5")}, HT_OK, "a=5 b=1 "},
    };

    check_concurrent_changes(new_shard(), cases,
                             sizeof(cases) / sizeof(cases[0]));
}

static void test_a_clearing_says_when_it_is_finished(void **)
{
    ht_entity_shard shard = new_shard();
    uint64_t number = 0;
    char key[16];

    for (int write = 0; write < 20; write++) {
        struct hti_bytes list = {};

        for (int i = 0; i < HTE_ROWS_WRITE_MAX; i++) {
            (void)snprintf(key, sizeof(key), "k%d.%d", write, i);
            hte_row_add(&list, (struct hte_row)PUT(key, "v"));
        }
        (void)write_rows(write_of(shard, "long", ++number, ""),
                         (ht_bytes){list.data, list.len}, HT_OK);
        hti_bytes_fini(&list);
    }
    while (!CHANGE(write_of(shard, "long", ++number, ""), HT_OK,
                   PUT("l", "stays"), CLEAR("k"))) {
        CHECK(number < 30);
    }
    check_rows(shard, "long", ALL_ROWS, "l=stays ");
}

static void test_any_key_and_any_value(void **)
{
    static char longest[HT_ENTITY_KEY_MAX + 1], id[251];
    static uint8_t bytes[760 << 10];
    const char *keys[] = {
        "'); --", "\"],[\\", "NULL", " \n",
        "%",      "_",       "../",  memset(longest, 'x', HT_ENTITY_KEY_MAX)};
    ht_entity_shard shard = new_shard();
    struct request read;

    memset(id, 'r', sizeof(id) - 1);
    for (size_t i = 0; i < sizeof(bytes); i++) {
        bytes[i] = (uint8_t)(i + i / 251);
    }
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        struct request write = write_of(shard, id, i + 1, "");

        write.record.data = (ht_bytes){bytes, sizeof(bytes)};
        CHANGE(write, HT_OK, {HTE_ROW_PUT, keys[i], write.record.data});
        read_rows(&read, shard, id, (struct hte_range){keys[i], "", 9, i % 2});
        assert_int_equal(read.count, 1);
        assert_string_equal(read.records->id, keys[i]);
        CHECK(hti_bytes_equal(read.records->data, write.record.data));
        free_records(&read);
    }
    read_rows(&read, shard, id, ALL_ROWS);
    assert_in_range(read.count, 1, 2);
    CHECK(read.records[read.count - 1].number != 0);
    free_records(&read);
}

int contract_run_rows(const char *name)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rows_are_read_in_both_directions),
        cmocka_unit_test(test_changes_take_effect_in_their_order),
        cmocka_unit_test(test_rows_change_only_with_their_record),
        cmocka_unit_test(test_concurrent_writes_change_only_their_own_rows),
        cmocka_unit_test(test_a_clearing_says_when_it_is_finished),
        cmocka_unit_test(test_any_key_and_any_value),
    };

    return cmocka_run_group_tests_name(name, tests, NULL, NULL);
}
