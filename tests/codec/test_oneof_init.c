/* SPDX-License-Identifier: Apache-2.0 */
/* test_oneof_init.c - a oneof is decoded correctly although its type's init
 * function clears only the first member, as it does under GCC 15 and later. */
#include <hardtack/message.h>

#include "proto/unpack.h"
#include "tests/codec/every3.pb-c.h"
#include "tests/lib/check.h"
#include "typed/codec/decode.h"

#define GARBAGE 0xa5

static ProtobufCMessageDescriptor type;
/* An encoded message that has only `pick_bytes`, with the value "x". */
static uint8_t packed[16];
static size_t packed_len;

static void init_partly(ProtobufCMessage *message)
{
    Every3__All *all = (Every3__All *)message;
    const ProtobufCBinaryData before = all->pick_bytes;

    every3__all__init(all);
    all->base.descriptor = &type;
    all->pick_bytes = before;
    all->pick_int32 = 0;
}

static int setup(void **)
{
    Every3__All all = EVERY3__ALL__INIT;
    uint8_t value = 'x';

    type = every3__all__descriptor;
    type.message_init = init_partly;
    all.pick_case = EVERY3__ALL__PICK_PICK_BYTES;
    all.pick_bytes = (ProtobufCBinaryData){1, &value};
    packed_len = every3__all__pack(&all, packed);
    return 0;
}

static void check_value(const Every3__All *all)
{
    assert_non_null(all);
    assert_int_equal(all->pick_case, EVERY3__ALL__PICK_PICK_BYTES);
    assert_int_equal(all->pick_bytes.len, 1);
    assert_int_equal(all->pick_bytes.data[0], 'x');
}

static void *alloc_dirty(void *, size_t size)
{
    return memset(malloc(size), GARBAGE, size);
}

static void free_dirty(void *, void *block)
{
    free(block);
}

TEST(test_protobuf_c_frees_no_garbage)
{
    ProtobufCAllocator dirty = {alloc_dirty, free_dirty, NULL};
    ProtobufCMessage *message = NULL;

    CHECK_OK(
        hti_pb_unpack(&type, (ht_bytes){packed, packed_len}, &dirty, &message));
    check_value((Every3__All *)message);
    protobuf_c_message_free_unpacked(message, &dirty);
}

static void init_with_garbage(ProtobufCMessage *message)
{
    memset(message, GARBAGE, type.sizeof_message);
    init_partly(message);
}

TEST(test_our_decoder_frees_no_garbage_after_a_truncated_member)
{
    ProtobufCMessage *message;

    type.message_init = init_with_garbage;
    assert_null(
        hti_codec_decode(&type, (ht_bytes){packed, packed_len - 1}, 65536));
    message = hti_codec_decode(&type, (ht_bytes){packed, packed_len}, 65536);
    check_value((Every3__All *)message);
    hti_codec_release(message);
}

TEST(test_a_merge_reads_no_garbage)
{
    ProtobufCMessage *from =
        hti_pb_unpack_zeroed(&type, NULL, packed_len, packed);
    Every3__All empty, into;

    init_with_garbage(&empty.base);
    init_with_garbage(&into.base);
    CHECK_OK(ht_message_merge(&into, &empty));
    CHECK_OK(ht_message_merge(&into, from));
    check_value(&into);
    CHECK_OK(ht_message_remove(&into, NULL, HT_ALL));
    protobuf_c_message_free_unpacked(from, NULL);
}

CHECK_MAIN(setup, NULL)
