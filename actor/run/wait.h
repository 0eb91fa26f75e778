/* SPDX-License-Identifier: Apache-2.0 */
/* wait.h - lets code wait for a signal in the same way, whether it runs in an
 * ordinary thread or in an actor's callback.  An ordinary thread blocks.  A
 * callback is suspended, which requires that its actor was spawned with
 * ht_actor_spec.waits.  The functions are used like this:
 *
 *   err = hti_wait_init(&wait, node, "the supervisor");
 *   ... give &wait to the code that will call hti_wait_signal() ...
 *   err = hti_wait_for(&wait, HTI_WAIT_ANSWER, timeout_ms);
 *   hti_wait_fini(&wait);
 *
 * If hti_wait_for() fails, the signalling code still has the pointer &wait.
 * Take it back from that code before calling hti_wait_fini().  If that code is
 * already about to signal, call hti_wait_for() again with HTI_WAIT_BRIEF, a
 * kind of wait that nothing cancels.
 *
 * A callback may resume on another thread: see base/os/stack.h.  No lock may be
 * held during a wait. */
#ifndef HTI_ACTOR_RUN_WAIT_H
#define HTI_ACTOR_RUN_WAIT_H

#include <stdatomic.h>

#include "actor/mailbox/wait_signal.h"
#include "base/os/latch.h"
#include "base/os/stack.h"

/* Returns whether the caller may wait.  An ordinary thread may, if the node has
 * threads or is simulated.  A callback may, if its actor belongs to the node
 * and was spawned with ht_actor_spec.waits. */
bool hti_may_wait(const ht_node *node);

/* Fails as hti_wait_init() does with all but HT_EOVERLOAD.  It is for a
 * function that waits only at times, so that a loop around it ends with its
 * actor, and a mistake does not show only under load. */
HT_MUSTUSE ht_err hti_wait_check(ht_node *node);
/* Returns a static text that explains an error of hti_wait_init(), or "". */
const char *hti_wait_why(ht_node *node, ht_err err);
/* Prepares a wait.  Fails with HT_EINVAL if the caller may not wait, which it
 * logs, HT_ECLOSED if the node is dead, HT_EOVERLOAD if its callback has got no
 * stack, and HT_ECANCELLED if its actor must end now. */
HT_MUSTUSE ht_err hti_wait_init(struct hti_wait *wait,
                                ht_node *node,
                                const char *what);
/* Call it after the wait has returned HT_OK, or when nobody can signal it any
 * more. */
void hti_wait_fini(struct hti_wait *wait);
/* Waits for the signal, for at most ms, which may be HT_INFINITE.  Fails with
 * HT_ETIMEDOUT, HT_ECANCELLED or HT_ENOMEM, and may then be called again. */
ht_err
hti_wait_for(struct hti_wait *wait, enum hti_wait_kind kind, uint32_t ms);
/* Works like hti_wait_for() for an actor, until a time of hti_now().  With 0,
 * the callback only lets other actors run. */
ht_err hti_wait_until(struct hti_wait *wait,
                      enum hti_wait_kind kind,
                      uint64_t deadline_ns);

/* Blocks this thread until an actor of the node opens the latch, or ms have
 * passed.  On a simulated node, it runs the simulation meanwhile. */
bool hti_block_on(ht_node *node, struct hti_latch *latch, uint32_t ms);

/* Sleeps for ms milliseconds.  It fails as hti_wait_init() and hti_wait_for()
 * do. */
ht_err hti_pause(ht_node *node, uint32_t ms, const char *what);

/* For the runner of an actor with ht_actor_spec.waits: looks at the new items,
 * and handles those that must not wait until the actor receives them. */
void hti_wait_handle_urgent(ht_actor *actor);
/* For the runner of an actor that waits: true if the wait has ended, and the
 * callback must be resumed. */
bool hti_wait_poll(ht_actor *actor);

#endif /* HTI_ACTOR_RUN_WAIT_H */
