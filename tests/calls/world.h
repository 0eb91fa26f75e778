/* SPDX-License-Identifier: Apache-2.0 */
/* world.h - simulated nodes a, b and c.  Each has a worker, which is named "w"
 * and is in the group "g"; node a also has a client. */
#ifndef TESTS_CALLS_WORLD_H
#define TESTS_CALLS_WORLD_H

#include "tests/lib/check.h"
#include "tests/lib/probe.h"

enum { A, B, C, NODES };

enum mode {
    ANSWER,  /* reply with the node's letter */
    FAIL,    /* fail with `err` */
    HOLD,    /* leave the call open, and watch it */
    FORWARD, /* forward the call to `next` */
    ASK,     /* call `next`, and leave the call open */
    COUNT,   /* stream `items` numbers, each `size` bytes long */
};

struct result {
    unsigned replies;
    ht_err err;
    uint64_t at_ms;
    ht_reply reply; /* points to data */
    char data[1024];
    ht_call_id id;
};

struct worker {
    enum mode mode;
    ht_err err;
    ht_dest next;
    uint32_t items, size;
    void (*before)(ht_actor *self, ht_call call); /* may be NULL */

    ht_ref ref, from;
    unsigned calls, cancels, watched, written;
    uint32_t left_ms;
    uint64_t at_ms[16]; /* arrival times of the latest calls */
    struct result asked;
};

extern struct pipe_world *world;
extern struct pipe_node *nodes[NODES];
extern struct worker workers[NODES];
extern struct probe client;

void world_start(uint64_t seed, const struct pipe_opts *opts);
/* Restarts a node.  Its worker keeps its mode and its counters. */
void world_restart(unsigned node);
int world_setup(void **state);
/* Checks that no call, proxy or watch is left. */
int world_teardown(void **state);

/* Returns a destination that addresses the node's worker by name. */
ht_dest worker_on(unsigned node);
/* An ht_reply_fn whose arg is a struct result. */
void keep_result(ht_actor *self, const ht_reply *reply, void *arg);

/* Runs `fn` in the client, and then runs the world without advancing time. */
void in_client(ht_err (*fn)(ht_actor *self, struct probe *probe, void *arg),
               void *arg);
/* These run in the client.  An immediate error is recorded as the reply. */
void ask_begin(ht_dest to, struct result *result);
void ask_cancel(struct result *result);
ht_stream stream_open(ht_dest to);
void next_begin(ht_stream stream, uint32_t timeout_ms, struct result *result);
/* Advances time until the reply has arrived. */
ht_err await(struct result *result);
ht_err ask(ht_dest to, struct result *result);
/* Reads the stream's next item, which must be `number` if there is one. */
ht_err stream_next(ht_stream stream, uint32_t number);

#endif /* TESTS_CALLS_WORLD_H */
