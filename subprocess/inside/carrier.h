/* SPDX-License-Identifier: Apache-2.0 */
/* carrier.h - what the code that moves an uplink's bytes needs of the uplink
 * (subprocess/uplink.h).
 *
 * Thread: the one that starts or frees the node. */
#ifndef HTI_SUBPROCESS_INSIDE_CARRIER_H
#define HTI_SUBPROCESS_INSIDE_CARRIER_H

#include "subprocess/uplink.h"
#include "subprocess/wire/carry.h"
#include "subprocess/wire/wire.h"

struct hti_uplink;

struct hti_uplink_config {
    const struct hti_uplink_ops *ops;
    void *arg;
    /* Writes all that the wire of the questions has, and blocks until it can
     * pass that wire some bytes.  Returns false if the parent is gone.  Any
     * thread may call it, but only one at a time. */
    bool (*ask)(void *carrier, struct hti_wire *questions);
    void *carrier;
    struct hti_courier courier;
};

/* Copies the struct in the parent's first record.  Returns false if the record
 * is no greeting that this release understands. */
bool hti_greeting_read(const struct hti_record *record,
                       struct hti_greeting *ret_hello);

/* Makes a runtime, which has had no actor yet, a part of the node that has sent
 * the greeting.  Fails with HT_EPROTO or HT_ENOMEM. */
HT_MUSTUSE ht_err hti_uplink_new(ht_node *node,
                                 const struct hti_record *greeting,
                                 const struct hti_uplink_config *config,
                                 struct hti_uplink **ret_uplink);
/* Frees an uplink after its runtime.  Does nothing for NULL. */
void hti_uplink_free(struct hti_uplink *uplink);
struct hti_wire *hti_uplink_wire(struct hti_uplink *uplink);
/* Returns whether the parent's names and groups have arrived. */
bool hti_uplink_is_synced(const struct hti_uplink *uplink);

#endif /* HTI_SUBPROCESS_INSIDE_CARRIER_H */
