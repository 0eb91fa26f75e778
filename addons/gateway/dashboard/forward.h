/* SPDX-License-Identifier: Apache-2.0 */
/* forward.h - forwards a web client's request to one of Hardtack's own
 * services, and relays the reply.  The dashboard's actors use this to list
 * subprocesses and actors, and to inspect entities and job queues.
 *
 * No access checks are made here.  The request is sent by a local actor, which
 * has administrative rights.  A method that forwards requests must therefore
 * belong to an actor whose clients are meant to have that access.
 *
 * Thread: call gw_forward() from one of a service's method handlers. */
#ifndef GW_DASHBOARD_FORWARD_H
#define GW_DASHBOARD_FORWARD_H

#include <hardtack.h>
#include <protobuf-c/protobuf-c.h>

#define GW_ADMIN_NAME "hardtack.admin"

/* The maximum number of forwarded requests that one actor may have in progress.
 * Additional requests fail with HT_EOVERLOAD. */
#define GW_FORWARDS_MAX 64

/* Describes a method to which requests are forwarded.  This struct must outlive
 * those requests. */
struct gw_forward_method {
    const char *actor, *method;
    const ProtobufCMessageDescriptor *answer;
    uint32_t timeout_ms;
    const char *missing; /* the error message if `actor` does not exist */
    /* The method is Entities.Call, and `answer` is the entity's reply. */
    bool is_to_entity;
    /* Replies to the client, or is NULL if the client gets `answer` itself. */
    void (*convert)(ProtobufCMessage *answer,
                    ProtobufCClosure reply,
                    void *call);
};

/* Sends `request` to the method `what` on `node`, or on any node if `node` is
 * NULL.  Unless `via` is "", the request is relayed through the node with that
 * name.  `call` is always completed, either through reply() or with an error.
 * *count is the calling actor's counter of requests in progress. */
void gw_forward(unsigned *count,
                const struct gw_forward_method *what,
                const char *node,
                const char *via,
                const ProtobufCMessage *request,
                ProtobufCClosure reply,
                void *call);

#endif /* GW_DASHBOARD_FORWARD_H */
