/* SPDX-License-Identifier: Apache-2.0 */
/* pending.h - the requests that an actor has made for Python, until their
 * results come.  Each has a token, and gets one event REPLY unless it is
 * cancelled.
 *
 * Thread: only the callbacks of that actor. */
#ifndef HTPY_PENDING_H
#define HTPY_PENDING_H

#include "bindings/python/native/bridge.h"

#include "base/data/bytes.h"
#include "base/data/table.h"

struct htpy_pending {
    /* This reports the result if there is no memory for another event. */
    struct htpy_event spare;
    UT_hash_handle hh, by_monitor;
    const ProtobufCMessageDescriptor *output;
    ht_call_id call;
    ht_monitor_id monitor;
    ht_ref child;    /* of the monitor of a spawn; a cancel kills it */
    uint32_t sender; /* A cancel has this sender too, to keep its order. */
};

/* Returns NULL without memory. */
struct htpy_pending *
htpy_pending_new(struct htpy_actor *actor, uint64_t token, uint32_t sender);
/* Makes the DOWN of one of self's monitors the result.  Without memory, it
 * cancels that monitor. */
ht_err htpy_pending_monitor(ht_actor *self,
                            struct htpy_pending *pending,
                            ht_monitor_id monitor);
/* Ends a request with the event, which is NULL if memory was short. */
void htpy_conclude(struct htpy_actor *actor,
                   struct htpy_pending *pending,
                   struct htpy_event *event);
void htpy_conclude_with(struct htpy_actor *actor,
                        struct htpy_pending *pending,
                        int code,
                        ht_bytes data);
/* Passes the end of a monitored actor to Python. */
void htpy_on_down(struct htpy_actor *actor, const ht_event *event);
/* Fails the open requests of an actor that ends. */
void htpy_end_requests(struct htpy_actor *actor);

#endif /* HTPY_PENDING_H */
