/* SPDX-License-Identifier: Apache-2.0 */
/* pipe.h - whole nodes in one thread, connected by streams in memory.
 *
 * Each node has a real runtime and a real cluster layer, with one scheduler
 * that the test drives.  The clock stands still until there is nothing left to
 * do, random numbers come from a seed, and a node listens at the address
 * "<name>:1", and at any that begins with that and a plus sign.
 *
 * Thread: one; others may send to remote refs and read.  If the harness itself
 * fails, it aborts. */
#ifndef TESTS_LIB_PIPE_H
#define TESTS_LIB_PIPE_H

#include "cluster/cluster.h"

struct pipe_world;
struct pipe_end;

/* All fields may be 0. */
struct pipe_opts {
    const char *cookie;
    const char *role_cookie; /* Whoever dials with it has the role "edge". */
    const char *ractor_cookie;
    const char *erlang_cookie;
    const char *address; /* NULL: "<name>:1" */
    const char *zone;
    bool hidden, resumes_if_hidden, transitive, any_peer;
    bool adds_dials;
    ht_log_fn on_warning;
    uint64_t lacks; /* capabilities */
    uint32_t outbox_bytes_max, calls_max, frame_max, message_max;
    uint32_t silence_ms;  /* 0: five seconds */
    uint64_t incarnation; /* 0: one more than the previous node's */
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
/* Ends all nodes; does nothing for NULL. */
void pipe_free(struct pipe_world *world);

struct pipe_node *pipe_start(struct pipe_world *world,
                             const char *name,
                             const struct pipe_opts *opts);
/* Closes the links, and then ends the actors. */
void pipe_stop(struct pipe_node *node);

/* pipe_settle() does everything that can be done now; pipe_run() also what is
 * due within ms. */
void pipe_settle(struct pipe_world *world);
void pipe_run(struct pipe_world *world, uint64_t ms);
/* Runs until done(arg) is true, for at most ms. */
bool pipe_until(struct pipe_world *world,
                bool (*done)(void *arg),
                void *arg,
                uint64_t ms);
/* That time passes while no node runs. */
void pipe_stand_still(struct pipe_world *world, uint64_t ms);
uint64_t pipe_now_ms(const struct pipe_world *world);

/* New streams count as encrypted by the cookie, or with certificates. */
void pipe_set_encrypted(struct pipe_world *world);
void pipe_set_certificates(struct pipe_world *world);
/* The time that bytes take. */
void pipe_set_latency(struct pipe_world *world, uint64_t ms);
/* These close all streams between the two nodes.  Both give up their link, */
void pipe_cut(struct pipe_node *a, struct pipe_node *b);
/* or both wait for another connection, */
void pipe_break(struct pipe_node *a, struct pipe_node *b);
/* or a waits and b does not notice anything, */
void pipe_break_half(struct pipe_node *a, struct pipe_node *b);
/* or a waits and b gives up. */
void pipe_leave(struct pipe_node *a, struct pipe_node *b);
/* Holds back the bytes from a to b, so that a's outbox fills up. */
void pipe_stall(struct pipe_node *a, struct pipe_node *b, bool on);
/* Lets len of these bytes arrive now.  As from a socket, they are read directly
 * into a large frame if b offers that; returns how many were. */
size_t pipe_trickle(struct pipe_node *a, struct pipe_node *b, size_t len);
/* Makes an address that stands for others, which have spaces between them.  A
 * further call changes them.  The texts are borrowed. */
void pipe_list(struct pipe_world *world,
               const char *address,
               const char *others);
/* The node's actors do nothing, and its links go on. */
void pipe_hold(struct pipe_node *node, bool on);
/* Whether others can connect to the node. */
void pipe_set_listening(struct pipe_node *node, bool on);
size_t pipe_connections(struct pipe_world *world);
unsigned pipe_dials(const struct pipe_world *world); /* since the start */

/* Keeps dialling the address; on_result may be NULL. */
ht_err pipe_connect(struct pipe_node *from,
                    const char *address,
                    const char *name,
                    bool once,
                    void (*on_result)(void *arg, ht_err err, const char *text),
                    void *arg);

/* A stream to a node without a node at its other end, for tests that play the
 * peer. */
struct pipe_end *pipe_raw(struct pipe_node *to);
void pipe_raw_send(struct pipe_end *end, const void *data, size_t len);
/* Takes ownership of frame. */
void pipe_raw_send_frame(struct pipe_end *end, struct hti_frame *frame);
/* Copies the next complete payload to buf.  0: there is none; -1: closed. */
long pipe_raw_receive(struct pipe_end *end, void *buf, size_t buf_len);
/* Takes at most len bytes, whatever frames they are.  Returns as above. */
long pipe_raw_read(struct pipe_end *end, void *buf, size_t len);
/* The node can write nothing to it, so that its outbox fills up. */
void pipe_raw_stall(struct pipe_end *end, bool on);
void pipe_raw_close(struct pipe_end *end);
/* The same to the node's port for Erlang nodes. */
struct pipe_end *pipe_raw_erlang(struct pipe_node *to);
/* The next stream that was dialled to an erlang: address, or NULL. */
struct pipe_end *pipe_raw_accept(struct pipe_world *world);

#endif /* TESTS_LIB_PIPE_H */
