/* SPDX-License-Identifier: Apache-2.0 */
/* queues.h - the table of a cluster's job queues, which is part of a survey.
 * The census (census.h) fills it in.  This module decides which queues are in
 * trouble, and divides the table into pages.  It does no I/O and reads no
 * clock. */
#ifndef HTV_QUEUES_H
#define HTV_QUEUES_H

#include "addons/view/dashboard.pb-c.h"
#include "base/data/table.h"
#include "proto/arena.h"

#define HTV_QUEUES_MAX        10000
#define HTV_QUEUES_PAGE       100
#define HTV_QUEUE_NAME_BYTES  256
#define HTV_QUEUE_ERROR_BYTES 160

struct htv_queue {
    UT_hash_handle hh;              /* keyed by name */
    Hardtack__Jobs__Totals *totals; /* the last reply to Count, or NULL */
    uint64_t counted_ms;            /* when that reply arrived */
    uint64_t listed_pass;           /* the last pass that found this queue */
    uint64_t asked_pass;            /* the last pass whose Count has ended */
    bool is_idle; /* `totals` comes from the storage, and not from Count */
    /* Why `totals` is missing or out of date, or "". */
    char error[HTV_QUEUE_ERROR_BYTES];
    char name[];
};

struct htv_queues {
    struct htv_queue *all; /* hash table, sorted by name */
    bool is_counting;      /* some queues have not been asked yet */
    /* Why the table may lack some queues, or "". */
    char error[HTV_QUEUE_ERROR_BYTES];
};

/* One kind of trouble that a queue can have. */
struct htv_queue_trouble {
    const char *name;       /* see Queue.troubles in dashboard.proto */
    const char *one, *many; /* the words after one queue, or after several */
    /* Returns whether a queue has this trouble.  Whether or not it has, writes
     * the number of the jobs that would be affected. */
    bool (*test)(const struct htv_queue *queue, uint64_t *ret_jobs);
};

/* All kinds of trouble.  The last entry has no name. */
extern const struct htv_queue_trouble htv_queue_troubles[];

struct htv_queue *htv_queues_find(const struct htv_queues *queues,
                                  const char *name);
/* Returns the queue with this name, which is added at the end if it is new.
 * If that fails, sets queues->error and returns NULL. */
struct htv_queue *htv_queues_add(struct htv_queues *queues, const char *name);
/* Removes the queues whose listed_pass is below `pass`, and sorts the rest. */
void htv_queues_prune(struct htv_queues *queues, uint64_t pass);

/* Fills in the page that `request` selects.  It points into the table and into
 * `memory`, so check hti_arena_starved() before using it. */
void htv_queues_page(const struct htv_queues *queues,
                     const Hardtack__Dashboard__QueuesRequest *request,
                     uint64_t now_ms,
                     struct hti_arena *memory,
                     Hardtack__Dashboard__QueuesReply *ret_page);

#endif /* HTV_QUEUES_H */
