/* SPDX-License-Identifier: Apache-2.0 */
/* run.c - decides which casts share a frame; see run.h. */
#include "cluster/outbox/run.h"

#include <string.h>

static inline bool same(ht_bytes a, ht_bytes b)
{
    return a.len == b.len && (a.len == 0 || memcmp(a.data, b.data, a.len) == 0);
}

/* These fields are also sent if they are present but empty. */
static inline bool same_optional(ht_bytes a, ht_bytes b)
{
    return a.data != NULL && b.data != NULL ? same(a, b) : a.data == b.data;
}

bool hti_run_takes(struct hti_run *run, const struct hti_wire_cast *cast)
{
    const struct hti_wire_cast *first = &run->first;

    if (cast->to != first->to || cast->from != first->from ||
        !same(cast->variant, first->variant) ||
        !same_optional(cast->to_name, first->to_name) ||
        !same_optional(cast->metadata, first->metadata)) {
        return false;
    }
    if (run->frame->len + hti_run_item_size(cast->what) > run->capacity ||
        run->frame->joined == UINT8_MAX) {
        run->next_capacity = 2 * (size_t)run->frame->len;
        return false;
    }
    return true;
}

struct hti_frame *hti_run_begin(struct hti_run *run,
                                const struct hti_wire_cast *cast,
                                uint64_t pair)
{
    size_t room = run->next_capacity != 0 ? run->next_capacity
                                          : 2 * hti_run_item_size(cast->what);
    struct hti_frame *frame = hti_frame_cast_with_room(
        cast, pair, room, HTI_RUN_BYTES_MAX, &run->capacity);
    struct hti_envelope decoded;

    run->next_capacity = 0;
    run->frame = NULL;
    /* The peer will refuse a cast that cannot be decoded. */
    if (frame != NULL &&
        hti_envelope_decode(hti_frame_payload(frame),
                            frame->len - HTI_FRAME_HEAD, &decoded) == HT_OK) {
        frame->grows = true;
        run->first = decoded.u.cast;
        run->frame = frame;
    }
    return frame;
}
