/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/storage/contract.h"

struct subject subject;
static ht_ref user; /* the actor that uses the storage */

/* ---- requests ----------------------------------------------------------- */

static void
on_done(void *arg, ht_err err, const ht_entity_record *records, size_t count)
{
    struct request *request = arg;

    request->err = err;
    request->count = count;
    request->records = count > 0 ? calloc(count, sizeof(*records)) : NULL;
    for (size_t i = 0; i < count; i++) {
        ht_bytes data = records[i].data;

        request->records[i] = records[i];
        request->records[i].id = strdup(records[i].id);
        request->records[i].data.data =
            data.len > 0 ? memcpy(malloc(data.len), data.data, data.len) : NULL;
    }
    request->answers++;
}

void free_records(struct request *request)
{
    for (size_t i = 0; i < request->count; i++) {
        free((void *)request->records[i].id);
        free((void *)request->records[i].data.data);
    }
    free(request->records);
}

/* Shard and record are copies on the stack, because they are only lent. */
static void in_turn(ht_actor *self, void *arg)
{
    const struct request *request = arg;
    const ht_entity_storage *storage = subject.storage;
    ht_entity_shard shard = request->shard;
    ht_entity_record record = request->record;
    void *own = strcmp(shard.type, TYPE) == 0 ? subject.arg : subject.other_arg;

    if (request->changes.len > 0) {
        subject.rows->write(own, self, &shard,
                            &(struct hte_rows_write){record,
                                                     request->kind == APPEND,
                                                     request->changes},
                            on_done, arg);
        return;
    }
    switch (request->kind) {
    case ROWS:
        subject.rows->read(own, self, shard.type, record.id, &request->range,
                           on_done, arg);
        break;
    case OPEN:
        storage->open(own, self, &shard, on_done, arg);
        break;
    case READ:
        storage->read(own, self, &shard, record.id, on_done, arg);
        break;
    case WRITE:
        storage->write(own, self, &shard, &record, on_done, arg);
        break;
    case APPEND:
        storage->append(own, self, &shard, &record, on_done, arg);
        break;
    case DUE:
        storage->due(own, self, &shard, record.due_ms, on_done, arg);
        break;
    case CHECK:
        storage->check(own, self, shard.type, on_done, arg);
        break;
    case REMOVE:
        storage->more->remove(own, self, &shard, &record, on_done, arg);
        break;
    case FORGOTTEN:
        storage->more->forgotten(own, self, &shard, &record, on_done, arg);
        break;
    case LIST:
        storage->list(own, self, shard.type, record.id, (uint32_t)record.number,
                      on_done, arg);
        break;
    }
}

void request_begin(struct request *request)
{
    request->answers = 0;
    CHECK_OK(ht_run_in(subject.node, user, in_turn, NULL, request));
}

static bool is_decided(struct request *request)
{
    if (request->answers == 0) {
        return false;
    }
    assert_int_equal(request->answers, 1);
    if (request->err == HT_OK || request->err == HT_EDENIED ||
        request->err == HT_EEXIST) {
        return true;
    }
    request->repeated = true;
    request_begin(request);
    return false;
}

ht_err request_end(struct request *request)
{
    WAIT_FOR(is_decided(request));
    return request->err;
}

static ht_err run(struct request *request)
{
    request_begin(request);
    return request_end(request);
}

ht_err open_shard(ht_entity_shard shard)
{
    return run(&(struct request){.kind = OPEN, .shard = shard});
}

ht_entity_shard taken_over(ht_entity_shard shard)
{
    shard.token = subject.new_token != NULL ? subject.new_token(&shard)
                                            : shard.token + (1ull << 32);
    CHECK_OK(open_shard(shard));
    return shard;
}

ht_entity_shard new_shard(void)
{
    static uint32_t number;

    return taken_over((ht_entity_shard){TYPE, number++, "epoch", 0});
}

struct request write_of(ht_entity_shard shard,
                        const char *id,
                        uint64_t number,
                        const char *text)
{
    return (struct request){
        .kind = WRITE,
        .shard = shard,
        .record = {.id = id, .number = number, .data = {text, strlen(text)}}};
}

/* A repeated write may find that its first try was done. */
void check_written(struct request *request, ht_err expected)
{
    ht_err err = request_end(request);

    if (!(request->repeated && err == HT_EEXIST && expected == HT_OK)) {
        CHECK_ERR(err, expected);
    }
}

void check_write(struct request request, ht_err expected)
{
    request_begin(&request);
    check_written(&request, expected);
}

static void check_found(struct request *read, const ht_entity_record *expected)
{
    CHECK_OK(request_end(read));
    assert_int_equal(read->count, expected->number != 0);
    if (read->count > 0) {
        assert_int_equal(read->records->number, expected->number);
        assert_int_equal(read->records->due_ms, expected->due_ms);
        assert_int_equal(read->records->data.len, expected->data.len);
        assert_memory_equal(read->records->data.data, expected->data.data,
                            expected->data.len);
    }
    free_records(read);
}

/* A read finds the record of this write. */
static void check_stored(struct request request)
{
    request.kind = READ;
    request_begin(&request);
    check_found(&request, &request.record);
}

void check_read(ht_entity_shard shard,
                const char *id,
                uint64_t number,
                const char *text)
{
    check_stored(write_of(shard, id, number, text));
}

/* ---- records ------------------------------------------------------------ */

static void test_a_read_finds_the_last_write(void **)
{
    ht_entity_shard shard = new_shard();

    check_read(shard, "last", 0, "");
    check_write(write_of(shard, "last", 1, "one"), HT_OK);
    check_write(write_of(shard, "last", 2, "two"), HT_OK);
    check_read(shard, "last", 2, "two");
    check_read(shard, "las", 0, "");
}

static void test_a_late_write_changes_nothing(void **)
{
    ht_entity_shard shard = new_shard();

    check_write(write_of(shard, "late", 1, "one"), HT_OK);
    check_write(write_of(shard, "late", 1, "one"), HT_EEXIST);
    check_write(write_of(shard, "late", 2, ""), HT_OK);
    check_write(write_of(shard, "late", 1, "one"), HT_EEXIST);
    check_read(shard, "late", 2, "");
    check_write(write_of(shard, "late", 3, "three"), HT_OK);
}

static void test_any_id_and_any_bytes(void **)
{
    static uint8_t bytes[900 << 10];
    static char longest[251];
    const char *ids[] = {"'); --",
                         "{\"\\,}",
                         "NULL",
                         "null",
                         " \n",
                         "%",
                         "\xf0\x9f\x8d\xaa",
                         memset(longest, 'x', 250)};
    ht_entity_shard shard = new_shard();

    for (size_t i = 0; i < sizeof(bytes); i++) {
        bytes[i] = (uint8_t)(i + i / 251);
    }
    for (size_t i = 0; i < sizeof(ids) / sizeof(ids[0]); i++) {
        struct request write = write_of(shard, ids[i], 1, "");

        write.record.data = (ht_bytes){bytes, sizeof(bytes) >> (2 * i)};
        check_write(write, HT_OK);
        check_stored(write);
    }
}

static void test_types_are_apart(void **)
{
    ht_entity_shard shard = new_shard(), other = shard;

    other.type = OTHER_TYPE;
    other = taken_over(other);
    check_write(write_of(shard, "both", 1, "mine"), HT_OK);
    check_write(write_of(other, "both", 1, "yours"), HT_OK);
    check_read(shard, "both", 1, "mine");
    check_read(other, "both", 1, "yours");
}

/* ---- owners ------------------------------------------------------------- */

static void test_a_former_owner_cannot_write(void **)
{
    ht_entity_shard old = new_shard(), beside = new_shard(), now;

    check_write(write_of(old, "moved", 1, "old"), HT_OK);
    now = taken_over(old);
    (void)open_shard(old); /* a late one does not take the shard back */
    check_write(write_of(old, "moved", 1, "old"), HT_EDENIED);
    check_write(write_of(old, "moved", 2, "lost"), HT_EDENIED);
    check_write(write_of(old, "unborn", 1, "lost"), HT_EDENIED);
    CHECK_OK(open_shard(now));
    check_read(now, "moved", 1, "old");
    check_read(now, "unborn", 0, "");
    check_write(write_of(now, "moved", 2, "new"), HT_OK);
    check_write(write_of(beside, "beside", 1, "stays"), HT_OK);
}

/* A storage may do them in batches. */
static void test_many_at_once_get_their_own_answers(void **)
{
    enum { COUNT = 300 };
    static struct request requests[COUNT];
    static char ids[COUNT][16];
    ht_entity_shard old = new_shard(), now = taken_over(old);

    for (int i = 0; i < COUNT; i++) {
        snprintf(ids[i], sizeof(ids[i]), "many%d", i);
        requests[i] = write_of(i % 3 != 0 ? now : old, ids[i], 1, ids[i]);
        request_begin(&requests[i]);
    }
    for (int i = 0; i < COUNT; i++) {
        check_written(&requests[i], i % 3 != 0 ? HT_OK : HT_EDENIED);
        requests[i] = write_of(now, ids[i], i % 3 != 0, ids[i]);
        requests[i].kind = READ;
        request_begin(&requests[i]);
    }
    for (int i = 0; i < COUNT; i++) {
        check_found(&requests[i], &requests[i].record);
    }
}

static void test_one_of_several_copies_is_done(void **)
{
    ht_entity_shard shard = new_shard();
    struct request copies[5];
    int done = 0;

    for (int i = 0; i < 5; i++) {
        copies[i] = write_of(shard, "copy", 1, "once");
        request_begin(&copies[i]);
    }
    for (int i = 0; i < 5; i++) {
        done += request_end(&copies[i]) == HT_OK;
    }
    CHECK(done <= 1);
    check_read(shard, "copy", 1, "once");
}

/* ---- what is due -------------------------------------------------------- */

static struct request
due_at(struct request write, uint64_t was_ms, uint64_t due_ms)
{
    write.record.was_due_ms = was_ms;
    write.record.due_ms = due_ms;
    return write;
}

/* expected has one letter for each id. */
static void
check_due(ht_entity_shard shard, uint64_t before_ms, const char *expected)
{
    struct request due = {
        .kind = DUE, .shard = shard, .record.due_ms = before_ms};

    CHECK_OK(run(&due));
    assert_int_equal(due.count, strlen(expected));
    for (size_t i = 0; i < due.count; i++) {
        assert_int_equal(due.records[i].id[0], expected[i]);
    }
    free_records(&due);
}

static void test_due_follows_the_writes(void **)
{
    ht_entity_shard shard = new_shard(), beside = new_shard();

    check_write(due_at(write_of(shard, "a", 1, "x"), 0, 1ull << 41), HT_OK);
    check_write(due_at(write_of(shard, "b", 1, "x"), 0, 100), HT_OK);
    check_write(due_at(write_of(shard, "c", 1, "x"), 0, 9), HT_OK);
    check_write(due_at(write_of(beside, "d", 1, "x"), 0, 9), HT_OK);
    check_stored(due_at(write_of(shard, "b", 1, "x"), 0, 100));
    check_due(shard, UINT64_MAX, "cba");
    check_due(shard, 100, "c");
    check_write(due_at(write_of(shard, "a", 2, "x"), 1ull << 41, 5), HT_OK);
    check_write(due_at(write_of(shard, "b", 2, "y"), 100, 100), HT_OK);
    check_write(due_at(write_of(shard, "c", 2, "x"), 9, 0), HT_OK);
    check_write(due_at(write_of(shard, "c", 1, "x"), 0, 9), HT_EEXIST);
    check_due(taken_over(shard), UINT64_MAX, "ab");
}

static void test_due_returns_only_the_earliest(void **)
{
    enum { COUNT = HT_ENTITY_DUE_MAX + 10 };
    static struct request writes[COUNT];
    static char ids[COUNT][16];
    struct request due = {
        .kind = DUE, .shard = new_shard(), .record.due_ms = 2 * COUNT};

    for (unsigned i = 0; i < COUNT; i++) {
        snprintf(ids[i], sizeof(ids[i]), "due%u", i);
        writes[i] = due_at(write_of(due.shard, ids[i], 1, "x"), 0, COUNT - i);
        request_begin(&writes[i]);
    }
    for (unsigned i = 0; i < COUNT; i++) {
        check_written(&writes[i], HT_OK);
    }
    CHECK_OK(run(&due));
    assert_int_equal(due.count, HT_ENTITY_DUE_MAX);
    for (unsigned i = 0; i < HT_ENTITY_DUE_MAX; i++) {
        assert_int_equal(due.records[i].due_ms, i + 1);
        assert_string_equal(due.records[i].id, ids[COUNT - 1 - i]);
    }
    free_records(&due);
}

/* ---- pieces ------------------------------------------------------------- */

struct request piece_of(ht_entity_shard shard,
                        const char *id,
                        uint64_t number,
                        uint32_t piece,
                        const char *text)
{
    struct request request = write_of(shard, id, number, text);

    request.kind = piece != 0 ? APPEND : WRITE;
    request.record.pieces = piece;
    request.record.appendable = true;
    return request;
}

static struct request replacing(struct request write, uint32_t pieces)
{
    write.record.pieces = pieces;
    return write;
}

/* expected has the first letter of the record, and of each piece. */
static void check_pieces(ht_entity_shard shard,
                         const char *id,
                         const char *expected,
                         uint64_t due_ms)
{
    struct request read = {.kind = READ, .shard = shard, .record.id = id};

    CHECK_OK(run(&read));
    assert_int_equal(read.count, strlen(expected));
    for (size_t i = 0; i < read.count; i++) {
        assert_int_equal(read.records[i].pieces, i);
        assert_memory_equal(read.records[i].data.data, expected + i, 1);
    }
    assert_int_equal(read.records[read.count - 1].due_ms, due_ms);
    free_records(&read);
}

static void test_pieces_are_added_once_and_go_with_their_record(void **)
{
    ht_entity_shard shard = new_shard(), other = shard, now;

    other.type = OTHER_TYPE;
    other = taken_over(other);
    for (uint32_t i = 0; i < 2; i++) {
        check_write(piece_of(shard, "p1", 1, i, "x"), HT_OK);
        check_write(piece_of(other, "p", 1, i, "y"), HT_OK);
    }
    check_write(due_at(piece_of(shard, "p", 1, 0, "a"), 0, 5), HT_OK);
    check_pieces(shard, "p", "a", 5);
    check_write(due_at(piece_of(shard, "p", 1, 1, "b"), 5, 6), HT_OK);
    check_write(due_at(piece_of(shard, "p", 1, 2, "c"), 6, 7), HT_OK);
    check_write(due_at(piece_of(shard, "p", 1, 1, "b"), 5, 6), HT_EEXIST);
    check_write(due_at(piece_of(shard, "p", 1, 0, "a"), 0, 5), HT_EEXIST);
    check_pieces(shard, "p", "abc", 7);
    check_due(shard, 7, "");
    check_due(shard, 8, "p");

    check_write(replacing(due_at(piece_of(shard, "p", 2, 0, "d"), 7, 0), 2),
                HT_OK);
    check_write(piece_of(shard, "p", 2, 1, "e"), HT_OK);
    check_write(due_at(piece_of(shard, "p", 1, 2, "c"), 6, 7), HT_EEXIST);
    check_write(replacing(piece_of(shard, "p", 2, 0, "d"), 2), HT_EEXIST);
    check_write(piece_of(shard, "p", 3, 2, "no such record"), HT_EDENIED);
    now = taken_over(shard);
    check_write(piece_of(shard, "p", 2, 2, "lost"), HT_EDENIED);
    check_pieces(now, "p", "de", 0);
    check_due(now, UINT64_MAX, "");
    check_pieces(now, "p1", "xx", 0);
    check_pieces(other, "p", "yy", 0);
}

static void test_the_most_pieces_with_the_longest_id(void **)
{
    static char expected[HT_ENTITY_PIECES_MAX + 2], id[251];
    static char text[HT_ENTITY_PIECES_BYTES_MAX / HT_ENTITY_PIECES_MAX + 1];
    ht_entity_shard shard = new_shard();

    memset(id, 'p', sizeof(id) - 1);
    for (uint32_t i = 0; i <= HT_ENTITY_PIECES_MAX; i++) {
        expected[i] = (char)('a' + i % 26);
        memset(text, expected[i], sizeof(text) - 1);
        check_write(piece_of(shard, id, 1, i, text), HT_OK);
    }
    check_pieces(shard, id, expected, 0);
    check_write(replacing(piece_of(shard, id, 2, 0, "z"), HT_ENTITY_PIECES_MAX),
                HT_OK);
    check_pieces(shard, id, "z", 0);
}

/* ---- predecessors ------------------------------------------------------- */

/* A host sends such writes after the storage has gone back to a backup. */
static void test_a_record_needs_its_predecessor(void **)
{
    ht_entity_shard shard = new_shard();

    check_write(write_of(shard, "gap", 2, "lost"), HT_EDENIED);
    check_read(shard, "gap", 0, "");
    check_write(write_of(shard, "gap", 1, "one"), HT_OK);
    check_write(due_at(write_of(shard, "gap", 3, "lost"), 0, 5), HT_EDENIED);
    check_read(shard, "gap", 1, "one");
    check_due(shard, UINT64_MAX, "");
    check_write(write_of(shard, "gap", 2, "two"), HT_OK);
}

static void test_pieces_count_as_predecessors(void **)
{
    ht_entity_shard shard = new_shard();

    check_write(piece_of(shard, "holes", 1, 1, "x"), HT_EDENIED);
    check_write(piece_of(shard, "holes", 1, 0, "a"), HT_OK);
    check_write(piece_of(shard, "holes", 1, 2, "x"), HT_EDENIED);
    check_write(piece_of(shard, "holes", 1, 1, "b"), HT_OK);
    check_write(due_at(piece_of(shard, "holes", 1, 3, "x"), 0, 5), HT_EDENIED);
    check_write(piece_of(shard, "holes", 2, 1, "x"), HT_EDENIED);
    check_write(replacing(piece_of(shard, "holes", 2, 0, "x"), 2), HT_EDENIED);
    check_write(replacing(piece_of(shard, "holes", 2, 0, "x"), 0), HT_EDENIED);
    check_pieces(shard, "holes", "ab", 0);
    check_write(replacing(piece_of(shard, "holes", 2, 0, "c"), 1), HT_OK);
    check_pieces(shard, "holes", "c", 0);
}

/* ---- the identity ------------------------------------------------------- */

static void test_a_check_names_the_same_identity_each_time(void **)
{
    struct request first = {.kind = CHECK, .shard.type = TYPE}, second = first;

    CHECK_OK(run(&first));
    check_write(write_of(new_shard(), "checked", 1, "one"), HT_OK);
    CHECK_OK(run(&second));
    assert_in_range(first.count, 1, 2);
    assert_int_equal(first.count, second.count);
    assert_in_range(strlen(first.records->id), 1, HT_ENTITY_IDENTITY_MAX);
    for (size_t i = 0; i < first.count;
         i++) { /* the second is the generation */
        assert_string_equal(first.records[i].id, second.records[i].id);
    }
    free_records(&first);
    free_records(&second);
}

/* expected has the ids, each followed by a space. */
static void check_list(const char *after, uint32_t limit, const char *expected)
{
    struct request list = {.kind = LIST,
                           .shard = {.type = TYPE},
                           .record = {.id = after, .number = limit}};
    char ids[256] = "";

    CHECK_OK(run(&list));
    for (size_t i = 0; i < list.count; i++) {
        (void)snprintf(ids + strlen(ids), sizeof(ids) - strlen(ids), "%s ",
                       list.records[i].id);
    }
    assert_string_equal(ids, expected);
    free_records(&list);
}

/* The ids begin with the greatest character, so they follow those of the other
 * tests. */
#define LAST "\xf4\x8f\xbf\xbd"

static void test_ids_are_listed_in_the_order_of_their_bytes(void **)
{
    ht_entity_shard one = new_shard(), two = new_shard();

    check_write(write_of(one, LAST "b", 1, "x"), HT_OK);
    check_write(write_of(two, LAST "\xc3\xa4", 1, "x"), HT_OK);
    check_write(write_of(two, LAST "a", 1, "x"), HT_OK);
    check_write(write_of(one, LAST "Z", 1, ""), HT_OK);
    check_list(LAST, 2, LAST "Z " LAST "a ");
    check_list(LAST "a", 3, LAST "b " LAST "\xc3\xa4 ");
    check_list(LAST "\xc3\xa4", HT_ENTITY_LIST_MAX, "");
}

void contract_begin(void)
{
    static const ht_behavior idle = {};

    CHECK_OK(
        ht_spawn(subject.node, &(ht_actor_spec){.behavior = &idle}, &user));
}

int contract_run(const char *name)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_read_finds_the_last_write),
        cmocka_unit_test(test_a_late_write_changes_nothing),
        cmocka_unit_test(test_a_record_needs_its_predecessor),
        cmocka_unit_test(test_any_id_and_any_bytes),
        cmocka_unit_test(test_types_are_apart),
        cmocka_unit_test(test_a_former_owner_cannot_write),
        cmocka_unit_test(test_many_at_once_get_their_own_answers),
        cmocka_unit_test(test_one_of_several_copies_is_done),
        cmocka_unit_test(test_due_follows_the_writes),
        cmocka_unit_test(test_due_returns_only_the_earliest),
    };
    const struct CMUnitTest with_append[] = {
        cmocka_unit_test(test_pieces_are_added_once_and_go_with_their_record),
        cmocka_unit_test(test_pieces_count_as_predecessors),
        cmocka_unit_test(test_the_most_pieces_with_the_longest_id),
    };
    const struct CMUnitTest with_check[] = {
        cmocka_unit_test(test_a_check_names_the_same_identity_each_time),
    };
    const struct CMUnitTest with_list[] = {
        cmocka_unit_test(test_ids_are_listed_in_the_order_of_their_bytes),
    };

    contract_begin();
    return cmocka_run_group_tests_name(name, tests, NULL, NULL) +
           contract_run_rows(name) +
           (subject.storage->list != NULL
                ? cmocka_run_group_tests_name(name, with_list, NULL, NULL)
                : 0) +
           (subject.storage->check != NULL
                ? cmocka_run_group_tests_name(name, with_check, NULL, NULL)
                : 0) +
           (subject.storage->append != NULL
                ? cmocka_run_group_tests_name(name, with_append, NULL, NULL)
                : 0);
}
