/* SPDX-License-Identifier: Apache-2.0 */
/* erlang.h - encodes and decodes the frames of Erlang's distribution protocol.
 * A frame holds a control tuple, which names the operation and its processes,
 * and may hold a payload term.
 *
 * There are four formats: a whole message, the first fragment of a large
 * message, a later fragment, and the oldest format ("plain"), which C programs
 * on Erlang's library erl_interface use.  Below, a bare number is one byte with
 * that decimal value, and name:N is a field of N bytes:
 *
 *   whole  length:4, 131 68 0, control tuple, payload
 *   first  length:4, 131 69, sequence:8, number:8, 0, control tuple, part
 *   later  length:4, 131 70, sequence:8, number:8, part
 *   plain  length:4, 112, 131, control tuple, 131, payload
 *
 * The field "length" counts the bytes after it.  "sequence" identifies the
 * message that a fragment belongs to, "number" counts the message's fragments
 * down to 1, and "part" is the next part of the payload.  The byte 0 says that
 * the frame uses no cached atoms; this node turns Erlang's atom cache off in
 * the handshake.  A frame of length 0 is a tick, which is Erlang's heartbeat.
 *
 * Any thread may call these functions.  Decoded values point into the input. */
#ifndef HTI_PROTO_ERLANG_ERLANG_H
#define HTI_PROTO_ERLANG_ERLANG_H

#include <string.h>

#include "base/data/bytes.h"
#include "proto/erlang/term.h"
#include "proto/frame.h"

#define HTI_ERL_LENGTH_BYTES 4
/* A frame is cut into fragments from this byte on. */
#define HTI_ERL_BODY_AT (HTI_ERL_LENGTH_BYTES + 2)
/* The room for a control tuple beside a message of the largest size. */
#define HTI_ERL_CONTROL_BYTES_MAX 8192

/* The flags of the handshake that differ between the peers that we take. */
#define HTI_ERL_FLAG_PUBLISHED (UINT64_C(1) << 0)
#define HTI_ERL_FLAG_UNLINK_ID (UINT64_C(1) << 25)
#define HTI_ERL_FLAG_SPAWN     (UINT64_C(1) << 32)
#define HTI_ERL_FLAG_ALIAS     (UINT64_C(1) << 35)
#define HTI_ERL_FLAG_ALTACT    (UINT64_C(1) << 37)

/* Whether the peer is a program on erl_interface, such as erl_call, and no
 * BEAM.  It reads only the oldest form of frames and of control tuples, and has
 * no fragments, aliases, monitors or processes to spawn. */
static inline bool hti_erl_is_plain(uint64_t flags)
{
    return (flags & (HTI_ERL_FLAG_UNLINK_ID | HTI_ERL_FLAG_SPAWN)) ==
           HTI_ERL_FLAG_UNLINK_ID;
}

/* The forms that we send.  Older and traced forms are decoded as these. */
enum hti_erl_op {
    HTI_ERL_LINK = 1,
    HTI_ERL_REG_SEND = 6,
    HTI_ERL_GROUP_LEADER = 7,
    HTI_ERL_MONITOR = 19,
    HTI_ERL_DEMONITOR = 20,
    HTI_ERL_SEND = 22,
    HTI_ERL_EXIT = 24,  /* a linked process has ended */
    HTI_ERL_EXIT2 = 26, /* exit(Pid, Reason) */
    HTI_ERL_DOWN = 28,
    HTI_ERL_SPAWN = 29,
    HTI_ERL_SPAWN_REPLY = 31,
    HTI_ERL_ALIAS_SEND = 33,
    HTI_ERL_UNLINK = 35,
    HTI_ERL_UNLINK_ACK = 36,
};

/* The flags in hti_erl_control.number for HTI_ERL_SPAWN and its reply. */
#define HTI_ERL_SPAWN_LINK    1u
#define HTI_ERL_SPAWN_MONITOR 2u

/* A process, given by its registered name, or by its pid if name.data is NULL.
 * All zeros mean no process. */
struct hti_erl_process {
    struct hti_term_pid pid;
    ht_bytes name;
};

struct hti_erl_control {
    enum hti_erl_op op;
    /* SPAWN: to is the group leader.  SPAWN_REPLY: from is the new process, or
     * its name says why there is none. */
    struct hti_erl_process from, to;
    struct hti_term_reference ref; /* a monitor, an alias or a request */
    uint64_t number;               /* an unlink's id; HTI_ERL_SPAWN_* */
    ht_bytes module, function;     /* of SPAWN, */
    uint64_t arity;                /* whose payload is the list of arguments */
    ht_bytes payload;              /* a message or a reason; not checked */
    bool is_cut; /* the payload was too large, and only its beginning is here */
};

/* A frame, without its length and its header. */
struct hti_erl_fragment {
    bool is_first;
    bool has_versions; /* the oldest form: each term begins with 131 */
    uint64_t sequence;
    uint64_t number; /* 1: the last, or the only one */
    ht_bytes body;
};

/* These two decode the header of a frame, and the control tuple of a whole
 * message.  Both fail with HT_EPROTO. */
HT_MUSTUSE ht_err hti_erl_fragment_decode(ht_bytes frame,
                                          struct hti_erl_fragment *ret);
HT_MUSTUSE ht_err hti_erl_control_decode(ht_bytes body,
                                         bool has_versions,
                                         struct hti_erl_control *ret);

/* Encodes a whole frame for a peer with these handshake flags.  Returns NULL
 * without memory, if the frame is too large, or if a name cannot be an atom. */
struct hti_frame *
hti_erl_frame(const struct hti_erl_control *m, uint64_t flags, uint64_t pair);
/* Returns a frame of length 0, or NULL without memory. */
struct hti_frame *hti_erl_tick(void);
/* Writes what goes before len bytes of a frame's body, and returns its size. */
size_t hti_erl_fragment_head(uint8_t *head,
                             bool is_first,
                             uint64_t sequence,
                             uint64_t number,
                             size_t len);

static inline bool hti_erl_is(ht_bytes atom, const char *text)
{
    return hti_bytes_equal(atom, hti_bytes_of(text));
}

/* What the reader has not read; nothing after an error. */
static inline ht_bytes hti_erl_rest(const ht_term_reader *r)
{
    return r->err == HT_OK && r->at < r->len
               ? (ht_bytes){r->data + r->at, r->len - r->at}
               : (ht_bytes){"", 0};
}

#endif /* HTI_PROTO_ERLANG_ERLANG_H */
