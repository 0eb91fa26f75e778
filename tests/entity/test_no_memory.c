/* SPDX-License-Identifier: Apache-2.0 */
/* A host runs out of memory while it loads a sound record, or packs one.  The
 * linker passes the calls of three functions through this file. */
#include <errno.h>

#include "tests/entity/fixture.h"

/* No other block of the test is as large as the state. */
#define STATE_BYTES 77777

/* Each of these makes one allocation fail, and is then cleared. */
static bool fails_unpacking, fails_copying, fails_packing;

void *__real_realloc(void *block, size_t size);
void *__wrap_realloc(void *block, size_t size);
void *__real_reallocarray(void *block, size_t count, size_t size);
void *__wrap_reallocarray(void *block, size_t count, size_t size);
ProtobufCMessage *
__real_protobuf_c_message_unpack(const ProtobufCMessageDescriptor *type,
                                 ProtobufCAllocator *allocator,
                                 size_t len,
                                 const uint8_t *data);
ProtobufCMessage *
__wrap_protobuf_c_message_unpack(const ProtobufCMessageDescriptor *type,
                                 ProtobufCAllocator *allocator,
                                 size_t len,
                                 const uint8_t *data);

static void *fail_once(bool *fails)
{
    *fails = false;
    errno = ENOMEM;
    return NULL;
}

void *__wrap_realloc(void *block, size_t size)
{
    return fails_copying && size == STATE_BYTES + 1
               ? fail_once(&fails_copying)
               : __real_realloc(block, size);
}

/* A write already counts as in flight while it is being packed. */
void *__wrap_reallocarray(void *block, size_t count, size_t size)
{
    return fails_packing && count > STATE_BYTES &&
                   world.nodes[0].manager->types->io->count > 0
               ? fail_once(&fails_packing)
               : __real_reallocarray(block, count, size);
}

ProtobufCMessage *
__wrap_protobuf_c_message_unpack(const ProtobufCMessageDescriptor *type,
                                 ProtobufCAllocator *allocator,
                                 size_t len,
                                 const uint8_t *data)
{
    return fails_unpacking && type == &hardtack__hub__record__descriptor
               ? fail_once(&fails_unpacking)
               : __real_protobuf_c_message_unpack(type, allocator, len, data);
}

/* Stores a diary with one entry, without waking it. */
static void start_with_a_record(void)
{
    static uint8_t ballast[STATE_BYTES], packed[STATE_BYTES];
    Stored record = HARDTACK__HUB__RECORD__INIT;
    Book book = DIARY__BOOK__INIT;
    uint32_t entry = 7;

    prepare(1);
    world.type.storage = &way_storage;
    world_start();
    book.entries = &entry;
    book.n_entries = 1;
    book.ballast = (ProtobufCBinaryData){STATE_BYTES, ballast};
    book.ballast.len -= diary__book__get_packed_size(&book) - STATE_BYTES;
    record.state =
        (ProtobufCBinaryData){diary__book__pack(&book, packed), packed};
    way_put_record(A, &record.base);
    watch_log("HT-ENTITY-STORAGE");
}

static void check_loaded_after(bool *fails)
{
    start_with_a_record();
    *fails = true;
    assert_int_equal(count_of(0, A), 1);
    CHECK(!*fails && strstr(watched.last, "ENOMEM") != NULL);
}

TEST(test_a_record_that_is_not_unpacked_is_read_again)
{
    check_loaded_after(&fails_unpacking);
}

TEST(test_a_record_that_is_half_copied_is_read_again)
{
    check_loaded_after(&fails_copying);
}

TEST(test_an_inspection_names_the_lack_of_memory)
{
    start_with_a_record();
    fails_unpacking = true;
    CHECK(CALL(0,
               MESSAGE(Hardtack__Entity__StateRequest,
                       hardtack__entity__state_request, .name = TEXT(A)),
               HT_ENTITIES, .method = "State") != HT_OK);
    CHECK(strstr(last->reason, ht_strerror(HT_ENOMEM)) != NULL);
}

/* Nothing was sent, so the refusal that follows is definite. */
TEST(test_a_write_that_is_not_packed_is_not_in_doubt)
{
    uint64_t token;

    start_with_a_record();
    assert_int_equal(count_of(0, A), 1);
    token = last->page.token;
    world.refuses_ms = UINT64_MAX;
    world.refusal = HT_ENOSPC;
    fails_packing = true;
    CHECK(CALL(0, DEED(.entry = 8), A) == HT_EOVERLOAD && !fails_packing);
    assert_int_equal(count_of(0, A), 1);
    CHECK(last->page.token == token);
}

CHECK_MAIN(NULL, finish)
