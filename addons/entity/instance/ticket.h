/* SPDX-License-Identifier: Apache-2.0 */
/* ticket.h - the *ticket*, with which an entity's actor answers a call that has
 * become a stream.  The reader's node shows the ticket to that actor in order
 * to get the items (stream.c).
 *
 * A ticket travels between nodes and may be stored as an answer, so its format
 * must not change.  Any thread may call these functions. */
#ifndef HTE_ENTITY_INSTANCE_TICKET_H
#define HTE_ENTITY_INSTANCE_TICKET_H

#include "base/data/bytes.h"

#define HTE_TICKET_BYTES 24

struct hte_ticket {
    uint64_t token;  /* of the shard, while the actor lives */
    uint64_t tag;    /* of the call that has opened the stream */
    uint64_t secret; /* It is random, so nobody else can take the items. */
};

static inline ht_bytes hte_ticket_write(const struct hte_ticket *ticket,
                                        uint8_t room[HTE_TICKET_BYTES])
{
    hti_put_le(room, ticket->token, 8);
    hti_put_le(room + 8, ticket->tag, 8);
    hti_put_le(room + 16, ticket->secret, 8);
    return (ht_bytes){room, HTE_TICKET_BYTES};
}

/* Returns zeros if the bytes are no ticket. */
static inline struct hte_ticket hte_ticket_read(ht_bytes bytes)
{
    const uint8_t *at = bytes.data;

    if (bytes.len != HTE_TICKET_BYTES) {
        return (struct hte_ticket){0};
    }
    return (struct hte_ticket){hti_get_le(at, 8), hti_get_le(at + 8, 8),
                               hti_get_le(at + 16, 8)};
}

#endif /* HTE_ENTITY_INSTANCE_TICKET_H */
