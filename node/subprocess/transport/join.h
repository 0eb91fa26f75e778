/* SPDX-License-Identifier: Apache-2.0 */
/* join.h - makes a starting node a subprocess of its parent, by connecting an
 * uplink (subprocess/uplink.h) to the socket that the process has inherited.
 *
 * The node is built as usual, with a cluster, but without listeners, peers,
 * tracing and the administration service.  The steps are:
 *
 *   hti_parent_meet()   before the settings are made
 *   hti_parent_join()   after the cluster is made, before loops and actors run
 *   hti_parent_flush()  after the actors have ended, while the loops still run
 *   hti_parent_free()   after the runtime is freed, before the loops are
 *
 * Thread: the one that starts or frees the node, except hti_parent_flush(). */
#ifndef NODE_SUBPROCESS_TRANSPORT_JOIN_H
#define NODE_SUBPROCESS_TRANSPORT_JOIN_H

#include "node/server/server.h"
#include "subprocess/uplink.h"

/* What the parent has said of itself.  It is valid until hti_parent_free(). */
struct hti_parent {
    const char *node_name;  /* NAME@HOST */
    const char *subprocess; /* the name of this subprocess */
    ht_bytes settings;      /* as given to hti_child_process_attach() */
};

/* Blocks until the parent's first record has arrived on fd, and takes ownership
 * of fd.  Fails with HT_EPROTO if the parent is of an incompatible release, and
 * with HT_ECLOSED, HT_EIO or HT_ENOMEM. */
HT_MUSTUSE ht_err hti_parent_meet(int fd, struct hti_parent **ret_parent);
/* Gives the node its parent's name, incarnation, instance id and settings for
 * tracing, and replaces its remote operations.  It blocks until the node knows
 * the names and groups of the cluster.  Fails as hti_parent_meet(). */
HT_MUSTUSE ht_err hti_parent_join(struct hti_parent *parent,
                                  struct hti_server *server,
                                  const struct hti_uplink_ops *ops,
                                  void *arg);
/* Blocks until all records so far are written, or for at most timeout_ms.  Any
 * thread may call it, for example before exit(), but no signal handler. */
void hti_parent_flush(struct hti_parent *parent, uint32_t timeout_ms);
/* Closes the socket.  Does nothing for NULL. */
void hti_parent_free(struct hti_parent *parent);

#endif /* NODE_SUBPROCESS_TRANSPORT_JOIN_H */
