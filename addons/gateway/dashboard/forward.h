/* SPDX-License-Identifier: Apache-2.0 */
/* forward.h - passes a web client's request on to one of Hardtack's own
 * services, and the answer back.  The dashboard's actors use it for the lists
 * of subprocesses and actors, and for the inspection of entities.
 *
 * It checks no rights.  The request is sent by a local actor, which may
 * administer, so a method that uses it must belong to the actor whose clients
 * shall have that right.
 *
 * Thread: call it in a turn of a service. */
#ifndef GW_DASHBOARD_FORWARD_H
#define GW_DASHBOARD_FORWARD_H

#include <hardtack.h>
#include <protobuf-c/protobuf-c.h>

#define GW_ADMIN_NAME "hardtack.admin"

/* The most requests that one actor forwards at a time, else HT_EOVERLOAD. */
#define GW_FORWARDS_MAX 64

/* A method of one of those services.  It must outlive the requests. */
struct gw_forward_method {
    const char *actor, *method;
    const ProtobufCMessageDescriptor *answer;
    uint32_t timeout_ms;
    const char *missing; /* the reason that is given if there is no actor */
};

/* Sends request to the actor on node, or on any node if that is NULL.  Unless
 * via is "", the request goes through the node of that name.  The call is
 * always answered, by reply or with an error.  *count belongs to the calling
 * actor, and counts its requests in progress. */
void gw_forward(unsigned *count,
                const struct gw_forward_method *what,
                const char *node,
                const char *via,
                const ProtobufCMessage *request,
                ProtobufCClosure reply,
                void *call);

#endif /* GW_DASHBOARD_FORWARD_H */
