/* SPDX-License-Identifier: Apache-2.0 */
/* hardtack.h - includes the core API of Hardtack, a C library for Erlang-style
 * actors and clusters.  Most programs need only these sixteen functions.
 *
 * To start and end:
 *   ht_node_start()    starts a node in this process.
 *   ht_connect_wait()  connects the node to another node.
 *   ht_node_free()     ends the node and its actors.
 *
 * To send:
 *   ht_cast_to()       sends a message that needs no reply.
 *   ht_cast_wait()     does the same, but waits for room in a full mailbox.
 *   ht_ask_wait()      calls an actor, and waits for the reply.
 *   ht_ask_async()     calls from an actor, and gives the reply to a callback.
 *   ht_reply_fini()    frees the reply of ht_ask_wait().
 *
 * To receive and answer:
 *   ht_spawn()         starts an actor, whose handler gets each message.
 *   ht_attach()        gives one of the program's threads a mailbox instead.
 *   ht_receive_any()   takes the next message or event out of that mailbox.
 *   ht_msg_variant()   returns the method name of a message.
 *   ht_msg_args()      returns the bytes of a message.
 *   ht_reply_ok()      answers a call.
 *
 * To use groups:
 *   ht_group_join()    adds an actor to a group.
 *   ht_group_cast()    casts to all members of a group, on all nodes.
 *
 * They are declared in node.h, actor.h, call.h and wait.h.  The two programs
 * server.c and client.c in examples/hello show how to begin. */
#ifndef HARDTACK_H
#define HARDTACK_H

#include <hardtack/base.h>

#include <hardtack/actor.h>
#include <hardtack/args.h>
#include <hardtack/call.h>
#include <hardtack/follow.h>
#include <hardtack/inspect.h>
#include <hardtack/kind.h>
#include <hardtack/message.h>
#include <hardtack/metrics.h>
#include <hardtack/node.h>
#include <hardtack/pool.h>
#include <hardtack/program.h>
#include <hardtack/service.h>
#include <hardtack/term.h>
#include <hardtack/trace.h>
#include <hardtack/wait.h>

#endif /* HARDTACK_H */
