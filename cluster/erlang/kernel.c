/* SPDX-License-Identifier: Apache-2.0 */
/* kernel.c - answers the housekeeping messages that an Erlang node's system
 * processes (the OTP application "kernel") send to every connected node.  It
 * also discovers further Erlang nodes.
 *
 * Erlang has a cluster-wide name registry that is called "global".  This node
 * takes no part in that registry, and tells the peer so once.  The registry
 * then does not wait for this node, and does not disconnect other nodes when
 * this node is lost. */
#include <stdio.h>

#include "base/text/node_name.h"
#include "cluster/dial/dial.h"
#include "cluster/erlang/erlang.h"

/* A node that joins the cluster misses our members of groups until we dial it.
 * But the nodes that we cannot reach are dialled far less often. */
#define ASK_NODES_MS  2000
#define DIAL_NODES_MS 30000
#define NODES_MAX     1024 /* that are read of one answer */

/* ---- processes that every node has -------------------------------------- */

/* net_adm:ping/1 calls {is_auth, Node}. */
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

/* Without this answer, global:sync/0 would wait for ever on the peer. */
static void global(struct hti_link *link,
                   const struct hti_erl_control *m,
                   ht_term_reader *r)
{
    ht_term t = HT_TERM_INIT;

    if (hti_term_match_tuple(r, "$gen_cast", 2) &&
        hti_term_match_tuple(r, "init_connect", 4)) {
        ht_term_format(&t, "{'$gen_cast', {in_sync, %a, true}}",
                       link->cluster->name);
        hti_erl_tell(link, 0, m->to, &t);
    }
}

/* A function that we have called waits for this when it prints. */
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
        hti_erl_tell(link, 0, from, &t);
    }
}

/* global_name_server must seem absent, or global:trans/2 would ask it for its
 * lock. */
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

/* ---- further nodes ------------------------------------------------------ */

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

/* It is dialled once: a later answer names it again if it is still there.
 * Unless is_due, only a node that was lost a short time ago is dialled, because
 * it may have restarted between two answers. */
static void learn(struct hti_link *link, const char *name, bool is_due)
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

/* Whether the answer differs from the last one, or that one is old. */
static bool is_news(struct hti_link *link, ht_bytes answer)
{
    struct hti_erl_link *erl = link->erl;
    uint64_t hash = hti_hash_alike(answer.data, answer.len, 0);

    if (hash == erl->nodes_hash && link->now_ms < erl->dial_nodes_ms) {
        return false;
    }
    erl->nodes_hash = hash;
    erl->dial_nodes_ms = link->now_ms + DIAL_NODES_MS;
    return true;
}

/* {Res, return, [Node]} */
void hti_erl_learn_nodes(struct hti_link *link, const struct hti_erl_control *m)
{
    ht_term_reader r = ht_term_of_bytes(m->payload.data, m->payload.len);
    struct hti_cluster *c = link->cluster;
    char name[HTI_NAME_BUF];
    size_t count;
    bool is_due;

    (void)ht_term_read_tuple(&r);
    (void)hti_term_read_reference(&r);
    is_due = is_news(link, hti_erl_rest(&r));
    count = link->erl->asks_nodes && ht_term_match_atom(&r, "return")
                ? ht_term_read_list(&r)
                : 0;
    link->erl->asks_nodes = false;
    for (size_t i = 0; i < count && i < NODES_MAX; i++) {
        if (hti_erl_name(ht_term_read_atom(&r), name) &&
            hti_is_node_name(name) && strcmp(name, c->name) != 0) {
            learn(link, name, is_due);
        }
    }
    c->io->tick_at(c->io_arg, link->now_ms);
}
