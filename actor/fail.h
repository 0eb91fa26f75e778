/* SPDX-License-Identifier: Apache-2.0 */
/* fail.h - ends an actor whose handler has failed outside of its callbacks, as
 * the handlers of Python do.
 *
 * Thread: the one that runs the actor. */
#ifndef HTI_ACTOR_FAIL_H
#define HTI_ACTOR_FAIL_H

#include <hardtack/actor.h>

/* Is like ht_actor_fail(), but takes the method that the log names. */
ht_err hti_actor_fail_in(ht_actor *self, const char *method, const char *text);

#endif /* HTI_ACTOR_FAIL_H */
