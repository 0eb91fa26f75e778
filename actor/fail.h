/* SPDX-License-Identifier: Apache-2.0 */
/* fail.h - ends an actor whose handler failed outside the actor's callbacks, as
 * happens with Python handlers.
 *
 * Call this only from the thread that runs the actor. */
#ifndef HTI_ACTOR_FAIL_H
#define HTI_ACTOR_FAIL_H

#include <hardtack/actor.h>

/* Like ht_actor_fail_verbatim(), but the caller supplies the method name to
 * log. */
ht_err hti_actor_fail_in(ht_actor *self, const char *method, const char *text);

#endif /* HTI_ACTOR_FAIL_H */
