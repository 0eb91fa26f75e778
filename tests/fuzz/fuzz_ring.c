/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_ring.c - the other process scribbles on a ring in shared memory between
 * reads and writes.  No copy leaves the ring or its chunks, and until the first
 * scribble the reader gets exactly what was written.
 *
 * Input: steps of five bytes, an operation and a number. */
#include <stdlib.h>
#include <string.h>

#include "node/os/ring.h"
#include "tests/fuzz/fuzz.h"

#define STEPS_MAX 32

/* The chunks have exactly their sizes, so that the sanitizer sees an overrun.
 */
static void copy(struct hti_ring_end *end, uint32_t number, bool is_whole)
{
    struct iovec iov[2] = {{.iov_len = number & 63},
                           {.iov_len = number >> 6 & 511}};
    uint32_t position = end->position;
    bool was_ready = hti_ring_is_ready(end);
    ssize_t n;

    for (size_t i = 0; i < 2; i++) {
        iov[i].iov_base = malloc(iov[i].iov_len);
        for (size_t at = 0; at < iov[i].iov_len; at++) {
            ((uint8_t *)iov[i].iov_base)[at] =
                end->writes ? (uint8_t)position++ : 0;
        }
    }
    position = end->position;
    n = hti_ring_copy(end, iov, 2);
    require(n <= (ssize_t)(iov[0].iov_len + iov[1].iov_len) &&
            n >= (is_whole ? 0 : -1));
    require(n == 0 || was_ready);
    for (size_t i = 0; i < 2; i++) {
        for (size_t at = 0; is_whole && at < iov[i].iov_len && n > 0;
             at++, n--) {
            require(((uint8_t *)iov[i].iov_base)[at] == (uint8_t)position++);
        }
        free(iov[i].iov_base);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct hti_ring ring;
    /* Both the ring's end and the wrap of the positions are near. */
    const uint32_t start = UINT32_MAX - 700;
    struct hti_ring_end ends[2] = {
        {.ring = &ring,
         .writes = true,
         .position = start,
         .peer_position = start},
        {.ring = &ring, .position = start, .peer_position = start}};
    struct hti_ring_side *sides[2] = {&ring.writer, &ring.reader};
    bool is_whole = true;

    ring.writer.position = ring.reader.position = start;
    for (size_t at = 0; at + 5 <= size && at < 5 * STEPS_MAX; at += 5) {
        unsigned side = data[at] & 1, operation = data[at] >> 1 & 7;
        uint32_t number;

        memcpy(&number, data + at + 1, sizeof(number));
        if (operation < 4) {
            copy(&ends[side], number, is_whole);
            (void)hti_ring_must_wake(&ends[side]);
        } else if (operation == 4) {
            hti_ring_want_wake(&ends[side], (number & 1) != 0);
        } else if (operation == 5) {
            sides[side]->wants_wake = number;
        } else {
            sides[side]->position +=
                operation == 6 ? number : HTI_RING_BYTES - number % 1024;
            is_whole = false;
        }
    }
    return 0;
}
