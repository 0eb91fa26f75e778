/* SPDX-License-Identifier: Apache-2.0 */
/* ticket.h - the *ticket* that an entity's actor returns as the reply to a call
 * that has become a stream.  The reader's node presents the ticket to that
 * actor in order to receive the items (stream.c).
 *
 * Tickets travel between nodes and may be stored as replies, so their format
 * must not change.  These functions may be called from any thread. */
#ifndef HTE_ENTITY_INSTANCE_TICKET_H
#define HTE_ENTITY_INSTANCE_TICKET_H

#include "base/data/bytes.h"

#define HTE_TICKET_BYTES 24

struct hte_ticket {
    uint64_t token;  /* the shard's fencing token for this actor's lifetime */
    uint64_t tag;    /* the tag of the call that opened the stream */
    uint64_t secret; /* random, so that nobody else can claim the items */
};

static inline ht_bytes hte_ticket_write(const struct hte_ticket *ticket,
                                        uint8_t buffer[HTE_TICKET_BYTES])
{
    hti_put_le(buffer, ticket->token, 8);
    hti_put_le(buffer + 8, ticket->tag, 8);
    hti_put_le(buffer + 16, ticket->secret, 8);
    return (ht_bytes){buffer, HTE_TICKET_BYTES};
}

/* Parses a ticket.  Returns an all-zero ticket if `bytes` has the wrong
 * length. */
static inline struct hte_ticket hte_ticket_read(ht_bytes bytes)
{
    const uint8_t *at = bytes.data;

    if (bytes.len != HTE_TICKET_BYTES) {
        return (struct hte_ticket){};
    }
    return (struct hte_ticket){hti_get_le(at, 8), hti_get_le(at + 8, 8),
                               hti_get_le(at + 16, 8)};
}

#endif /* HTE_ENTITY_INSTANCE_TICKET_H */
