/* SPDX-License-Identifier: Apache-2.0 */
/* ends.h - removes from the directory what has ended: an actor, or this node.
 * sweep.h does that for other nodes.
 *
 * Thread: any that does not hold the directory lock. */
#ifndef HTI_ACTOR_GROUPS_ENDS_H
#define HTI_ACTOR_GROUPS_ENDS_H

#include "actor/registry/directory.h"

/* An actor here is ending, and takes no more messages: it loses its names, and
 * leaves its groups. */
void hti_directory_actor_ended(struct hti_directory *directory, uint64_t pid);

void hti_directory_free(struct hti_directory *directory);

#endif /* HTI_ACTOR_GROUPS_ENDS_H */
