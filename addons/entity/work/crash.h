/* SPDX-License-Identifier: Apache-2.0 */
/* crash.h - tracks what a process must still do after an entity's actor has
 * crashed it.  The crashed thread waits in its signal handler, and has sent the
 * actor's last letter with the error HTE_CRASHED.
 *
 * A *culprit* is the entity that crashed, or an entity on this node whose post
 * or call it was handling.  Only culprits are still written.  The process may
 * die once each of them has stored its changes and sent its replies. */
#ifndef HTE_ENTITY_WORK_CRASH_H
#define HTE_ENTITY_WORK_CRASH_H

#include "addons/entity/state/state.h"

/* Returns the error for a request that has crashed its process.  For a post, it
 * is one that the sender counts as a crash rather than as a failed try, even if
 * the sender runs release 0.13.0. */
ht_err hte_crash_error(const struct hte_request *request);

/* Records that the entity's actor has crashed this process, and fails the
 * requests of the local entities that are waiting for it. */
void hte_crash_begin(struct hte_entity *e);
/* Checks whether a culprit has finished, and lets the process die after the
 * last one. */
void hte_crash_step(struct hte_entity *e);
/* Returns whether the entity's record must be left alone, because a crash may
 * have corrupted our copy of it. */
bool hte_crash_forbids_io(const struct hte_entity *e);

#endif /* HTE_ENTITY_WORK_CRASH_H */
