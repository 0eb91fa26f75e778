/* SPDX-License-Identifier: Apache-2.0 */
/* ring.h - a ring of bytes in memory that two processes share.  One process
 * writes it, and the other reads it.
 *
 * Neither side trusts the memory, because the other process may crash or write
 * anything into it.  The memory holds no pointer and no lock.  Each side keeps
 * its own position privately, reads the other's position once, and checks it.
 * The reader copies bytes out before anybody parses them.  So damage can garble
 * or stall this one stream of bytes, and nothing else.
 *
 * A side that is about to sleep asks for a wake, and the other side learns of
 * that from hti_ring_must_wake().  The caller carries the wake.
 *
 * Thread: one at a time for each end. */
#ifndef HTI_NODE_OS_RING_H
#define HTI_NODE_OS_RING_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/uio.h>

#define HTI_RING_BYTES (UINT32_C(1) << 20)

/* What one side publishes.  Processors fetch cache lines in pairs. */
struct hti_ring_side {
    _Alignas(128) _Atomic uint32_t position; /* bytes so far; it wraps around */
    _Alignas(128) _Atomic uint32_t wants_wake;
};

/* The shared memory, which begins as all zero. */
struct hti_ring {
    struct hti_ring_side writer, reader;
    _Alignas(4096) uint8_t bytes[HTI_RING_BYTES];
};

/* The private state of one side. */
struct hti_ring_end {
    struct hti_ring *ring;
    bool writes;
    uint32_t position;
    uint32_t peer_position; /* the last one that was read */
};

/* Copies between the ring and the chunks, in the direction of that end.
 * Returns the number of bytes, which is 0 if the ring is empty or full, or -1
 * if the ring is damaged. */
ssize_t hti_ring_copy(struct hti_ring_end *end,
                      const struct iovec *iov,
                      unsigned count);
/* Returns whether hti_ring_copy() would return anything but 0. */
bool hti_ring_is_ready(const struct hti_ring_end *end);
/* Asks for a wake when the other side has copied, or withdraws that request.
 * After asking, check hti_ring_is_ready() before sleeping. */
void hti_ring_want_wake(struct hti_ring_end *end, bool wanted);
/* Call it after a copy.  Returns true once for each request of the other side.
 */
bool hti_ring_must_wake(struct hti_ring_end *end);

#endif /* HTI_NODE_OS_RING_H */
