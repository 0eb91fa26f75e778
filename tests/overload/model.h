/* SPDX-License-Identifier: Apache-2.0 */
/* model.h - a model of a node with two threads, which runs a load in discrete
 * events and asks the real rule for overload (actor/call/siblings.h).
 *
 * Its actors take turns of one handler in one fair run queue.  A refusal costs
 * nothing, and a mailbox has no limit. */
#ifndef TESTS_OVERLOAD_MODEL_H
#define TESTS_OVERLOAD_MODEL_H

#include <stdbool.h>
#include <stdint.h>

enum { THREADS = 2, GROUPS_MAX = 4, CLASSES_MAX = 8 };

/* Actors that are alike.  A pool is one actor with several workers, and has the
 * code 0, because it shares no evidence. */
struct group {
    int actors, code, workers;
};

/* A class of callers that are alike.  The times are in milliseconds. */
struct traffic {
    int group;       /* Each call goes to a random actor of it. */
    int timeout;     /* With 0, they cast. */
    double rate;     /* arrivals in a second */
    bool is_even;    /* Otherwise they arrive at random times. */
    int burst;       /* the calls of one arrival; 0: one */
    int loop;        /* So many callers call again after each answer instead. */
    double from, to; /* when they begin and end; 0: with the load */
    double patience; /* when they hang up; 0: never */
    int callers;     /* 0: many */
    double trip;     /* there and back, which the callee cannot see */

    /* The handler computes, and then waits in one of three ways. */
    double cpu;
    double sleep;
    double backend;  /* its time at the node's one backend */
    double next_cpu; /* the time of its call to the next group */
    double spread;   /* the sigma of a lognormal factor for all of these */
    bool is_async;   /* The actor goes on during the wait. */
    bool gives_up;   /* The sleep ends when the caller has gone. */
    int hops;        /* The answer first passes through the mailbox so often. */
};

struct load {
    struct group groups[GROUPS_MAX];
    struct traffic classes[CLASSES_MAX];
    int seconds; /* 0: 30 */
};

struct outcome {
    int sent[CLASSES_MAX];
    int answered[CLASSES_MAX]; /* in time */
};

/* The seed decides the arrivals and the costs.  Without `refuses`, the node
 * only skips the calls whose callers have gone. */
struct outcome model_run(const struct load *load, uint64_t seed, bool refuses);
/* Returns a random number between 0 and 1, and never one of these. */
double model_random(uint64_t *state);
/* Returns a mix of healthy and overloaded actors and callers (mix.c). */
struct load model_mix(uint64_t seed);

#endif /* TESTS_OVERLOAD_MODEL_H */
