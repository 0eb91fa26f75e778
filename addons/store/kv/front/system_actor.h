/* SPDX-License-Identifier: Apache-2.0 */
/* system_actor.h - tells whether an actor on another node is one of Hardtack's
 * own, by its service.  Some of these actors have no service, so a caller also
 * asks ht_has_system_name().  Any thread may call it. */
#ifndef HTI_KV_FRONT_SYSTEM_ACTOR_H
#define HTI_KV_FRONT_SYSTEM_ACTOR_H

#include <hardtack/actor.h>

/* Takes the reply of the actor's node to Describe.  After an error the answer
 * is yes, except for a hidden node, which has no actor for administration that
 * could be asked or reached. */
bool hts_kv_has_system_service(const ht_reply *described);

#endif /* HTI_KV_FRONT_SYSTEM_ACTOR_H */
