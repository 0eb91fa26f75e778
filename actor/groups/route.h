/* SPDX-License-Identifier: Apache-2.0 */
/* route.h - chooses another actor of a process group when a call to that group
 * is retried.
 *
 * Thread: any. */
#ifndef HTI_ACTOR_GROUPS_ROUTE_H
#define HTI_ACTOR_GROUPS_ROUTE_H

#include "actor/runtime.h"

#define HTI_TRIED_MAX 8

/* The attempts of one call so far. */
struct hti_tried {
    uint32_t count;
    ht_ref refs[HTI_TRIED_MAX]; /* where the latest attempts went */
};

/* Looks for a member of dest's group that is not in tried.  Returns false if it
 * has found none. */
bool hti_group_other(ht_node *node,
                     const ht_dest *dest,
                     const struct hti_tried *tried,
                     ht_ref *ret_ref);

#endif /* HTI_ACTOR_GROUPS_ROUTE_H */
