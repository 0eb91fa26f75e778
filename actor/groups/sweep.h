/* SPDX-License-Identifier: Apache-2.0 */
/* sweep.h - removes the names and members of a node that is down, in steps of a
 * size that the caller chooses.  A step concerns about max records.
 *
 * Thread: any.  The functions hti_directory_*() take the directory lock, and
 * the others need it. */
#ifndef HTI_ACTOR_GROUPS_SWEEP_H
#define HTI_ACTOR_GROUPS_SWEEP_H

#include "actor/registry/directory.h"

/* Hides the node.  From now on, no lookup finds its actors. */
void hti_directory_hide(struct hti_directory *dir, uint64_t node, size_t max);
/* Tells the subprocesses, and then the watchers of groups, what has gone with a
 * hidden node.  Returns true when they know all. */
bool hti_directory_tell(struct hti_directory *dir, uint64_t node, size_t max);
/* Frees records of the hidden nodes of which all know.  Returns true if no
 * record of such a node is left. */
bool hti_directory_sweep(struct hti_directory *dir, size_t max);

/* Frees the record that a remote actor has from an earlier link, if there is
 * one.  That may free groups. */
void hti_dir_sweep_actor(struct hti_directory *dir, ht_ref ref);

#endif /* HTI_ACTOR_GROUPS_SWEEP_H */
