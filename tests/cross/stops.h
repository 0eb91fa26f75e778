/* SPDX-License-Identifier: Apache-2.0 */
/* stops.h - what the two halves of a cell of stops.py share.  That file
 * explains the words of a cell.
 *
 * Three nodes run in one process.  `boss` stays, and has the callers, the
 * ledger, a slow database and the store.  `a` runs the pipeline and stops.  `b`
 * runs the same program, and takes over. */
#ifndef TESTS_CROSS_STOPS_H
#define TESTS_CROSS_STOPS_H

#include <hardtack.h>
#include <string.h>

#define JOB_MS 100 /* The workers of a node do one job in this time. */

/* Tells whether an axis of the cell has this value. */
#define IS(axis, value) (strcmp(cell.axis, value) == 0)
/* Ends the process if a step of the setup fails. */
#define MUST(call) stops_must(call, #call)

extern struct cell {
    const char *front, *worker, *kind, *back, *traffic, *stop, *extra;
    char entity[32]; /* the name of the front, if that is an entity */
} cell;

/* The argument of "Add", "Do", "Result" and "Done".  A front answers "Add" with
 * the name of its node, or with "-" if it turns the job down. */
struct job {
    uint32_t id;
    uint32_t host; /* that has accepted it: 0 for `a`, and 1 for `b` */
    ht_ref front;
};

static inline struct job job_of(const ht_msg *msg)
{
    struct job job;

    memcpy(&job, ht_msg_args(msg).data, sizeof(job));
    return job;
}

/* ---- stops_driver.c ----------------------------------------------------- */

void stops_must(ht_err err, const char *what);
uint64_t stops_now_ms(void);
/* Notes that a front on `a` has accepted a job. */
void stops_accept(uint32_t id);

/* ---- stops_pipeline.c --------------------------------------------------- */

/* A front turns jobs down while its node has so many open ones. */
int pipeline_backlog(void);
bool pipeline_moves(void);
/* Returns how a caller reaches the front. */
ht_dest pipeline_address(void);
/* Starts the pipeline, or offers its actors, on `a` or `b`. */
void pipeline_start(ht_node *node);
/* Starts an actor named "bystander", whose work never ends. */
void pipeline_start_bystander(ht_node *node);

#endif /* TESTS_CROSS_STOPS_H */
