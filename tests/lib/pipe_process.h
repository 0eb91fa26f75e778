/* SPDX-License-Identifier: Apache-2.0 */
/* pipe_process.h - simulated subprocesses for the nodes of pipe.h.  Each one is
 * a real runtime with an uplink to a real parent, but records pass between the
 * two only when the test moves them.  A subprocess shares the clock of its
 * parent's world.
 *
 * Call these functions from one thread.  An internal failure aborts the
 * program. */
#ifndef TESTS_LIB_PIPE_PROCESS_H
#define TESTS_LIB_PIPE_PROCESS_H

#include "subprocess/inside/carrier.h"
#include "subprocess/parent/carrier.h"
#include "tests/lib/pipe.h"

struct pipe_process {
    ht_node *node; /* the runtime in which to spawn the process's actors */
    struct hti_child_process *child;
    /* What hti_child_process_ops has reported. */
    bool ready, promoted, drained, may_roll_back;
    ht_err broken;
    char why[128]; /* the reason for `broken` */
    bool stalled;  /* the process neither runs, reads nor writes */
    /* private */
    struct pipe_node *parent;
    struct hti_uplink *uplink;
    uint64_t random;
    int sockets[2]; /* for passing descriptors; [0] is the parent's end */
    struct pipe_process *next;
};

/* Starts a process, which is not ready yet. */
struct pipe_process *
pipe_process_start(struct pipe_node *parent,
                   struct hti_configured_subprocess *subprocess);
/* Reports the process as ready, promotes it, and calls
 * pipe_process_settle(). */
void pipe_process_promote(struct pipe_process *process);
/* Stops the process cleanly, ending its actors first. */
void pipe_process_stop(struct pipe_process *process);
/* Ends the process immediately.  Records not yet moved to the parent are
 * lost. */
void pipe_process_crash(struct pipe_process *process,
                        const struct hti_child_process_end *end);

/* These move up to `max` bytes to the parent (up) or from the parent (down),
 * and return whether anything was moved. */
bool pipe_process_up(struct pipe_process *process, size_t max);
bool pipe_process_down(struct pipe_process *process, size_t max);
/* Lets the process's actors handle about `budget` items.  Returns whether any
 * ran, or more work is waiting. */
bool pipe_process_turn(struct pipe_process *process, unsigned budget);
/* Like pipe_settle() and pipe_run(), but these also run the subprocesses. */
void pipe_process_settle(struct pipe_world *world);
void pipe_process_run(struct pipe_world *world, uint64_t ms);

#endif /* TESTS_LIB_PIPE_PROCESS_H */
