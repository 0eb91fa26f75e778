/* SPDX-License-Identifier: Apache-2.0 */
/* start.h - declares two internal ways to start a node, besides the public
 * ht_node_start().  The first lets ht_run(), which runs a whole program, choose
 * the signals that the node's threads leave unblocked.  The second starts a
 * node for a simulation, without threads or listening sockets. */
#ifndef HTI_NODE_START_H
#define HTI_NODE_START_H

#include "node/server/server.h"

/* ht_node_start(), but the threads that run the program's code do not block the
 * signals in unblocked. */
HT_MUSTUSE ht_err hti_node_start(const ht_config *config,
                                 const sigset_t *unblocked,
                                 ht_node **ret_node);

/* Checks a configuration and reads its cookies and certificates, as a start
 * does.  It opens no socket.  After an error, ht_start_error() has the reason.
 */
HT_MUSTUSE ht_err hti_node_check(const ht_config *config);

/* Starts a node without loops, listeners and threads, which the platform
 * drives.  Before ht_node_free(), the platform ends its actors and links. */
HT_MUSTUSE ht_err hti_node_start_simulated(const ht_config *config,
                                           const struct hti_platform *platform,
                                           struct hti_keyring *keys,
                                           uint64_t incarnation,
                                           ht_node **ret_node);

#endif /* HTI_NODE_START_H */
