/* SPDX-License-Identifier: Apache-2.0 */
/* tools.h - private helpers for starting a Raft member and for working on its
 * directory.  The files that implement hardtack/raft.h share them, and the
 * key-value store uses them too. */
#ifndef HTI_RAFT_TOOLS_H
#define HTI_RAFT_TOOLS_H

#include <hardtack/metrics.h>
#include <hardtack/raft.h>

#include "addons/store/raft/core/core.h"

/* This is ht_raft_start() for a machine whose snapshots have a version.  With
 * check_format, which may be NULL, the member refuses a newer snapshot before
 * it changes its directory. */
HT_MUSTUSE ht_err hts_raft_start(ht_node *node,
                                 const ht_raft_config *config,
                                 const ht_raft_machine *table,
                                 void *machine,
                                 hts_format_fn check_format,
                                 ht_raft **ret_raft);

/* Checks a configuration as a start does, but opens no directory. */
HT_MUSTUSE ht_err hts_raft_check_config(const ht_raft_config *config);
/* Sets what ht_raft_start_error() returns in this thread: "what: text". */
void hts_raft_set_error(const char *what, const char *text);
/* Whether a group may have this name. */
bool hts_raft_group_valid(const char *group);
/* Chooses a random id for a member and, if group is true, a new group with its
 * secret.  node NULL: the random numbers are the system's. */
HT_MUSTUSE ht_err hts_raft_draw(ht_node *node,
                                bool group,
                                struct hts_meta *ret_who);

/* These do the work of ht_raft_backup() and ht_raft_restore_backup() on open
 * directories.  The backup is the file `name`.  node is as in hts_raft_draw().
 */
HT_MUSTUSE ht_err hts_raft_backup(const struct hts_disk *from,
                                  const struct hts_disk *to,
                                  const char *name);
HT_MUSTUSE ht_err hts_raft_restore(ht_node *node,
                                   const struct hts_disk *from,
                                   const char *name,
                                   const struct hts_disk *to,
                                   const char *node_name);

/* Only the member's actor may call the next three functions. */
struct hts_log_state hts_raft_log_state(const ht_raft *raft);
/* Restarts the member with a new id, and DELETES its log and its snapshots. The
 * files of a member that has lost entries are set aside instead (disk/store.h).
 * If `found` is true, it becomes the only member of a new group.  From this
 * call on, the old member takes no message of its group. */
void hts_raft_renew(ht_raft *raft, bool found);
/* Makes the service refuse to remove the members for which is_listed() is true.
 */
void hts_raft_keep(ht_raft *raft,
                   bool (*is_listed)(void *machine, const char *node));

/* Returns the number of members in the latest status.  Only the member's actor
 * may call this. */
uint32_t hts_raft_members(const ht_raft *raft);
/* Returns the histogram of a member's commits, in microseconds.  Any thread may
 * read it for as long as raft lives. */
const ht_histogram *hts_raft_commit_durations(const ht_raft *raft);

#endif /* HTI_RAFT_TOOLS_H */
