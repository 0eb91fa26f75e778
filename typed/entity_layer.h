/* SPDX-License-Identifier: Apache-2.0 */
/* entity_layer.h - lets typed casts and replies tell an entity's actor what it
 * needs to warn about mistakes. */
#ifndef HTI_TYPED_ENTITY_LAYER_H
#define HTI_TYPED_ENTITY_LAYER_H

#include <hardtack/layer.h>

/* This directly follows the ht_layer of an entity's actor. */
struct hti_entity_layer {
    /* Called if ht_fail() finds that its call has already been answered. */
    void (*failed_answered)(ht_actor *self, ht_call call);
    /* The ht_layer.cause of the latest typed cast to an entity, or 0. */
    uint64_t cast_cause;
};

/* Returns NULL unless self is an entity's actor, whose layer is the only one
 * with a `failed_late` hook. */
static inline struct hti_entity_layer *hti_entity_layer_of(const ht_actor *self)
{
    ht_layer *layer = self != NULL ? ht_layer_of(self) : NULL;

    return layer != NULL && layer->failed_late != NULL
               ? (struct hti_entity_layer *)(layer + 1)
               : NULL;
}

#endif /* HTI_TYPED_ENTITY_LAYER_H */
