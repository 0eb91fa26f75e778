/* SPDX-License-Identifier: Apache-2.0 */
/* packed.h - converts an entity's state to and from its packed form, and
 * compares the state with the packed copy that the actor has saved.
 *
 * Everything here runs in the entity's actor. */
#ifndef HTE_ENTITY_INSTANCE_PACKED_H
#define HTE_ENTITY_INSTANCE_PACKED_H

#include "addons/entity/instance/state.h"

/* Replaces the state with a deserialized one.  Returns false, and keeps the old
 * state, if `packed` is corrupt or we are out of memory. */
bool hte_instance_set_state(ht_actor *self,
                            struct instance *instance,
                            ProtobufCBinaryData packed);
/* Queues the state for the manager, and updates the saved copy.  Ends the actor
 * if the state cannot be stored. */
void hte_instance_queue_state(struct instance *instance);
/* Ends the actor if its changes are too large to be stored. */
void hte_instance_check_size(struct instance *instance);

/* Returns whether the state differs from its saved copy, which must exist. */
bool hte_instance_differs(const struct instance *instance);
/* Marks the state as changed, and warns, if the program has modified it without
 * calling ht_entity_change_as(). */
void hte_instance_compare(ht_actor *self, struct instance *instance);

/* Calls hte_instance_compare() after a callback.  A type that declares its
 * changes is compared only if a call has failed, so that the rollback does not
 * leave an undeclared change behind for the next call to store. */
static inline void hte_instance_find_change(ht_actor *self,
                                            struct instance *instance)
{
    if (!instance->is_checked &&
        (!instance->declares_changes || instance->call.has_failed)) {
        hte_instance_compare(self, instance);
    }
}

#endif /* HTE_ENTITY_INSTANCE_PACKED_H */
