/* SPDX-License-Identifier: Apache-2.0 */
/* ring.h - a byte ring buffer in memory shared by two processes, one of which
 * writes while the other reads.
 *
 * Neither side trusts the shared memory, because the other process may crash or
 * write arbitrary data to it.  The memory contains no pointers or locks.  Each
 * side keeps a private copy of its own position, and reads the other side's
 * position once and validates it before use.  The reader copies bytes out
 * before they are parsed.  Corruption can therefore garble or stall this one
 * byte stream, but affects nothing else.
 *
 * A side that is about to sleep requests a wakeup, which the other side detects
 * with hti_ring_must_wake().  Delivering the wakeup is up to the caller.
 *
 * Thread: one at a time for each end. */
#ifndef HTI_NODE_OS_RING_H
#define HTI_NODE_OS_RING_H

#include <stdatomic.h>
#include <stdint.h>
#include <sys/uio.h>

#define HTI_RING_BYTES (UINT32_C(1) << 20)

/* The state that one side publishes to the other.  The fields are 128 bytes
 * apart because processors fetch cache lines in pairs. */
struct hti_ring_side {
    /* Total bytes copied; wraps around. */
    alignas(128) _Atomic uint32_t position;
    alignas(128) _Atomic uint32_t wants_wake;
};

/* The layout of the shared memory, which must initially be all zeros. */
struct hti_ring {
    struct hti_ring_side writer, reader;
    alignas(4096) uint8_t bytes[HTI_RING_BYTES];
};

/* The private state of one side. */
struct hti_ring_end {
    struct hti_ring *ring;
    bool writes;
    uint32_t position;
    uint32_t peer_position; /* the other side's position when last read */
};

/* Copies data from `iov` into the ring if this is the writing end, or from the
 * ring into `iov` if it is the reading end.  Returns the number of bytes
 * copied, 0 if the ring is full or empty respectively, or -1 if it is
 * corrupt. */
ssize_t hti_ring_copy(struct hti_ring_end *end,
                      const struct iovec *iov,
                      unsigned count);
/* Returns whether hti_ring_copy() would return a nonzero result, that is,
 * either make progress or report corruption. */
bool hti_ring_is_ready(const struct hti_ring_end *end);
/* Requests a wakeup the next time the other side copies data, or withdraws the
 * request.  To avoid a lost wakeup, check hti_ring_is_ready() after making the
 * request and before sleeping. */
void hti_ring_want_wake(struct hti_ring_end *end, bool wanted);
/* Returns whether the other side has requested a wakeup, and clears the
 * request.  Call this after each copy. */
bool hti_ring_must_wake(struct hti_ring_end *end);

#endif /* HTI_NODE_OS_RING_H */
