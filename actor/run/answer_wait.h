/* SPDX-License-Identifier: Apache-2.0 */
/* answer_wait.h - waits for the answer to a call.
 *
 * Waking a thread takes longer than a quick call.  So a thread of the program
 * that makes one call after another first polls for its answer, as a loop polls
 * for its work (base/os/pause.h).  A callback on a scheduler never polls.
 *
 * Thread: the one that waits. */
#ifndef HTI_ACTOR_RUN_ANSWER_WAIT_H
#define HTI_ACTOR_RUN_ANSWER_WAIT_H

#include "actor/run/wait.h"

/* Works like hti_wait_for() with HTI_WAIT_ANSWER. */
ht_err hti_answer_wait(ht_node *node, struct hti_wait *wait, uint32_t ms);

#endif /* HTI_ACTOR_RUN_ANSWER_WAIT_H */
