/* SPDX-License-Identifier: Apache-2.0 */
/* start.h - declares two internal alternatives to ht_node_start().  The first
 * lets ht_run() choose which signals the node's threads leave unblocked.  The
 * second starts a simulated node, which has no threads or listening sockets. */
#ifndef HTI_NODE_START_H
#define HTI_NODE_START_H

#include "node/server/server.h"

/* Like ht_node_start(), except that the threads that run application code leave
 * the signals in `unblocked` unblocked. */
HT_MUSTUSE ht_err hti_node_start(const ht_config *config,
                                 const sigset_t *unblocked,
                                 ht_node **ret_node);

/* Like ht_node_free(), but does not drain the node. */
void hti_node_free(ht_node *node);

/* Validates a configuration and reads its cookies and certificates, just as
 * starting a node would, but without opening any sockets.  On failure,
 * ht_start_error() gives the reason. */
HT_MUSTUSE ht_err hti_node_check(const ht_config *config);

/* Starts a simulated node, which has no event loops, listeners or threads and
 * is driven by `platform` instead.  The platform must end the node's actors and
 * links before ht_node_free() is called. */
HT_MUSTUSE ht_err hti_node_start_simulated(const ht_config *config,
                                           const struct hti_platform *platform,
                                           struct hti_keyring *keys,
                                           uint64_t incarnation,
                                           ht_node **ret_node);

#endif /* HTI_NODE_START_H */
