/* SPDX-License-Identifier: Apache-2.0 */
/* erl.h - a fake Erlang node, which a test uses to talk to a node from pipe.h.
 * It performs the handshake, reassembles fragments, and answers pings and the
 * queries that Hardtack sends on a new link.  Like a real Erlang node, it does
 * not tolerate a frame that it cannot decode: it aborts the test. */
#ifndef TESTS_LIB_ERL_H
#define TESTS_LIB_ERL_H

#include "base/data/bytes.h"
#include "session/erlang/erlang.h"
#include "tests/lib/pipe.h"

#define ERL_COOKIE   "monster"
#define ERL_FLAGS_25 UINT64_C(0x0d07df7fbd)
#define ERL_FLAGS_29 UINT64_C(0x6d07df7fbd)
#define ERL_TERM_MAX 1024
#define ERL_LANES    16

struct erl {
    struct pipe_node *node;
    const char *name, *cookie;
    uint32_t creation;
    uint64_t flags;
    bool runs_pg, has_wide_pids;

    struct pipe_end *end; /* NULL if not connected */
    bool is_closed;       /* the Hardtack node closed the connection */
    unsigned pings;
    /* The message that erl_next() read last. */
    struct hti_bytes frame; /* last fragment, with its length prefix */
    ht_bytes body;
    struct hti_erl_control m;
    struct hti_bytes lanes[ERL_LANES];
    uint64_t numbers[ERL_LANES];
};

/* Starts the Hardtack node c@h of erl_vectors.h.  `opts` supplies any other
 * options. */
struct pipe_node *erl_start_node(struct pipe_world *w, struct pipe_opts opts);
/* Returns the fake node e@h of erl_vectors.h, not yet connected to `node`. */
struct erl erl_of(struct pipe_node *node);
void erl_close(struct erl *e);

/* The steps of the handshake when the fake node dials.  erl_greet() returns the
 * status that the Hardtack node sent, and erl_prove() returns whether the
 * handshake succeeded. */
const char *erl_greet(struct erl *e);
void erl_say_status(struct erl *e, const char *status);
bool erl_prove(struct erl *e);
/* Dials and performs all of the steps above. */
bool erl_dial(struct erl *e);
/* The steps of the handshake when the Hardtack node dials.  erl_accept()
 * accepts the connection and reads the node's name.  erl_challenge() finishes
 * the handshake once the status has been exchanged. */
bool erl_accept(struct erl *e);
const char *erl_read_status(struct erl *e);
bool erl_challenge(struct erl *e, uint32_t challenge);

/* Sends a frame, without running the Hardtack node.  `payload` may be empty. */
void erl_send(struct erl *e, ht_bytes control, ht_bytes payload);
void erl_send_fragment(struct erl *e,
                       bool is_first,
                       uint64_t sequence,
                       uint64_t number,
                       ht_bytes body);
/* Runs the Hardtack node, and reads its next message, skipping those that are
 * answered automatically.  Returns false if there is none. */
bool erl_next(struct erl *e);

/* These build encoded terms.  The results live in a ring of 64 buffers, so each
 * stays valid while the next 63 are built. */
#define TERM(...)                                                              \
    __extension__({                                                            \
        uint8_t room_[ERL_TERM_MAX];                                           \
        ht_term t_ = HTI_TERM_ON(room_);                                       \
        ht_term_format(&t_, __VA_ARGS__);                                      \
        erl_keep(&t_);                                                         \
    })
#define NOTHING ((ht_bytes){"", 0})
ht_bytes erl_keep(const ht_term *t);
ht_bytes erl_hex(const char *digits);
ht_bytes erl_pid(const struct erl *e, uint64_t pid);
ht_bytes erl_ref(const struct erl *e, uint32_t number);
ht_bytes erl_actor(uint64_t pid); /* the pid of an actor on c@h */
ht_bytes erl_encode_ref(const struct hti_term_reference *ref);

#endif /* TESTS_LIB_ERL_H */
