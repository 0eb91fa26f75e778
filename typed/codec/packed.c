/* SPDX-License-Identifier: Apache-2.0 */
/* packed.c - chooses the size of an encoded message's buffer (packed.h). */
#include "typed/codec/packed.h"

#include <stdlib.h>
#include <sys/param.h>

#include "proto/pb.h"

/* Most messages that do not fit into the struct fit into a block of this size.
 */
#define FIRST_BLOCK_BYTES 8192

static void free_block(struct hti_packed *packed)
{
    if (packed->block != packed->small) {
        free(packed->block);
    }
}

void hti_packed_fini(struct hti_packed *packed)
{
    if (packed->block != packed->small) {
        free(packed->block);
        hti_packed_init(packed, 0, NULL);
    }
}

/* A message that outgrows the first block is measured, and gets one block of
 * its size.  Ever larger blocks would take several times as long, because glibc
 * gives their pages back to the system after each message.  protobuf-c does not
 * count -0.0, so the buffer may have to grow again, and then it doubles. */
static size_t next_capacity(struct hti_packed *packed, size_t needed)
{
    size_t whole;

    if (packed->block == packed->small && needed <= FIRST_BLOCK_BYTES) {
        return FIRST_BLOCK_BYTES;
    }
    if (packed->unmeasured == NULL) {
        return 2 * needed;
    }
    whole = protobuf_c_message_get_packed_size(packed->unmeasured);
    packed->unmeasured = NULL;
    return MAX(whole, needed);
}

uint8_t *hti_packed_grow(struct hti_packed *packed, uint8_t *end, size_t more)
{
    const size_t used = (size_t)(end - packed->data);
    size_t capacity, before;
    uint8_t *block;

    /* The length of a program's `bytes` can be any number. */
    if (more > SIZE_MAX / 4 ||
        (capacity = next_capacity(packed, used + more)) > SIZE_MAX / 4) {
        return NULL;
    }
    before = packed->head + hti_pb_varint_size(capacity + HTI_PACKED_SLACK);
    block = malloc(before + capacity + HTI_PACKED_SLACK);
    if (block == NULL) {
        return NULL;
    }
    memcpy(block + before, packed->data, used);
    free_block(packed);
    packed->block = block;
    packed->data = block + before;
    packed->limit = packed->data + capacity;
    return packed->data + used;
}
