/* SPDX-License-Identifier: Apache-2.0 */
/* tracer.h - an actor that records what happens to it as a string, and runs
 * functions on a test's behalf.  Each entry in the trace is followed by a
 * space:
 *
 *   name(args)                a cast
 *   ?name(args)               a call
 *   reply(HT_OK:data)         a successful reply
 *   reply(HT_EFAILED:reason)  an error reply
 *   end(normal:text)          the terminate hook
 *
 * Events appear as down(killed:text), exit(killed:text), timer(arg),
 * group(name), node(name), dropped(count) and writable.
 *
 * Use it only with single-threaded nodes, and from the node's thread. */
#ifndef TESTS_LIB_TRACER_H
#define TESTS_LIB_TRACER_H

#include "actor/runtime.h"

#define TRACER_CALLS_MAX 64

struct tracer {
    ht_ref ref;
    char trace[4096];
    ht_call calls[TRACER_CALLS_MAX]; /* unanswered calls, oldest first */
    unsigned calls_count;
    bool echo;       /* answer calls with their args */
    ht_err init_err; /* what init returns */
    ht_err ret;      /* what handle and on_event return */
    ht_ref from;     /* the sender of the last message */
    /* Where functions run by tracer_do() can store their results. */
    ht_monitor_id monitor;
    ht_timer_id timer;
    ht_call_id call;
    ht_err err; /* likewise */
    void (*on_terminate)(ht_actor *self, struct tracer *tracer);
};

extern const ht_behavior tracer_behavior;

/* Spawns the tracer with the options in `o`, which may be NULL. */
ht_ref
tracer_spawn(ht_node *node, struct tracer *tracer, const ht_actor_spec *o);
/* Queues fn(self, arg) to run inside the tracer's actor. */
void tracer_do(ht_node *node,
               struct tracer *tracer,
               void (*fn)(ht_actor *self, void *arg),
               const void *arg);
/* An ht_reply_fn that adds the reply to the trace.  `arg` is the tracer. */
void tracer_on_reply(ht_actor *self, const ht_reply *reply, void *arg);
/* Appends formatted text to the trace. */
void tracer_note(struct tracer *tracer, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Fails the test unless the trace equals `want`, and then clears the trace. */
void tracer_check_(struct tracer *tracer,
                   const char *want,
                   const char *file,
                   int line);
#define TRACER_CHECK(tracer, want)                                             \
    tracer_check_(tracer, want, __FILE__, __LINE__)

#endif /* TESTS_LIB_TRACER_H */
