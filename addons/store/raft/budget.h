/* SPDX-License-Identifier: Apache-2.0 */
/* budget.h - divides a machine's memory and disk among the things that a member
 * keeps.  Every default that depends on the machine's size is here.
 *
 * The members of a group all grow alike.  If one outgrew its container or its
 * volume, all would do so at the same time.
 *
 * Thread: any. */
#ifndef HTI_RAFT_BUDGET_H
#define HTI_RAFT_BUDGET_H

#include <stdint.h>

/* The default of the setting snapshot_entries. */
#define HTI_SNAPSHOT_AFTER_ENTRIES 100000

struct hts_budget {
    /* The defaults of the key-value store's settings bytes and history_bytes.
     */
    uint64_t state_bytes;
    uint32_t history_bytes;
    /* The defaults of the settings snapshot_bytes and segment_bytes. */
    uint32_t snapshot_after_bytes;
    uint32_t segment_bytes;
    /* The most log since the latest snapshot that memory and disk have room
     * for.
     */
    uint64_t log_bytes_max;
};

/* Takes the sizes of the memory and of the file system; 0 means not known. */
struct hts_budget hts_budget_for(uint64_t memory_bytes, uint64_t disk_bytes);
/* Measures this process's memory, and the file system of the directory unless
 * that is NULL. */
struct hts_budget hts_budget_here(const char *directory);

/* If the process has ever come near its limit, returns the heap's free pages to
 * the system. It blocks, and other threads may wait for the heap meanwhile. */
void hts_budget_trim_heap(void);

#endif /* HTI_RAFT_BUDGET_H */
