/* SPDX-License-Identifier: Apache-2.0 */
/* erl.h - an Erlang node that a test plays, against a node of pipe.h.
 *
 * It does the handshake, puts fragments together, and answers pings and the
 * questions of a new link.  Like a real node, it does not forgive a frame
 * that it cannot decode: it aborts. */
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

    struct pipe_end *end; /* NULL: not connected */
    bool is_closed;       /* by the node */
    unsigned pings;
    /* What erl_next() has read. */
    struct hti_bytes frame; /* with its length; the last, if it had several */
    ht_bytes body;
    struct hti_erl_control m;
    struct hti_bytes lanes[ERL_LANES];
    uint64_t numbers[ERL_LANES];
};

/* Starts c@h of erl_vectors.h; opts may have further options. */
struct pipe_node *erl_start_node(struct pipe_world *w, struct pipe_opts opts);
/* e@h of erl_vectors.h, not connected. */
struct erl erl_of(struct pipe_node *node);
void erl_close(struct erl *e);

/* The steps of a dial.  The first returns the node's status, the last whether
 * the connection is open. */
const char *erl_greet(struct erl *e);
void erl_say_status(struct erl *e, const char *status);
bool erl_prove(struct erl *e);
/* All of them. */
bool erl_dial(struct erl *e);
/* Takes the node's dial, up to its name; and goes on after the status. */
bool erl_accept(struct erl *e);
const char *erl_read_status(struct erl *e);
bool erl_challenge(struct erl *e, uint32_t challenge);

/* Sends a frame; payload may be empty.  The node does not run. */
void erl_send(struct erl *e, ht_bytes control, ht_bytes payload);
void erl_send_fragment(struct erl *e,
                       bool is_first,
                       uint64_t sequence,
                       uint64_t number,
                       ht_bytes body);
/* Lets the node run, and reads its next message.  False: there is none. */
bool erl_next(struct erl *e);

/* These results stay valid for the next 63 of them. */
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
ht_bytes erl_actor(uint64_t pid); /* of c@h */
ht_bytes erl_encode_ref(const struct hti_term_reference *ref);

#endif /* TESTS_LIB_ERL_H */
