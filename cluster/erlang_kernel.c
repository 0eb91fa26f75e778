/* SPDX-License-Identifier: Apache-2.0 */
/* erlang_kernel.c - what OTP's kernel expects of every node, and how further
 * Erlang nodes are learned.
 *
 * This node takes no part in global, and says so once.  So global neither waits
 * for it, nor disconnects other nodes when it is lost. */
#include <stdio.h>

#include "base/node_name.h"
#include "base/utf8.h"
#include "cluster/erlang.h"

#define ASK_NODES_MS 30000
#define NODES_MAX    1024 /* that are read of one answer */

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

/* A line of text stands for itself; all else is written as a term. */
static void read_output(ht_term_reader *r, char text[HTI_TERM_REASON_SIZE])
{
    ht_term_reader next = *r;
    ht_bytes line = hti_term_read_str(&next);
    const char *chars = line.data;

    line.len -= line.len > 0 && chars[line.len - 1] == '\n';
    if (next.err == HT_OK && line.len < HTI_TERM_REASON_SIZE &&
        hti_utf8_printable(chars, line.len)) {
        *(char *)mempcpy(text, chars, line.len) = '\0';
    } else {
        (void)ht_term_read_text(r, text, HTI_TERM_REASON_SIZE);
    }
}

/* {put_chars, Encoding, Text}, or Module, Function, Args in place of Text. */
static bool log_output(struct hti_link *link, ht_term_reader *r)
{
    struct hti_cluster *c = link->cluster;
    char text[HTI_TERM_REASON_SIZE] = "";
    size_t count = ht_term_read_tuple(r);

    if (count > 5 || !ht_term_match_atom(r, "put_chars")) {
        return false;
    }
    for (; count > 2; count--) {
        (void)ht_term_read_raw(r);
    }
    read_output(r, text);
    hti_cluster_log_limited(c, &c->erl->log_output, HT_LOG_INFO,
                            "HT-ERLANG-OUTPUT", "name=\"%s\" text=\"%s\"",
                            link->name, text);
    return true;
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
                       log_output(link, r) ? "{io_reply, %t, ok}"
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
    } else {
        return hti_erl_is(m->to.name, "rex"); /* it needs no answer */
    }
    return true;
}

/* ---- further nodes ------------------------------------------------------ */

void hti_erl_ask_nodes(struct hti_link *link)
{
    struct hti_erl_link *erl = link->erl;
    struct hti_erl_control m = {.from = hti_erl_actor(link, 0)};
    ht_term t = HT_TERM_INIT;

    if (!link->cluster->config.transitive || link->hidden || erl->asks_nodes ||
        link->now_ms < erl->ask_nodes_ms) {
        return;
    }
    erl->asks_nodes = true;
    erl->ask_nodes_ms = link->now_ms + ASK_NODES_MS;
    m.ref = hti_erl_reference(erl->self, HTI_ERL_FOR_NODES, link->now_ms);
    hti_erl_apply(link, &m, &t, hti_erl_text("erlang"), hti_erl_text("nodes"));
    ht_term_nil(&t);
    ht_term_nil(&t);
    hti_erl_push(link, &m, &t, HTI_PAIR_CONTROL);
}

/* It is dialled once: a later answer names it again if it is still there. */
static void learn(struct hti_cluster *c, const char *name)
{
    char address[sizeof HTI_ERLANG_PREFIX + HTI_NAME_BUF], room[HTI_NAME_BUF];
    struct hti_target target = {.address = address};
    const struct hti_peer *peer;
    struct hti_dial *dial;

    (void)snprintf(address, sizeof address, HTI_ERLANG_PREFIX "%s", name);
    pthread_mutex_lock(&c->lock);
    peer = hti_peer_find(c, name);
    if ((peer == NULL || (!peer->hardtack && TAILQ_EMPTY(&peer->links) &&
                          (peer->slot == NULL || peer->slot->left_at == 0))) &&
        hti_erl_target(c, &target, room) == HT_OK &&
        hti_dial_find(c, &target) == NULL &&
        (dial = hti_topology_dial(c, &target)) != NULL) {
        dial->once = true;
    }
    hti_cluster_unlock(c);
}

/* {Res, return, [Node]} */
void hti_erl_learn_nodes(struct hti_link *link, const struct hti_erl_control *m)
{
    ht_term_reader r = ht_term_of_bytes(m->payload.data, m->payload.len);
    struct hti_cluster *c = link->cluster;
    char name[HTI_NAME_BUF];
    size_t count;

    (void)ht_term_read_tuple(&r);
    (void)hti_term_read_reference(&r);
    count = link->erl->asks_nodes && ht_term_match_atom(&r, "return")
                ? ht_term_read_list(&r)
                : 0;
    link->erl->asks_nodes = false;
    for (size_t i = 0; i < count && i < NODES_MAX; i++) {
        if (hti_erl_name(ht_term_read_atom(&r), name) &&
            hti_is_node_name(name) && strcmp(name, c->name) != 0) {
            learn(c, name);
        }
    }
    c->io->tick_at(c->io_arg, link->now_ms);
}
