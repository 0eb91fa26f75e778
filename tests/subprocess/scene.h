/* SPDX-License-Identifier: Apache-2.0 */
/* scene.h - an in-memory fixture with a parent node, its two subprocesses and a
 * second node.  Tests populate it with *witnesses*: actors that log what
 * happens to them. */
#ifndef TESTS_SUBPROCESS_SCENE_H
#define TESTS_SUBPROCESS_SCENE_H

#include "tests/lib/check.h"
#include "tests/lib/pipe_process.h"

/* Where an actor can live. */
enum place { PARENT, SHOP, BANK, REMOTE, PLACES };

extern struct scene {
    struct pipe_world *world;
    struct pipe_node *parent, *remote;
    struct hti_configured_subprocess *subprocesses[PLACES];
    struct pipe_process *processes[PLACES];
} scene;

/* An actor that logs its messages, replies and events.  Its methods are:
 *
 *   Echo   replies with its arguments
 *   Keep   leaves the call unanswered, and watches it
 *   Fail   fails
 *   Count  streams the numbers from 0 to 99
 *   Pass   forwards the call to the actor "end" as Keep, and stops */
struct witness {
    ht_node *node;
    ht_ref ref;
    char log[8192];
    ht_ref sender; /* of the latest message */
    ht_call kept;
    uint32_t left_ms; /* time left for the latest call */
    ht_trace trace;   /* of the latest message */
    unsigned count;   /* messages handled, or items streamed so far */
};

void scene_start(uint64_t seed);
/* Both nodes get these options. */
void scene_start_with(uint64_t seed, const struct pipe_opts *opts);
/* Stops everything, and checks that the subprocesses have left nothing behind
 * in the parent. */
void scene_stop(void);
ht_node *node_at(enum place place);
void settle(void);
void run(uint64_t ms);

/* These spawn a witness.  witness_at() also runs the scene until the other
 * places know about it. */
ht_ref witness_at(struct witness *w, enum place place, const char *name);
void witness_in(struct witness *w, ht_node *node, ht_actor_spec spec);
/* Returns the ref that `node` would get if the witness's ref were sent to it in
 * a payload. */
ht_ref ref_for(ht_node *node, const struct witness *w);
/* Runs a statement as if in a callback of the witness, with `self` defined. */
#define AS(w, statement)                                                       \
    do {                                                                       \
        ht_actor *self = witness_enter(w);                                     \
        statement;                                                             \
        witness_leave(self);                                                   \
    } while (0)
ht_actor *witness_enter(const struct witness *w);
void witness_leave(ht_actor *self);
/* An ht_reply_fn that adds the reply to the calling witness's log. */
void note_reply(ht_actor *self, const ht_reply *reply, void *arg);
/* Starts an asynchronous call from a witness, without running the scene. */
ht_call_id
call(struct witness *from, ht_ref to, const char *method, uint32_t ms);
/* Checks that the witness's log equals `want`, and clears it. */
#define SAW(w, want)                                                           \
    do {                                                                       \
        assert_string_equal((w)->log, want);                                   \
        (w)->log[0] = '\0';                                                    \
    } while (0)

#endif /* TESTS_SUBPROCESS_SCENE_H */
