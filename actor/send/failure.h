/* SPDX-License-Identifier: Apache-2.0 */
/* failure.h - logs that an actor has failed, or that a cast has failed or was
 * not understood.  Each kind of line has its own limited rate.
 *
 * Thread: the one that runs the actor.  No lock may be held. */
#ifndef HTI_ACTOR_SEND_FAILURE_H
#define HTI_ACTOR_SEND_FAILURE_H

#include "actor/state/state.h"

/* Logs HT-ACTOR-FAILED.  method may also name a callback, as "(timer)" does. */
void hti_log_failure(ht_actor *actor,
                     ht_log_level level,
                     const char *method,
                     const char *text);
/* Logs the error that is about to end the actor, unless its failure has been
 * logged.  So the innermost caller, which knows the method best, writes the
 * line. */
void hti_log_fatal_error(ht_actor *actor, const char *method, ht_err err);
/* Logs HT-ACTOR-FAILED for an actor that has not started, and so has no pid. */
void hti_log_failed_start(ht_node *node, const char *title, ht_err err);
/* Logs a cast for which the handler has returned HT_ENOVARIANT or HT_EARGS. */
void hti_log_refused_cast(ht_actor *actor, const ht_msg *msg, ht_err err);
/* Logs the error of the cast that the actor is handling, under that id. */
void hti_log_failed_cast(ht_actor *actor,
                         const char *id,
                         ht_err err,
                         const char *reason);

#endif /* HTI_ACTOR_SEND_FAILURE_H */
