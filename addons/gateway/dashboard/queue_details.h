/* SPDX-License-Identifier: Apache-2.0 */
/* queue_details.h - lists the lanes or the schedules of a job queue for the
 * dashboard and operator actors.
 *
 * Thread: call this function from one of a service's method handlers. */
#ifndef GW_DASHBOARD_QUEUE_DETAILS_H
#define GW_DASHBOARD_QUEUE_DETAILS_H

#include "addons/view/dashboard.pb-c.h"

struct gw_queue_details {
    const char *queue;
    const char *table; /* "lane" or "schedule" */
    bool with_names;   /* the client is an operator */
    const char *node, *via;
};

/* Asks a queue for the first page of a table, and replies with it.  See
 * gw_forward() for `count`, `node` and `via`. */
void gw_queue_details(unsigned *count,
                      struct gw_queue_details what,
                      Hardtack__Dashboard__QueueDetails_Closure reply,
                      void *call);

#endif /* GW_DASHBOARD_QUEUE_DETAILS_H */
