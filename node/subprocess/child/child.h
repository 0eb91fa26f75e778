/* SPDX-License-Identifier: Apache-2.0 */
/* child.h - the startup and shutdown of a node that runs as a subprocess.  If a
 * parent node started this process, the first node created in it becomes part
 * of the parent's node.
 *
 * node/start.c calls these functions in the order in which they are declared,
 * on the thread that starts or frees the node.  The last four do nothing if
 * `child` is NULL. */
#ifndef HTI_NODE_SUBPROCESS_CHILD_CHILD_H
#define HTI_NODE_SUBPROCESS_CHILD_CHILD_H

#include "node/server/server.h"
#include "node/subprocess/child/report.h"

struct hti_child {
    struct hti_parent *parent;
    struct hti_guard *guard;
    struct hti_launch_params launch_params;
    const char *texts[HTI_LAUNCH_PARAMS_TEXTS];
    char name[HTI_NAME_BYTES_MAX + 1]; /* the parent's name, split at the @ */
    ht_config config;                  /* used to start the node */
    ht_node *node;                     /* NULL until hti_child_join() */
    /* When the stopping parent will kill this process, or 0 if not known. */
    _Atomic uint64_t killed_at_ms;
};

/* Returns whether the next node to be started will run as a subprocess. */
bool hti_child_is_expected(void);

/* Takes ownership of the inherited descriptors, installs the crash handlers,
 * and builds the node's configuration from `given` and the parent's settings.
 * Sets *ret_child to NULL if the node is not a subprocess.  On failure,
 * ht_start_error() has the reason. */
HT_MUSTUSE ht_err hti_child_meet(const ht_config *given,
                                 struct hti_child **ret_child);
/* Starts the guard threads and connects the node to its parent.  Call this
 * after the cluster has been created, but before any loops or actors run. */
HT_MUSTUSE ht_err hti_child_join(struct hti_child *child,
                                 struct hti_server *server);
/* Called on an event loop like hti_uplink_ops.leaves(), or NULL. */
extern _Atomic(void (*)(void)) hti_child_on_leave;
/* Flushes pending records to the parent.  Call this after the actors have
 * ended, while the loops are still running. */
void hti_child_leave(struct hti_child *child);
/* Stops the guard threads.  Call this before the runtime is freed. */
void hti_child_stop(struct hti_child *child);
/* Closes the connection to the parent.  Call this after the runtime has been
 * freed, but before the loops are. */
void hti_child_close(struct hti_child *child);
/* Frees `child`.  Call this after the loops have been freed. */
void hti_child_free(struct hti_child *child);

#endif /* HTI_NODE_SUBPROCESS_CHILD_CHILD_H */
