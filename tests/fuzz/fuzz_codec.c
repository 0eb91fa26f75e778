/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_codec.c - typed/codec gives the verdict, the struct and the bytes that
 * protobuf-c gives.  The corpus has inputs on both sides of the limit of depth.
 *
 * Input: a byte for the type, a byte for a smaller budget, the message. */
#include "tests/codec/compare.h"
#include "tests/fuzz/fuzz.h"
#include "typed/codec/decode.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const ProtobufCMessageDescriptor *type;
    ProtobufCMessage *message, *frugal;
    ht_bytes bytes;

    if (size < 2) {
        return 0;
    }
    type = compared_types[data[0] % COMPARED_TYPES];
    bytes = (ht_bytes){data + 2, size - 2};
    message = compare_decoders(type, bytes);
    /* With this budget, the decoder can give up at any of its blocks. */
    frugal = hti_codec_decode(type, bytes, (size_t)data[1] * data[1] / 2);
    if (frugal != NULL) {
        compare_messages(message, frugal);
        protobuf_c_message_free_unpacked(frugal, NULL);
    }
    if (message != NULL) {
        free(compare_encoders(message).data);
        hti_codec_release(message);
    }
    return 0;
}
