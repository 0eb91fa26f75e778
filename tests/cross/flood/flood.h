/* SPDX-License-Identifier: Apache-2.0 */
/* flood.h - the parts of the program that runs one cell of ../floods.py.
 *
 * The program has two nodes.  A flood goes from the near node to the far one,
 * and modest senders, the bystanders, use the same link in the same direction.
 * Any failure of the setup ends the program. */
#ifndef TESTS_CROSS_FLOOD_FLOOD_H
#define TESTS_CROSS_FLOOD_FLOOD_H

#include <hardtack.h>
#include <hardtack/wait.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define NEAR_NODE "near@127.0.0.1"
#define FAR_NODE  "far@127.0.0.1"
#define KIB       ((size_t)1024)
#define MIB       (1024 * KIB)
/* A wait that takes this long has starved.  A busy machine needs far less. */
#define PATIENCE_MS 30000

#define MUST(call)  must(call, #call)

static inline void must(ht_err err, const char *call)
{
    if (err != HT_OK) {
        (void)fprintf(stderr, "%s: %s\n", call, ht_errname(err));
        _exit(1);
    }
}

static inline double now_ms(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
}

/* Waits on a thread that runs no actor. */
#define WAIT_FOR(condition)                                                    \
    for (double until = now_ms() + 2 * PATIENCE_MS; !(condition);              \
         usleep(1000)) {                                                       \
        must(now_ms() < until ? HT_OK : HT_ETIMEDOUT, #condition);             \
    }

/* ---- floods.c ----------------------------------------------------------- */

/* All messages are cut from these bytes. */
extern char payload[24 * MIB];
/* This behaviour answers a call with as many bytes as its variant says.  It
 * leaves a call with the variant "none" open. */
extern const ht_behavior answering;

/* Spawns an actor that may wait, and lets it join the group.  The name and the
 * group may be NULL. */
ht_ref spawn(ht_node *node,
             const char *name,
             const char *group,
             const ht_behavior *behavior,
             void *state);
/* Returns the bytes that wait in the node's outboxes. */
uint64_t queued_bytes(ht_node *node);

/* These spawn the actors of one end of the flood.  The near end may be in a
 * subprocess. */
void flood_spawn_near(ht_node *node, const char *name);
void flood_spawn_far(ht_node *node, const char *name);
/* Waits until both nodes know all those actors, and tells them to begin. */
void flood_begin(ht_node *near, ht_node *far, const char *name);

/* ---- bystanders.c ------------------------------------------------------- */

/* Returns once each bystander has succeeded without a flood. */
void bystanders_start(ht_node *near, ht_node *far);
/* Lets the bystanders try again and again for that long, and at least once. */
void bystanders_begin(double duration_ms);
bool bystanders_have_ended(void);
/* Prints a line "NAME TRIES FAILURES LAST_ERROR" for each bystander. */
void bystanders_report(void);

/* ---- line.c ------------------------------------------------------------- */

/* Starts a relay to that port of loopback, with a round trip of 20 ms and
 * 40 MB/s.  Returns the relay's port. */
int slow_line_start(int port);

#endif /* TESTS_CROSS_FLOOD_FLOOD_H */
