/* SPDX-License-Identifier: Apache-2.0 */
/* ends.h - removes from the directory what has ended: an actor, another node,
 * or this node.
 *
 * Thread: any that does not hold the directory lock. */
#ifndef HTI_ACTOR_GROUPS_ENDS_H
#define HTI_ACTOR_GROUPS_ENDS_H

#include "actor/registry/directory.h"

/* An actor here is ending, and takes no more messages: it loses its names, and
 * leaves its groups. */
void hti_directory_actor_ended(struct hti_directory *directory, uint64_t pid);
/* The link to a node is gone: forget its actors and their names. */
void hti_directory_node_down(struct hti_directory *directory, uint64_t node);

void hti_directory_free(struct hti_directory *directory);

#endif /* HTI_ACTOR_GROUPS_ENDS_H */
