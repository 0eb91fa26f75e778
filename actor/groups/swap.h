/* SPDX-License-Identifier: Apache-2.0 */
/* swap.h - replaces a node's subscribers (actor/event/gaps.h) in one step,
 * wherever a copy of its groups is kept.
 *
 * An upgrade replaces the subscribers of one process with those of another.
 * Peers and subprocesses are told one membership at a time, so a publisher
 * there would briefly reach both the old subscribers and the new ones.  The
 * changes are therefore enclosed in two *marks*, which make them a *swap*.  The
 * receiver collects them, and applies them all under the directory lock.
 *
 * A mark says that pid 0 has left a group in HTI_SCOPE_SWAP.  A receiver that
 * does not know of swaps, such as 0.13.0, ignores that like the removal of any
 * unknown member.  It applies the changes one by one, so the joins must come
 * first, or else it would lose publications. */
#ifndef HTI_ACTOR_GROUPS_SWAP_H
#define HTI_ACTOR_GROUPS_SWAP_H

#include "actor/state/coprocess.h"

#define HTI_SCOPE_SWAP "hardtack.swap"

/* The changes that a receiver has collected.  The pointer that it keeps for
 * each sender is NULL between swaps. */
struct hti_swap;

/* These two send the marks to peers and subprocesses.  The caller must hold the
 * directory lock from the first to the second. */
void hti_swap_begin(ht_node *node);
void hti_swap_end(ht_node *node);

/* Returns whether a received change in `scope`, which may be NULL, must be
 * passed to hti_swap_receive() instead of being applied. */
bool hti_swap_applies(const struct hti_swap *swap, const char *scope);
/* Handles a mark, or collects a change.  `by` is the member's node, or NULL if
 * that is this node.  Takes the directory lock, and fails with the same errors
 * as hti_rt_group_remote(). */
ht_err hti_swap_receive(ht_node *node,
                        struct hti_swap **swap,
                        const struct hti_announcer *by,
                        const struct hti_dir_news *news);
/* Discards the swap, if any, of a sender that has been lost. */
void hti_swap_discard(struct hti_swap **swap);

#endif /* HTI_ACTOR_GROUPS_SWAP_H */
