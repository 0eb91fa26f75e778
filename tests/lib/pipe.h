/* SPDX-License-Identifier: Apache-2.0 */
/* pipe.h - runs whole nodes in one thread, connected by in-memory streams.  The
 * nodes and their connections make up a *world*.
 *
 * Each node has a real runtime and a real cluster layer, with one scheduler
 * that the test drives.  The simulated clock advances only when there is
 * nothing left to do, and random numbers come from a seed.  A node listens at
 * "<name>:1", and at any address of the form "<name>:1+<anything>".
 *
 * Call these functions from one thread.  Other threads may only read, and send
 * to remote refs.  An internal failure aborts the program. */
#ifndef TESTS_LIB_PIPE_H
#define TESTS_LIB_PIPE_H

#include "cluster/cluster.h"

struct pipe_world;
struct pipe_end;

/* Options for pipe_start().  Any field may be left zero. */
struct pipe_opts {
    const char *cookie;
    const char *role_cookie; /* gives diallers the role "edge" */
    const char *ractor_cookie;
    const char *erlang_cookie;
    const char *address; /* NULL for "<name>:1" */
    const char *zone;
    bool hidden, resumes_if_hidden, transitive, any_peer;
    bool adds_dials;
    ht_log_fn on_warning;
    uint64_t lacks; /* capabilities that the node pretends not to have */
    uint32_t outbox_bytes_max, calls_max, frame_max, message_max;
    uint32_t silence_ms;  /* 0 for five seconds */
    uint64_t incarnation; /* 0 for the next number in sequence */
};

struct pipe_node {
    struct pipe_world *world;
    ht_node *node;
    struct hti_cluster *cluster;
    char name[128];
    char address[128];
    /* private */
    struct pipe_opts opts;
    struct hti_keyring *keys;
    _Atomic bool woken;
    bool up, held;
    uint64_t tick_ms;
    struct pipe_node *next;
};

struct pipe_world *pipe_new(uint64_t seed);
/* Stops all nodes and frees the world.  Does nothing if `world` is NULL. */
void pipe_free(struct pipe_world *world);

struct pipe_node *pipe_start(struct pipe_world *world,
                             const char *name,
                             const struct pipe_opts *opts);
/* Closes the node's links, ends its actors, and frees it. */
void pipe_stop(struct pipe_node *node);

/* pipe_settle() runs everything that is ready, without advancing the clock.
 * pipe_run() also advances the clock by `ms`, running whatever falls due. */
void pipe_settle(struct pipe_world *world);
void pipe_run(struct pipe_world *world, uint64_t ms);
/* Runs the world until done(arg) is true, for at most `ms`.  Returns false on a
 * timeout. */
bool pipe_until(struct pipe_world *world,
                bool (*done)(void *arg),
                void *arg,
                uint64_t ms);
/* Advances the clock without running any node, as if all were suspended. */
void pipe_stand_still(struct pipe_world *world, uint64_t ms);
uint64_t pipe_now_ms(const struct pipe_world *world);

/* These make new streams claim to be encrypted, with the cookie or with
 * certificates.  The bytes are not actually encrypted. */
void pipe_set_encrypted(struct pipe_world *world);
void pipe_set_certificates(struct pipe_world *world);
/* Sets the one-way delay of all streams. */
void pipe_set_latency(struct pipe_world *world, uint64_t ms);
/* The next four functions simulate failures of all streams between two nodes.
 * After pipe_cut(), both nodes give up the link. */
void pipe_cut(struct pipe_node *a, struct pipe_node *b);
/* Both nodes keep the link and wait for a new connection. */
void pipe_break(struct pipe_node *a, struct pipe_node *b);
/* `a` waits for a new connection, and `b` notices nothing. */
void pipe_break_half(struct pipe_node *a, struct pipe_node *b);
/* `a` waits for a new connection, and `b` gives up the link. */
void pipe_leave(struct pipe_node *a, struct pipe_node *b);
/* Holds back the bytes from `a` to `b`, so that a's outbox fills up. */
void pipe_stall(struct pipe_node *a, struct pipe_node *b, bool on);
/* Delivers up to `len` bytes of a stalled stream now.  As with a socket, they
 * are read directly into a large frame if `b` offers one.  Returns the number
 * of bytes that were read directly. */
size_t pipe_trickle(struct pipe_node *a, struct pipe_node *b, size_t len);
/* Makes `address` resolve to the space-separated addresses in `others`,
 * replacing any earlier list.  The strings are not copied. */
void pipe_list(struct pipe_world *world,
               const char *address,
               const char *others);
/* Pauses or resumes the node's actors.  Its links keep running. */
void pipe_hold(struct pipe_node *node, bool on);
/* Sets whether the node accepts connections. */
void pipe_set_listening(struct pipe_node *node, bool on);
size_t pipe_connections(struct pipe_world *world);
unsigned pipe_dials(const struct pipe_world *world); /* total so far */

/* Makes `from` dial `address`, through hti_cluster_connect().  `on_result` may
 * be NULL. */
ht_err pipe_connect(struct pipe_node *from,
                    const char *address,
                    const char *name,
                    bool once,
                    void (*on_result)(void *arg, ht_err err, const char *text),
                    void *arg);

/* Opens a *raw* stream to a node.  The test itself plays the peer, by reading
 * and writing the returned end. */
struct pipe_end *pipe_raw(struct pipe_node *to);
void pipe_raw_send(struct pipe_end *end, const void *data, size_t len);
/* Takes ownership of frame. */
void pipe_raw_send_frame(struct pipe_end *end, struct hti_frame *frame);
/* Copies the payload of the next frame to `buf`, and returns its length.
 * Returns 0 if there is no frame, and -1 if the stream is closed. */
long pipe_raw_receive(struct pipe_end *end, void *buf, size_t buf_len);
/* Reads up to `len` bytes, ignoring frame boundaries.  Returns the same values
 * as pipe_raw_receive(). */
long pipe_raw_read(struct pipe_end *end, void *buf, size_t len);
/* Keeps the node from writing to the stream, so that its outbox fills up. */
void pipe_raw_stall(struct pipe_end *end, bool on);
void pipe_raw_close(struct pipe_end *end);
/* Like pipe_raw(), but connects to the node's port for Erlang peers. */
struct pipe_end *pipe_raw_erlang(struct pipe_node *to);
/* Returns the next stream that a node has opened to an erlang: address, or NULL
 * if there is none. */
struct pipe_end *pipe_raw_accept(struct pipe_world *world);

#endif /* TESTS_LIB_PIPE_H */
