/* SPDX-License-Identifier: Apache-2.0 */
/* ring.c - copies bytes into and out of a ring in shared memory; see ring.h.
 *
 * All atomic operations are sequentially consistent.  One side stores its
 * position and then reads the other's request for a wake, while the other
 * stores that request and then reads the position.  So one of them sees the
 * other's store, and no wake is lost. */
#include "node/os/ring.h"

#include "base/clock.h"
#include "base/copy.h"

/* The position is published after so many bytes, so that the other side can
 * work on a large message while its rest is copied. */
#define STEP_BYTES (UINT32_C(32) * 1024)
/* One of so many large copies tries the way that has been slower. */
#define TRIAL_INTERVAL 32

static struct hti_ring_side *own_side(const struct hti_ring_end *end)
{
    return end->writes ? &end->ring->writer : &end->ring->reader;
}

static struct hti_ring_side *peer_side(const struct hti_ring_end *end)
{
    return end->writes ? &end->ring->reader : &end->ring->writer;
}

/* Returns how many bytes may be copied.  More than the size means damage. */
static uint32_t available(const struct hti_ring_end *end,
                          uint32_t peer_position)
{
    return peer_position - end->position + (end->writes ? HTI_RING_BYTES : 0);
}

static size_t least(size_t a, size_t b)
{
    return a < b ? a : b;
}

/* An ordinary store must first take its cache line back from the reader's core.
 * That is quick if the two cores share a cache.  If they do not, stores that
 * bypass the cache are more than twice as fast.  The cores change while a link
 * lasts, so the writer times its large copies, and uses the faster way. */
static void
copy_in(struct hti_ring_end *end, uint8_t *to, const uint8_t *from, size_t len)
{
    bool bypasses_cache = end->cost[1] < end->cost[0];
    uint64_t began_ns, took;
    uint32_t *cost;

    if (len < HTI_COPY_LARGE_BYTES) {
        memcpy(to, from, len);
        return;
    }
    bypasses_cache ^= ++end->large_copies % TRIAL_INTERVAL == 0;
    cost = &end->cost[bypasses_cache];
    began_ns = hti_clock_ns();
    hti_copy_large(to, from, len, bypasses_cache);
    took = (hti_clock_ns() - began_ns) * 1024 / len;
    /* A copy that was interrupted must not count in full. */
    *cost = (uint32_t)((3 * (uint64_t)*cost + least(took, 2 * *cost + 16)) / 4);
}

ssize_t
hti_ring_copy(struct hti_ring_end *end, const struct iovec *iov, unsigned count)
{
    uint32_t began = end->position, published = began, left;
    size_t wanted = 0;

    for (unsigned i = 0; i < count; i++) {
        wanted += iov[i].iov_len;
    }
    /* The other side's position is in a cache line that it keeps writing. */
    if (available(end, end->peer_position) < wanted) {
        uint32_t position = atomic_load(&peer_side(end)->position);

        if (available(end, position) > HTI_RING_BYTES) {
            return -1;
        }
        end->peer_position = position;
    }
    left = available(end, end->peer_position);
    for (unsigned i = 0; i < count; i++) {
        for (size_t done = 0; done < iov[i].iov_len && left > 0;) {
            uint32_t at = end->position % HTI_RING_BYTES;
            uint32_t n =
                (uint32_t)least(least(iov[i].iov_len - done, left),
                                least(HTI_RING_BYTES - at, STEP_BYTES));
            uint8_t *chunk = (uint8_t *)iov[i].iov_base + done;

            if (end->writes) {
                copy_in(end, end->ring->bytes + at, chunk, n);
            } else {
                hti_copy(chunk, end->ring->bytes + at, n);
            }
            done += n;
            left -= n;
            end->position += n;
            if (end->position - published >= STEP_BYTES) {
                published = end->position;
                atomic_store(&own_side(end)->position, published);
            }
        }
    }
    if (published != end->position) {
        atomic_store(&own_side(end)->position, end->position);
    }
    return (ssize_t)(end->position - began);
}

bool hti_ring_is_ready(const struct hti_ring_end *end)
{
    return available(end, end->peer_position) != 0 ||
           available(end, atomic_load(&peer_side(end)->position)) != 0;
}

void hti_ring_want_wake(struct hti_ring_end *end, bool wanted)
{
    _Atomic uint32_t *flag = &own_side(end)->wants_wake;

    if (atomic_load(flag) != wanted) {
        atomic_store(flag, wanted);
    }
}

bool hti_ring_must_wake(struct hti_ring_end *end)
{
    _Atomic uint32_t *flag = &peer_side(end)->wants_wake;

    return atomic_load(flag) != 0 && atomic_exchange(flag, 0) != 0;
}
