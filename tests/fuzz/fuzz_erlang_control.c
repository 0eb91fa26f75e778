/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_erlang_control.c - a frame of Erlang that is accepted means the same
 * when it is encoded and decoded again.
 *
 * Input: a frame without its length. */
#include <stdlib.h>

#include "proto/erlang/erlang.h"
#include "tests/fuzz/fuzz.h"

static bool decode(ht_bytes frame, struct hti_erl_control *ret)
{
    struct hti_erl_fragment f;

    return hti_erl_fragment_decode(frame, &f) == HT_OK &&
           hti_erl_control_decode(f.body, f.has_versions, ret) == HT_OK;
}

static bool same_process(const struct hti_erl_process *a,
                         const struct hti_erl_process *b)
{
    return (a->name.data == NULL) == (b->name.data == NULL) &&
           hti_bytes_equal(a->name, b->name) &&
           hti_bytes_equal(a->pid.node, b->pid.node) &&
           a->pid.creation == b->pid.creation && a->pid.pid == b->pid.pid;
}

static bool same(const struct hti_erl_control *a,
                 const struct hti_erl_control *b)
{
    return a->op == b->op && same_process(&a->from, &b->from) &&
           same_process(&a->to, &b->to) &&
           hti_bytes_equal(a->ref.node, b->ref.node) &&
           a->ref.creation == b->ref.creation && a->ref.count == b->ref.count &&
           memcmp(a->ref.words, b->ref.words, sizeof a->ref.words) == 0 &&
           a->number == b->number && hti_bytes_equal(a->module, b->module) &&
           hti_bytes_equal(a->function, b->function) && a->arity == b->arity &&
           hti_bytes_equal(a->payload, b->payload);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct hti_erl_control m, again;
    struct hti_frame *frame;

    if (decode((ht_bytes){data, size}, &m)) {
        frame = hti_erl_frame(&m, size % 2 ? HTI_ERL_FLAG_ALTACT : 0, 0);
        if (frame == NULL ||
            !decode((ht_bytes){frame->bytes + HTI_ERL_LENGTH_BYTES,
                               frame->len - HTI_ERL_LENGTH_BYTES},
                    &again) ||
            !same(&m, &again)) {
            abort();
        }
        hti_frame_free(frame);
    }
    return 0;
}
