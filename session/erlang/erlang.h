/* SPDX-License-Identifier: Apache-2.0 */
/* erlang.h - makes the Erlang process ids (pids) and references (unique tags)
 * that a Hardtack node uses when it talks to Erlang nodes, and recognises them
 * when they come back. */
#ifndef HTI_SESSION_ERLANG_ERLANG_H
#define HTI_SESSION_ERLANG_ERLANG_H

#include "proto/erlang/erlang.h"
#include "session/session.h"

/* No actor and no Erlang process has this bit in its pid.  A pid with this bit
 * stands for a registered name, or for work that a node does without an
 * actor. */
#define HTI_ERL_PID_VIRTUAL (UINT64_C(1) << 31)
/* The pid of the node itself.  It is the sender of messages that no actor
 * sends, and the group leader of the functions that this node calls. */
#define HTI_ERL_PID_NODE HTI_ERL_PID_VIRTUAL

/* A reference that this node makes has three 32-bit words.  The first is its
 * purpose, and the other two hold a number. */
enum hti_erl_purpose {
    HTI_ERL_FOR_NOTHING,
    HTI_ERL_FOR_CALL,    /* the call's tag */
    HTI_ERL_FOR_MONITOR, /* the monitor's id */
    HTI_ERL_FOR_CAST,    /* a function whose result nobody wants */
    HTI_ERL_FOR_SCOPE,   /* the peer's process of a pg scope */
    HTI_ERL_FOR_PG,      /* whether the peer runs pg */
    HTI_ERL_FOR_NODES,   /* erlang:nodes() */
    HTI_ERL_FOR_IDS,     /* whether the peer has wide pids */
    HTI_ERL_FOR_PING,    /* the session's age in ms */
    HTI_ERL_FOR_OFFER,   /* whether the peer has a process for a pg scope */
    HTI_ERL_PURPOSES,
};

/* One incarnation of a node.  Erlang calls the incarnation's number its
 * creation. */
struct hti_erl_node {
    ht_bytes name;
    uint32_t creation;
};

/* The creation of a Hardtack node.  It does not come from the port mapper, so
 * that every node can write the pids of every other. */
uint32_t hti_erl_creation(uint64_t incarnation);
void hti_erl_instance(struct hti_erl_node node,
                      uint8_t ret_instance[HTI_INSTANCE_BYTES]);

static inline struct hti_erl_process hti_erl_pid(struct hti_erl_node node,
                                                 uint64_t pid)
{
    return (struct hti_erl_process){.pid = {node.name, node.creation, pid}};
}

static inline bool hti_erl_is_of(struct hti_erl_node node,
                                 const struct hti_term_pid *pid)
{
    return pid->creation == node.creation &&
           hti_bytes_equal(pid->node, node.name);
}

struct hti_term_reference hti_erl_reference(struct hti_erl_node self,
                                            enum hti_erl_purpose purpose,
                                            uint64_t number);
/* Returns the purpose of a reference, or HTI_ERL_FOR_NOTHING if this node did
 * not make it.  It always writes *ret_number. */
enum hti_erl_purpose hti_erl_purpose(struct hti_erl_node self,
                                     const struct hti_term_reference *ref,
                                     uint64_t *ret_number);

#endif /* HTI_SESSION_ERLANG_ERLANG_H */
