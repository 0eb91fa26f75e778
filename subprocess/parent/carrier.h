/* SPDX-License-Identifier: Apache-2.0 */
/* carrier.h - this layer's interface to a child process's *carrier*, the
 * transport code that moves its bytes.  It also has the function that the
 * administration service uses to describe process proxies.
 *
 * These functions may be called from any thread. */
#ifndef HTI_SUBPROCESS_PARENT_CARRIER_H
#define HTI_SUBPROCESS_PARENT_CARRIER_H

#include "subprocess/child_process.h"
#include "subprocess/wire/carry.h"
#include "subprocess/wire/wire.h"

struct hti_child_process_config {
    const struct hti_child_process_ops *ops;
    void *arg;
    /* Called at the start of hti_child_process_end().  It must feed any
     * remaining input to the wire, and then stop using both wires. */
    void (*finish)(void *carrier);
    void *carrier;
    struct hti_courier courier; /* not used after finish() */
    uint64_t incarnation;
    ht_bytes settings;
    uint32_t drain_ms; /* the `drain` setting; 0 selects its default */
};

/* Returns the node that a subprocess belongs to. */
ht_node *hti_configured_subprocess_node(
    const struct hti_configured_subprocess *subprocess);

/* Creates the parent's state for a new process, and queues the initial records
 * for it.  Fails like hti_child_process_attach(). */
HT_MUSTUSE ht_err
hti_child_process_new(struct hti_configured_subprocess *subprocess,
                      const struct hti_child_process_config *config,
                      struct hti_child_process **ret_process);
/* These return the process's main wire, and the wire that carries its questions
 * (synchronous queries to the parent). */
struct hti_wire *hti_child_process_wire(struct hti_child_process *process);
struct hti_wire *hti_child_process_questions(struct hti_child_process *process);

/* Returns the packed hardtack.admin.Description for an actor whose service is
 * implemented in a subprocess.  The bytes stay valid for the life of the node.
 * For any other actor, the result's `data` is NULL. */
ht_bytes hti_process_proxy_description(ht_node *node, ht_ref ref);

#endif /* HTI_SUBPROCESS_PARENT_CARRIER_H */
