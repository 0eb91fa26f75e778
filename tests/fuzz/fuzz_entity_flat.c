/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_entity_flat.c - compares the entity manager's decoder with protobuf-c.
 * They differ on odd encodings, such as a key of more than five bytes.  But if
 * both accept a message they must agree, and all that protobuf-c packs must be
 * accepted. */
#include <assert.h>

#include "addons/entity/base/flat.h"
#include "addons/entity/manager.h"
#include "proto/pb.h"
#include "tests/fuzz/fuzz.h"

static void *read_flat(const ProtobufCMessageDescriptor *type, ht_reply reply)
{
    ht_reader reader = ht_reader_reply(&reply);

    return hte_read_flat(&reader, type);
}

static void expect_packed(const ProtobufCMessage *message, const ht_args *as)
{
    ht_args args = HT_REPLY_INIT;

    ht_args_message(&args, message);
    assert(args.err == HT_OK && args.len == as->len &&
           memcmp(args.data, as->data, as->len) == 0);
    ht_args_fini(&args);
}

static void compare(const ProtobufCMessageDescriptor *type, ht_reply reply)
{
    ht_reader reader = ht_reader_reply(&reply);
    ProtobufCMessage *whole = ht_read_message(&reader, type);
    ProtobufCMessage *flat = read_flat(type, reply);
    ht_args known = HT_REPLY_INIT;

    if (whole != NULL) {
        unsigned unknown = whole->n_unknown_fields;

        whole->n_unknown_fields = 0;
        ht_args_message(&known, whole);
        whole->n_unknown_fields = unknown;
        if (flat == NULL) {
            flat = read_flat(type,
                             (ht_reply){.data = known.data, .len = known.len});
        }
        expect_packed(flat, &known);
    }
    hti_free(flat);
    ht_args_fini(&known);
    protobuf_c_message_free_unpacked(whole, NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    size_t len = hti_pb_varint_size(size) + size;
    uint8_t *delimited = malloc(len);
    const ht_reply reply = {.data = delimited, .len = len};

    assert(delimited != NULL);
    memcpy(hti_pb_put_varint(delimited, size), data, size);
    compare(&hardtack__hub__request__descriptor, reply);
    compare(&hardtack__hub__reply__descriptor, reply);
    free(delimited);
    return 0;
}
