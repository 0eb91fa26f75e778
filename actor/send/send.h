/* SPDX-License-Identifier: Apache-2.0 */
/* send.h - checks the address and the arguments of a message, and sends casts
 * to actors of any node.  No function here waits.
 *
 * Thread: any. */
#ifndef HTI_ACTOR_SEND_SEND_H
#define HTI_ACTOR_SEND_SEND_H

#include "actor/state/state.h"

/* Checks the arguments of a message to an actor, and fills in *ret_view.  Fails
 * with HT_EINVAL or HT_ETOOBIG. */
ht_err hti_view_of(ht_ref to,
                   const char *variant,
                   const void *args,
                   size_t args_len,
                   struct hti_view *ret_view);
/* Works like hti_view_of() for a message to a name.  If node_name is NULL, the
 * name is on this node.  It also fails with HT_ENOPROC and HT_ENOCONN. */
ht_err hti_view_of_name(ht_node *node,
                        const char *node_name,
                        const char *name,
                        const char *variant,
                        const void *args,
                        size_t args_len,
                        struct hti_view *ret_view);
/* Casts to a local actor.  Fails with HT_ENOPROC, HT_EBUSY or HT_ENOMEM. */
ht_err hti_cast_local(ht_node *node, const struct hti_view *view);
/* Works like ht_cast() for a view. */
ht_err hti_cast_view(ht_node *node, struct hti_view *view);

#endif /* HTI_ACTOR_SEND_SEND_H */
