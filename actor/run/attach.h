/* SPDX-License-Identifier: Apache-2.0 */
/* attach.h - runs the turns and the waits of an actor that belongs to a thread
 * of the program.  event/enter.h explains when that thread is inside its actor.
 *
 * Thread: the comment of each function names it. */
#ifndef HTI_ACTOR_RUN_ATTACH_H
#define HTI_ACTOR_RUN_ATTACH_H

#include "actor/state/state.h"

struct hti_attachment;
struct hti_wait;

/* These two are for the thread while it is inside.  The first blocks until the
 * wait has ended.  The second is told what a receive has taken, and returns a
 * copy of the event that outlives the actor. */
ht_err hti_attachment_wait(struct hti_attachment *attachment,
                           struct hti_wait *wait,
                           uint64_t deadline_ns);
const ht_event *hti_attachment_keep(struct hti_attachment *attachment,
                                    const ht_event *event);

/* The thread calls this while it is inside, before it waits for messages.  If
 * it is the main thread of a subprocess, the program is then ready. */
void hti_attachment_listen(const struct hti_attachment *attachment);

/* Returns whether a callback has called ht_detach().  It is for the thread
 * while it is inside. */
bool hti_attachment_is_detached(const struct hti_attachment *attachment);

/* Returns whether the program has given a handle for the messages. */
bool hti_attachment_has_handler(const struct hti_attachment *attachment);

/* Runs the actor's turn on a scheduler. */
void hti_attachment_turn(struct hti_attachment *attachment);

#endif /* HTI_ACTOR_RUN_ATTACH_H */
