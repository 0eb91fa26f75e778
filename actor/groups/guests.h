/* SPDX-License-Identifier: Apache-2.0 */
/* guests.h - keeps a name that a restricted node has chosen from taking the
 * place of another address.
 *
 * A name comes before the forms NODE:NAME, :NAME and global:NAME (find.c).  So
 * a restricted node that names a child could get the messages for such an
 * address.  The host refuses these names.  But it cannot tell "b:billing" from
 * "user:17" if the node b connects only later, or only to other nodes.
 *
 * So a child whose name has a colon and comes from a restricted node is a
 * *guest*.  It joins the group of that name in the scope HTI_SCOPE_GUESTS, from
 * which all nodes and subprocesses learn that it is one.  Each of them passes
 * over a guest's name if it knows the node before the colon.
 *
 * Thread: any that does not hold the directory lock.  In a subprocess, these
 * functions may ask the parent. */
#ifndef HTI_ACTOR_GROUPS_GUESTS_H
#define HTI_ACTOR_GROUPS_GUESTS_H

#include <string.h>

#include "actor/registry/directory.h"

#define HTI_SCOPE_GUESTS HTI_SYSTEM_PREFIX "guests"

/* A guest must stay in its group for as long as it has its name, also when it
 * leaves all other groups or is carried to another process. */
static inline bool hti_marks_guests(const char *scope)
{
    return strcmp(scope, HTI_SCOPE_GUESTS) == 0;
}

/* Returns whether the text before the first colon is the name of this node, or
 * of a trusted node that is or was connected to it.  The host is left out. */
bool hti_names_a_node(ht_node *node, const char *text);
/* Returns whether a restricted node must not give a child this name. */
bool hti_name_is_address(ht_node *node, const char *name);
/* Returns whether a lookup must pass over `holder`, which has the name. */
bool hti_guest_yields(ht_node *node, const char *name, ht_ref holder);
/* Frees what hti_rt_node_met() has recorded. */
void hti_dir_forget_met(struct hti_directory *dir);

#endif /* HTI_ACTOR_GROUPS_GUESTS_H */
