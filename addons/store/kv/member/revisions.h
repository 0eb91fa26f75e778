/* SPDX-License-Identifier: Apache-2.0 */
/* revisions.h - chooses the revision with which a store continues when it may
 * have lost its latest changes. */
#ifndef HTI_KV_MEMBER_REVISIONS_H
#define HTI_KV_MEMBER_REVISIONS_H

#include <stdint.h>

/* A clock that gives a smaller revision than this has never been set. */
#define HTI_KV_REVISION_OF_2004 (1ull << 50)

static inline uint64_t hts_kv_revision_at(uint64_t wall_ms)
{
    return (wall_ms << 20) / 1000;
}

/* A revision above all that the store may have used after `revision`, if it
 * made fewer than a million changes a second.  It follows the clock, so that
 * two restores of one backup get different revisions.  If the clock is far
 * behind, there is still room for four thousand million changes. */
static inline uint64_t hts_kv_revision_after(uint64_t revision,
                                             uint64_t wall_ms)
{
    uint64_t by_time = hts_kv_revision_at(wall_ms);

    return by_time > revision && by_time > HTI_KV_REVISION_OF_2004
               ? by_time
               : revision + (1ull << 32);
}

#endif /* HTI_KV_MEMBER_REVISIONS_H */
