/* SPDX-License-Identifier: Apache-2.0 */
/* cluster.h - a fixture that runs a store on several real nodes in one process.
 * The nodes connect over loopback, and keep their data in a temporary
 * directory. */
#ifndef TESTS_KV_CLUSTER_H
#define TESTS_KV_CLUSTER_H

#include <hardtack/kv.h>
#include <hardtack/service.h>

#include "addons/store/kv/request/messages.h"
#include "tests/node/fixture.h"

#define CLUSTER_MAX 5u

struct member {
    ht_node *node; /* NULL if the node is down */
    ht_kv *kv;     /* NULL if the node runs no member */
    char name[16];
    int port;        /* kept across restarts */
    int port_holder; /* the socket from raw_reserve() */
};

struct cluster {
    char directory[64];
    struct member members[CLUSTER_MAX];
    size_t count;
    struct log log;
    ht_kv_config config; /* for the members; the fixture sets `directory` */
    bool apart;          /* each member bootstraps a separate group */
};

/* Starts `count` connected nodes, each with a voting member.  The first one
 * bootstraps the group. */
void cluster_start(struct cluster *c, size_t count);
void cluster_stop(struct cluster *c);
/* Starts a node that is not a member, and connects it to all the others. */
ht_node *cluster_client(struct cluster *c);
/* Connects a client to node `i`, which was started after the client. */
void cluster_connect(struct cluster *c, ht_node *client, size_t i);
/* cluster_down() stops a member and its node immediately.  cluster_up()
 * restarts them from the member's directory. */
void cluster_down(struct cluster *c, size_t i);
void cluster_up(struct cluster *c, size_t i);
/* Removes member `i` from the group, but leaves it and its node running. */
void cluster_remove(struct cluster *c, size_t i);
/* Transfers leadership to member `i`. */
void cluster_transfer(struct cluster *c, size_t i);
/* Waits for a leader, and returns its index. */
size_t cluster_leader(struct cluster *c);

/* Stores `text` under `key`, and returns the revision.  Fails on an error. */
uint64_t cluster_put(ht_node *node, const char *key, const char *text);
/* Checks that the value of `key` is `text`. */
void cluster_expect(ht_node *node, const char *key, const char *text);

/* Calls a method of the store through the node's front, and waits.  Returns the
 * decoded reply, which the caller must free.  On failure it returns NULL, and
 * cluster_error() and cluster_reason() say why. */
ProtobufCMessage *cluster_call(ht_node *node,
                               const char *method,
                               const ProtobufCMessage *request);
ht_err cluster_error(void);
const char *cluster_reason(void);

#endif /* TESTS_KV_CLUSTER_H */
