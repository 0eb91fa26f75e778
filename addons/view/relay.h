/* SPDX-License-Identifier: Apache-2.0 */
/* relay.h - calls an actor on any node of a survey.  If we are not connected to
 * that node, the administration service of another node relays the call.
 *
 * Thread: call these functions only from an actor's callbacks. */
#ifndef HTV_RELAY_H
#define HTV_RELAY_H

#include <hardtack.h>
#include <protobuf-c/protobuf-c.h>

#define HTV_ADMIN_NAME "hardtack.admin"

struct htv_route {
    const char *via;  /* the node that relays the call, or "" for none */
    const char *node; /* NULL for any connected node that has `actor` */
    const char *actor, *method;
    uint32_t timeout_ms;
    uint32_t relayed_ms; /* the timeout of the relaying node's own call */
};

/* Starts a call.  on_reply() gets the actor's reply, whether or not the call
 * was relayed.  Afterwards, or if `self` ends first, drop(arg) is called unless
 * `drop` is NULL.  Neither is called if this function fails. */
HT_MUSTUSE ht_err htv_relay_call(ht_actor *self,
                                 const struct htv_route *route,
                                 const ProtobufCMessage *request,
                                 ht_reply_fn on_reply,
                                 void *arg,
                                 void (*drop)(void *arg));

/* Returns the reason why a call has failed. */
const char *htv_reply_reason(const ht_reply *reply);

#endif /* HTV_RELAY_H */
