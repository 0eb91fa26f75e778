/* SPDX-License-Identifier: Apache-2.0 */
/* dispatch.h - the part of dispatch.c that is private to this directory.
 *
 * Everything here runs in the entity's actor. */
#ifndef HTE_ENTITY_INSTANCE_DISPATCH_H
#define HTE_ENTITY_INSTANCE_DISPATCH_H

#include "addons/entity/instance/state.h"

/* Replaces the state with a deserialized one.  Returns false, and keeps the old
 * state, if `packed` is corrupt or we are out of memory. */
bool hte_instance_set_state(ht_actor *self,
                            struct instance *instance,
                            ProtobufCBinaryData packed);

#endif /* HTE_ENTITY_INSTANCE_DISPATCH_H */
