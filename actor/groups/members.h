/* SPDX-License-Identifier: Apache-2.0 */
/* members.h - creates and frees the records of groups and their members.  These
 * functions tell the subprocesses of a change, but not the peers.  The
 * caller tells the watchers of what it has collected in a change.
 *
 * Thread: any that holds the directory lock. */
#ifndef HTI_ACTOR_GROUPS_MEMBERS_H
#define HTI_ACTOR_GROUPS_MEMBERS_H

#include "actor/groups/groups.h"

/* Returns the group, and creates it if necessary.  Returns NULL if memory is
 * short. */
struct hti_dir_group *hti_dir_group_get(struct hti_directory *dir,
                                        const struct hti_dir_key *key);
/* Frees the group if it has no members. */
void hti_dir_group_tidy(struct hti_directory *dir, struct hti_dir_group *group);
struct hti_dir_member *hti_dir_member_find(struct hti_directory *dir,
                                           struct hti_dir_group *group,
                                           ht_ref ref);
/* Adds the actor to change, unless it was a member. */
ht_err hti_dir_member_add(struct hti_directory *dir,
                          struct hti_dir_group *group,
                          struct hti_dir_actor *actor,
                          bool is_pg,
                          struct hti_dir_change *change);
/* Moves m into change, which then owns it. */
void hti_dir_member_remove(struct hti_directory *dir,
                           struct hti_dir_member *m,
                           struct hti_dir_change *change);
/* Counts and indexes a local member.  Call it after m has entered the group's
 * row and its actor was advertised. */
void hti_dir_member_enter_here(struct hti_directory *dir,
                               struct hti_dir_member *m,
                               bool known);
void hti_dir_change_free(struct hti_dir_change *change);

#endif /* HTI_ACTOR_GROUPS_MEMBERS_H */
