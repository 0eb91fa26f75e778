/* SPDX-License-Identifier: Apache-2.0 */
/* pipe_process.h - subprocesses in memory, for the nodes of pipe.h.
 *
 * A process is a real runtime with an uplink, whose records reach a real parent
 * when the test moves them.  It has the clock of its parent's world.
 *
 * Thread: one.  If the harness itself fails, it aborts. */
#ifndef TESTS_LIB_PIPE_PROCESS_H
#define TESTS_LIB_PIPE_PROCESS_H

#include "subprocess/inside/carrier.h"
#include "subprocess/parent/carrier.h"
#include "tests/lib/pipe.h"

struct pipe_process {
    ht_node *node; /* in which the test spawns the process's actors */
    struct hti_child_process *child;
    /* What hti_child_process_ops has reported. */
    bool ready, promoted, drained, may_roll_back;
    ht_err broken;
    char why[128]; /* it is broken */
    bool stalled;  /* the process neither runs, reads nor writes */
    /* private */
    struct pipe_node *parent;
    struct hti_uplink *uplink;
    uint64_t random;
    int sockets[2]; /* for descriptors: the parent's end, and its own */
    struct pipe_process *next;
};

/* Starts a process, which is not ready yet. */
struct pipe_process *
pipe_process_start(struct pipe_node *parent,
                   struct hti_configured_subprocess *subprocess);
/* Makes it ready, promotes it, and calls pipe_process_settle(). */
void pipe_process_promote(struct pipe_process *process);
/* Ends its actors in order, and then ends it. */
void pipe_process_stop(struct pipe_process *process);
/* Ends it at once.  What it has not written is lost. */
void pipe_process_crash(struct pipe_process *process,
                        const struct hti_child_process_end *end);

/* These move at most max bytes to the parent or from it, and return whether
 * there were any. */
bool pipe_process_up(struct pipe_process *process, size_t max);
bool pipe_process_down(struct pipe_process *process, size_t max);
/* Lets its actors handle about budget items.  Returns whether any ran. */
bool pipe_process_turn(struct pipe_process *process, unsigned budget);
/* These work like pipe_settle() and pipe_run(), for the processes too. */
void pipe_process_settle(struct pipe_world *world);
void pipe_process_run(struct pipe_world *world, uint64_t ms);

#endif /* TESTS_LIB_PIPE_PROCESS_H */
