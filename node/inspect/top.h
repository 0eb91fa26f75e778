/* SPDX-License-Identifier: Apache-2.0 */
/* top.h - chooses the few actors that `hardtack top` and the dashboard list.
 *
 * Each process chooses among its own actors, and sends only their rows.  The
 * node then chooses by the same rule among the rows of all its processes.
 *
 * Thread: as in rows.h. */
#ifndef HTI_NODE_INSPECT_TOP_H
#define HTI_NODE_INSPECT_TOP_H

#include "node/inspect/rows.h"

/* The largest ListRequest.top. */
#define HTI_TOP_MAX 100u

enum hti_order {
    HTI_BY_MAILBOX,
    HTI_BY_HANDLED,
    HTI_BY_BUSY,
    HTI_BY_TROUBLE,
    HTI_ORDERS
};

/* Adds the rows that request->top and request->also ask for to the page.  In a
 * parent, the stand-ins of the actors of subprocesses count too. */
void hti_top_list(struct hti_rows *rows,
                  const Hardtack__Inspect__ListRequest *request,
                  Hardtack__Inspect__ListReply *page);

/* Writes the first `max` rows of the page in that order.  With beyond_system,
 * it goes on until it has `max` rows of actors that are no system actors.  Rows
 * that have nothing of what is compared are left out.  Returns their number. */
size_t hti_top_sort(const Hardtack__Inspect__ListReply *page,
                    enum hti_order order,
                    size_t max,
                    bool beyond_system,
                    Hardtack__Inspect__Row *ret_rows[2 * HTI_TOP_MAX]);

#endif /* HTI_NODE_INSPECT_TOP_H */
