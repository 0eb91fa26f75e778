/* SPDX-License-Identifier: Apache-2.0 */
/* pg.h - shares Hardtack's groups of actors with pg, Erlang's module for
 * process groups.
 *
 * A scope is a namespace of groups.  pg runs one process for each scope on each
 * node, and that process tells the other nodes about its local group members.
 * The messages depend on the release of Erlang/OTP.  Below, Self is the sending
 * process, G is a group, and Pids, Added and Removed are lists of members.  Up
 * to OTP 28, the messages are:
 *
 *   {discover, Self}                       asks for all members
 *   {sync, Self, [{G, Pids}]}              lists them, as a gen_server cast
 *   {join, Self, G, Pids}                  adds members
 *   {leave, Self, Pids, [G]}               removes members
 *
 * From OTP 29 on, they are:
 *
 *   {discover, Self, 1}                    asks for all members
 *   {local_data, Self, 1, #{G => Pids}}    lists them, as a gen_server cast
 *   {update, Self, [{G, Added, Removed}]}  adds and removes members
 *
 * A scope's process crashes, and loses all its groups, if it gets a message
 * format that it does not know, or is told to remove a member that it does not
 * have.  To prevent that, this node uses the format that matches the peer's
 * discover message, and records exactly which members it has told the peer
 * about. */
#ifndef HTI_CLUSTER_ERLANG_PG_H
#define HTI_CLUSTER_ERLANG_PG_H

#include "cluster/erlang/erlang.h"

/* A scope that actors here have joined or watched.  Others are not mirrored.
 * It lives as long as the cluster. */
struct hti_erl_used {
    UT_hash_handle hh;
    uint64_t pid; /* of our process for it: that of its name in Erlang */
    char name[];  /* in Hardtack */
};

/* Returns the peer's state for the scope with this pid, or NULL if no local
 * actor uses the scope.  Only the link's loop may call the functions of this
 * header. */
struct hti_erl_scope *hti_erl_scope_get(struct hti_link *link, uint64_t pid);
/* Notes that the scope has a new process on the peer, which knows none of our
 * members. */
void hti_erl_scope_meet(struct hti_link *link,
                        struct hti_erl_scope *scope,
                        uint64_t peer);
/* A hidden node asks for the scopes that the peer may have started since. */
void hti_erl_scopes_seek(struct hti_link *link);
/* Answers a discover with all local members.  If asks is true, it also sends a
 * discover. */
void hti_erl_scope_tell(struct hti_link *link,
                        struct hti_erl_scope *scope,
                        bool has_version,
                        bool asks);

#endif /* HTI_CLUSTER_ERLANG_PG_H */
