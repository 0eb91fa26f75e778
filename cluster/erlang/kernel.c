/* SPDX-License-Identifier: Apache-2.0 */
/* kernel.c - replies to the housekeeping messages that an Erlang node's system
 * processes (the OTP application "kernel") send to every connected node.  It
 * also discovers other Erlang nodes through the peer.
 *
 * Erlang has a cluster-wide name registry called "global".  This node does not
 * participate in it, and tells the peer so once.  After that, the registry does
 * not wait for this node, and does not disconnect other nodes when this node is
 * lost. */
#include <stdio.h>

#include "base/os/locked.h"
#include "base/text/node_name.h"
#include "cluster/dial/dial.h"
#include "cluster/erlang/erlang.h"

/* How often we ask a peer for its list of nodes, and how often we redial the
 * nodes in an unchanged list.  We ask frequently, because a node that joins the
 * cluster does not see our group members until we dial it.  Unreachable nodes
 * are redialled far less often. */
#define ASK_NODES_MS  2000
#define DIAL_NODES_MS 30000
#define NODES_MAX     1024 /* maximum number of nodes read from one reply */

/* ---- processes that every node has -------------------------------------- */

/* Emulates net_kernel.  The only call that we support is {is_auth, Node}, which
 * net_adm:ping/1 makes. */
static void net_kernel(struct hti_link *link, ht_term_reader *r)
{
    struct hti_origin origin = {.node = link->handle, .link = link};
    uint8_t room[32];
    ht_term yes = HTI_TERM_ON(room);

    if (hti_term_match_tuple(r, "$gen_call", 3)) {
        origin.tag = hti_erl_caller(link, r, &origin.caller);
    }
    if (origin.tag != 0) {
        hti_term_mark(&yes);
        ht_term_atom(&yes, "yes");
        hti_erl_reply(&origin,
                      hti_term_match_tuple(r, "is_auth", 2) ? HT_OK
                                                            : HT_ENOVARIANT,
                      "", (ht_bytes){yes.data, yes.len});
    }
}

/* Replies to the init_connect message from the peer's `global` registry with
 * in_sync.  Without this reply, global:sync/0 would block forever on the
 * peer. */
static void global(struct hti_link *link,
                   const struct hti_erl_control *m,
                   ht_term_reader *r)
{
    ht_term t = HT_TERM_INIT;

    if (hti_term_match_tuple(r, "$gen_cast", 2) &&
        hti_term_match_tuple(r, "init_connect", 4)) {
        ht_term_format(&t, "{'$gen_cast', {in_sync, %a, true}}",
                       link->cluster->name);
        hti_erl_send_from_node(link, 0, m->to, &t);
    }
}

/* Handles an I/O request sent to this node as group leader.  A function that we
 * have called on the peer sends one whenever it prints, and blocks until we
 * reply. */
static void group_leader(struct hti_link *link, ht_term_reader *r)
{
    bool is_request = hti_term_match_tuple(r, "io_request", 4);
    const struct hti_erl_process from = {.pid = hti_term_read_pid(r)};
    ht_bytes tag = ht_term_read_raw(r);
    ht_term t = HT_TERM_INIT;

    if (is_request && r->err == HT_OK &&
        hti_erl_is_of(link->erl->peer, &from.pid)) {
        ht_term_format(&t,
                       hti_erl_log_output(link, r)
                           ? "{io_reply, %t, ok}"
                           : "{io_reply, %t, {error, enotsup}}",
                       tag);
        hti_erl_send_from_node(link, 0, from, &t);
    }
}

/* Returns whether `process` is one of the Erlang system processes that this
 * node emulates.  We deliberately leave out global_name_server: it must appear
 * to be absent, since global:trans/2 would otherwise ask it for a lock. */
bool hti_erl_is_kernel(struct hti_link *link,
                       const struct hti_erl_process *process)
{
    uint64_t pid = process->pid.pid;

    return hti_erl_is(process->name, "net_kernel") ||
           ((pid & HTI_ERL_PID_VIRTUAL) != 0 &&
            hti_erl_is_of(link->erl->self, &process->pid) &&
            (pid == HTI_ERL_PID_NODE || hti_erl_pg_has(link->cluster, pid)));
}

bool hti_erl_kernel(struct hti_link *link, const struct hti_erl_control *m)
{
    ht_term_reader r = ht_term_of_bytes(m->payload.data, m->payload.len);

    HTI_ASSERT_LOCKED(&link->lock);
    if (hti_erl_is(m->to.name, "net_kernel")) {
        net_kernel(link, &r);
    } else if (hti_erl_is(m->to.name, "global_name_server")) {
        global(link, m, &r);
    } else if (m->to.pid.pid == HTI_ERL_PID_NODE) {
        group_leader(link, &r);
    } else if (hti_erl_is(m->to.name, "logger_proxy")) {
        hti_erl_log_event(link, m);
    } else {
        return false;
    }
    return true;
}

/* ---- discovering other nodes --------------------------------------------- */

void hti_erl_ask_nodes(struct hti_link *link)
{
    struct hti_erl_link *erl = link->erl;
    struct hti_erl_control m = {.from = hti_erl_actor(link, 0)};
    ht_term t = HT_TERM_INIT;

    if (!link->cluster->config.transitive || link->hidden ||
        hti_erl_link_is_plain(link) || erl->asks_nodes ||
        link->now_ms < erl->ask_nodes_ms) {
        return;
    }
    erl->asks_nodes = true;
    erl->ask_nodes_ms = link->now_ms + ASK_NODES_MS;
    m.ref = hti_erl_reference(erl->self, HTI_ERL_FOR_NODES, link->now_ms);
    hti_erl_apply(link, &m, &t, hti_bytes_of("erlang"), hti_bytes_of("nodes"));
    ht_term_nil(&t);
    ht_term_nil(&t);
    hti_erl_push(link, &m, &t, HTI_PAIR_CONTROL);
}

/* Dials a node that the peer has listed, unless we are already connected to it,
 * it is a Hardtack node, or either side has deliberately left the other.  We
 * make only one attempt, because a later reply will list the node again if it
 * is still there.  If `is_due` is false, the node is dialled only if we lost it
 * recently, since it may have restarted between two replies. */
static void
dial_listed_node(struct hti_link *link, const char *name, bool is_due)
{
    struct hti_cluster *c = link->cluster;
    char address[sizeof HTI_ERLANG_PREFIX + HTI_NAME_BUF], room[HTI_NAME_BUF];
    struct hti_target target = {.address = address};
    const struct hti_peer *peer;
    struct hti_dial *dial;

    (void)snprintf(address, sizeof address, HTI_ERLANG_PREFIX "%s", name);
    pthread_mutex_lock(&c->lock);
    peer = hti_peer_find(c, name);
    is_due |= peer != NULL && link->now_ms < peer->lost_ms + DIAL_NODES_MS;
    if (is_due &&
        (peer == NULL || (!peer->hardtack && TAILQ_EMPTY(&peer->links) &&
                          (peer->slot == NULL || peer->slot->left_at == 0))) &&
        hti_erl_target(c, &target, room) == HT_OK &&
        hti_dial_find(c, &target) == NULL &&
        (dial = hti_topology_dial(c, &target)) != NULL) {
        dial->once = true;
    }
    hti_cluster_unlock(c);
}

/* Returns whether it is time to dial the nodes in the peer's reply: either the
 * list has changed, or DIAL_NODES_MS has passed since we last acted on it. */
static bool should_dial_nodes(struct hti_link *link, ht_bytes answer)
{
    struct hti_erl_link *erl = link->erl;
    uint64_t hash = hti_hash_stable(answer.data, answer.len, 0);

    if (hash == erl->nodes_hash && link->now_ms < erl->dial_nodes_ms) {
        return false;
    }
    erl->nodes_hash = hash;
    erl->dial_nodes_ms = link->now_ms + DIAL_NODES_MS;
    return true;
}

/* Handles the peer's reply to hti_erl_ask_nodes() by dialling the nodes that it
 * lists.  The payload of a successful reply is {Res, return, [Node]}. */
void hti_erl_learn_nodes(struct hti_link *link, const struct hti_erl_control *m)
{
    ht_term_reader r = ht_term_of_bytes(m->payload.data, m->payload.len);
    struct hti_cluster *c = link->cluster;
    char name[HTI_NAME_BUF];
    size_t count;
    bool is_due;

    HTI_ASSERT_LOCKED(&link->lock);
    (void)ht_term_read_tuple(&r);
    (void)hti_term_read_reference(&r);
    is_due = should_dial_nodes(link, hti_erl_rest(&r));
    count = link->erl->asks_nodes && ht_term_match_atom(&r, "return")
                ? ht_term_read_list(&r)
                : 0;
    link->erl->asks_nodes = false;
    for (size_t i = 0; i < count && i < NODES_MAX; i++) {
        if (hti_erl_name(ht_term_read_atom(&r), name) &&
            hti_is_node_name(name) && strcmp(name, c->name) != 0) {
            dial_listed_node(link, name, is_due);
        }
    }
    c->io->tick_at(c->io_arg, link->now_ms);
}
