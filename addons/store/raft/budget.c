/* SPDX-License-Identifier: Apache-2.0 */
/* budget.c - computes a Raft member's memory and disk budget.  At its peak, a
 * member of the key-value store uses the following fractions of memory:
 *
 *   16/32  its state, plus 1/32 as a reserve for when the store is full
 *    1/32  the history for watchers
 *    4/32  the log since the latest snapshot
 *    2/32  the log before that snapshot, retained for slow members
 *    2/32  the old values of keys that change while a snapshot is taken
 *
 * The rest is left for the node, requests in flight and heap fragmentation.
 * The log uses at most half of the disk, which leaves the rest for two
 * snapshots. */
#include "addons/store/raft/budget.h"

#include <stddef.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/statvfs.h>

#include "node/os/machine.h"

#define KIB     ((uint64_t)1024)
#define MIB     (1024 * KIB)
#define LOG_MAX (MIB * MIB) /* effectively unlimited */

/* Returns `whole` / `parts`, clamped between 64 KiB and `most`.  Returns `most`
 * if `whole` is 0, which means unknown. */
static uint64_t share(uint64_t whole, unsigned parts, uint64_t most)
{
    if (whole == 0) {
        return most;
    }
    return whole / parts > 64 * KIB ? MIN(whole / parts, most) : 64 * KIB;
}

struct hts_budget hts_budget_for(uint64_t memory_bytes, uint64_t disk_bytes)
{
    return (struct hts_budget){
        .state_bytes = share(memory_bytes, 2, 4096 * MIB),
        .history_bytes = (uint32_t)share(memory_bytes, 32, 64 * MIB),
        .snapshot_after_bytes = (uint32_t)MIN(share(memory_bytes, 16, 64 * MIB),
                                              share(disk_bytes, 16, 64 * MIB)),
        .segment_bytes =
            (uint32_t)(share(disk_bytes, 48, 16 * MIB) & ~(4 * KIB - 1)),
        .log_bytes_max =
            MIN(share(memory_bytes, 8, LOG_MAX), share(disk_bytes, 4, LOG_MAX)),
    };
}

struct hts_budget hts_budget_here(const char *directory)
{
    struct statvfs disk;
    bool known = directory != NULL && statvfs(directory, &disk) == 0;

    return hts_budget_for(hti_machine_memory(),
                          known ? (uint64_t)disk.f_blocks * disk.f_frsize : 0);
}

/* Trims the heap if peak memory use has exceeded 5/8 of the limit.  glibc keeps
 * a heap per thread, and a member's actor moves between threads.  Memory freed
 * in one heap cannot be reused in another, so rewriting all of a store's values
 * could otherwise double its memory use. */
void hts_budget_trim_heap(void)
{
    uint64_t memory_bytes = hti_machine_memory();
    struct rusage usage;

    if (memory_bytes != 0 && getrusage(RUSAGE_SELF, &usage) == 0 &&
        (uint64_t)usage.ru_maxrss * KIB > memory_bytes / 8 * 5) {
        hti_machine_trim_heap();
    }
}
