/* SPDX-License-Identifier: Apache-2.0 */
/* guests.h - prevents a restricted node from hijacking an address by choosing
 * it as an actor's name.
 *
 * In a lookup, an actor's name takes precedence over the forms NODE:NAME, :NAME
 * and global:NAME (find.c).  A restricted node that spawns a child on another
 * node could therefore name it so as to intercept the messages for such an
 * address.  The node that hosts the child rejects these names.  However, it
 * cannot tell "b:billing" from a harmless name like "user:17" if node b
 * connects only later, or only to other nodes.
 *
 * To close this gap, a child is marked as a *guest* if its name contains a
 * colon and was chosen by a restricted node.  A guest joins the group with the
 * same name in the scope HTI_SCOPE_GUESTS, which is how all nodes and
 * subprocesses learn of its status.  Each of them ignores a guest's name if the
 * part before the colon is a node that it knows.
 *
 * Thread: any that does not hold the directory lock.  In a subprocess, these
 * functions may query the parent. */
#ifndef HTI_ACTOR_GROUPS_GUESTS_H
#define HTI_ACTOR_GROUPS_GUESTS_H

#include <string.h>

#include "actor/registry/directory.h"

#define HTI_SCOPE_GUESTS HTI_SYSTEM_PREFIX "guests"

/* Returns whether this is the scope whose groups mark actors as *guests*, whose
 * names were chosen by a restricted node and contain a colon.  A guest must
 * stay in its group for as long as it has its name, even if it leaves all other
 * groups or is moved to another process. */
static inline bool hti_marks_guests(const char *scope)
{
    /* NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): it is a key */
    return strcmp(scope, HTI_SCOPE_GUESTS) == 0;
}

/* Returns whether the text before the first colon names this node, or a trusted
 * node that is or has been connected to it.  Node names are compared without
 * their @HOST part. */
bool hti_names_a_node(ht_node *node, const char *text);
/* Returns whether the name could be mistaken for another kind of address, in
 * which case a restricted node must not give it to a child. */
bool hti_name_is_address(ht_node *node, const char *name);
/* Returns whether a lookup of `name` must ignore the actor that holds it.  This
 * is the case if a restricted node chose the name, and the text before its
 * first colon names a known node. */
bool hti_guest_name_is_ignored(ht_node *node, const char *name, ht_ref holder);
/* Frees the node names recorded by hti_rt_node_met(). */
void hti_dir_forget_met(struct hti_directory *dir);

#endif /* HTI_ACTOR_GROUPS_GUESTS_H */
