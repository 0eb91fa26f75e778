/* SPDX-License-Identifier: Apache-2.0 */
/* carrier.h - what the code that moves a relay's bytes needs of the relay, and
 * what the administration service needs of stand-ins.
 *
 * Thread: any. */
#ifndef HTI_SUBPROCESS_PARENT_CARRIER_H
#define HTI_SUBPROCESS_PARENT_CARRIER_H

#include "subprocess/child_process.h"
#include "subprocess/wire/carry.h"
#include "subprocess/wire/wire.h"

struct hti_relay_config {
    const struct hti_relay_ops *ops;
    void *arg;
    /* hti_relay_end() calls this first.  It must pass the remaining bytes to
     * the wire, and then stop using both wires. */
    void (*finish)(void *carrier);
    void *carrier;
    struct hti_courier courier; /* it is not used after finish() */
    uint64_t incarnation;
    ht_bytes settings;
};

/* Returns the node of a lineage. */
ht_node *hti_lineage_node(const struct hti_lineage *lineage);

/* Creates a relay, and queues its first records.  Fails as
 * hti_relay_attach(). */
HT_MUSTUSE ht_err hti_relay_new(struct hti_lineage *lineage,
                                const struct hti_relay_config *config,
                                struct hti_relay **ret_relay);
/* These return the wire of the records, and the wire of the questions. */
struct hti_wire *hti_relay_wire(struct hti_relay *relay);
struct hti_wire *hti_relay_questions(struct hti_relay *relay);

/* Returns the packed hardtack.admin.Description of an actor whose service is
 * implemented in a subprocess.  It is valid as long as the node, and its data
 * is NULL for any other actor. */
ht_bytes hti_relayed_description(ht_node *node, ht_ref ref);

#endif /* HTI_SUBPROCESS_PARENT_CARRIER_H */
