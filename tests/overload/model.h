/* SPDX-License-Identifier: Apache-2.0 */
/* model.h - a discrete-event model of a node with two threads.  It runs a load
 * against the real load-shedding rule (actor/call/siblings.h).  Actors share
 * one fair run queue, and run one handler per turn.  Refusing a call costs
 * nothing, and mailboxes are unbounded. */
#ifndef TESTS_OVERLOAD_MODEL_H
#define TESTS_OVERLOAD_MODEL_H

#include <stdint.h>

enum { THREADS = 2, GROUPS_MAX = 4, CLASSES_MAX = 8 };

/* A group of identical actors.  A pool is one actor with several workers.  Its
 * `code` is 0, because it shares no evidence of overload with other actors. */
struct group {
    int actors, code, workers;
};

/* A class of identical callers.  Times are in milliseconds. */
struct traffic {
    int group;       /* each call goes to a random actor in this group */
    int timeout;     /* 0 to cast instead of calling */
    double rate;     /* arrivals per second */
    bool is_even;    /* evenly spaced arrivals, instead of random ones */
    int burst;       /* calls per arrival; 0 means 1 */
    int loop;        /* if set, this many callers run in a closed loop */
    double from, to; /* start and end times; 0 for those of the load */
    double patience; /* when a caller hangs up; 0 for never */
    int callers;     /* the number of distinct callers; 0 for many */
    double trip;     /* round-trip time, which the callee cannot see */

    /* The handler computes, and then waits in one of three ways. */
    double cpu;
    double sleep;
    double backend;  /* time spent in the node's single backend */
    double next_cpu; /* CPU time of a nested call to the next group */
    double spread;   /* the sigma of a lognormal factor for all of these */
    bool is_async;   /* the actor handles other calls during the wait */
    bool gives_up;   /* the sleep ends early if the caller has gone */
    int hops;        /* how many times the reply passes through the mailbox */
};

struct load {
    struct group groups[GROUPS_MAX];
    struct traffic classes[CLASSES_MAX];
    int seconds; /* 0 means 30 */
};

struct outcome {
    int sent[CLASSES_MAX];
    int answered[CLASSES_MAX]; /* before the timeout */
};

/* Runs a load.  The seed determines the arrivals and the costs.  If `refuses`
 * is false, the node sheds nothing, and only skips calls whose callers have
 * gone. */
struct outcome model_run(const struct load *load, uint64_t seed, bool refuses);
/* Returns a random number strictly between 0 and 1. */
double model_random(uint64_t *state);
/* Returns a mix of healthy and overloaded actors and callers (mix.c). */
struct load model_mix(uint64_t seed);

#endif /* TESTS_OVERLOAD_MODEL_H */
