/* SPDX-License-Identifier: Apache-2.0 */
/* publish.h - the side of ht_entity_publish() that runs in the entity's actor.
 * This header is private to this directory. */
#ifndef HTE_ENTITY_INSTANCE_PUBLISH_H
#define HTE_ENTITY_INSTANCE_PUBLISH_H

#include "addons/entity/instance/state.h"

/* Implements ht_entity_publish(). */
HT_MUSTUSE ht_err hte_instance_publish(struct instance *instance,
                                       const char *group,
                                       const char *method,
                                       const ProtobufCMessage *message);

#endif /* HTE_ENTITY_INSTANCE_PUBLISH_H */
