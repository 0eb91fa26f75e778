/* SPDX-License-Identifier: Apache-2.0 */
/* layer.h - tells a service about the message that a layer has delivered.
 *
 * Thread: the one that runs the actor. */
#ifndef HTI_ACTOR_RUN_LAYER_H
#define HTI_ACTOR_RUN_LAYER_H

#include <hardtack/actor.h>

/* Returns whether msg is a layer's cast whose sender waits for the result, such
 * as a post to an entity.  msg may be NULL. */
bool hti_layer_is_awaited_cast(const ht_msg *msg);

#endif /* HTI_ACTOR_RUN_LAYER_H */
