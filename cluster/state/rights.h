/* SPDX-License-Identifier: Apache-2.0 */
/* rights.h - a check of rights for requests that are repeated often.
 *
 * Thread: any. */
#ifndef HTI_CLUSTER_STATE_RIGHTS_H
#define HTI_CLUSTER_STATE_RIGHTS_H

#include <hardtack/actor.h>

/* Works like ht_may_administer() in a node's own process, but logs a success
 * only at the level debug. */
bool hti_may_administer_quietly(ht_actor *self, ht_call call, const char *what);

#endif /* HTI_CLUSTER_STATE_RIGHTS_H */
