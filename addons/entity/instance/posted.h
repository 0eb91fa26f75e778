/* SPDX-License-Identifier: Apache-2.0 */
/* posted.h - the posts of an entity, as its actor knows them.
 *
 * Thread: the entity's actor. */
#ifndef HTE_ENTITY_INSTANCE_POSTED_H
#define HTE_ENTITY_INSTANCE_POSTED_H

#include "addons/entity/instance/state.h"

/* These do the work of ht_entity_post(), ht_entity_unpost() and
 * ht_entity_forget(), and tell the manager. */
HT_MUSTUSE ht_err hte_posted_add(ht_actor *self,
                                 struct instance *instance,
                                 const ht_entity_message *message);
HT_MUSTUSE ht_err hte_posted_withdraw(struct instance *instance,
                                      const char *name);
void hte_posted_withdraw_all(struct instance *instance);

/* These follow the manager's letters HTE_POST and HTE_UNPOST. */
void hte_posted_take(struct instance *instance,
                     const struct hte_letter *letter);
void hte_posted_drop(struct instance *instance, uint64_t id);

bool hte_posted_has(struct instance *instance, uint64_t id);
void hte_posted_fini(struct instance *instance);

#endif /* HTE_ENTITY_INSTANCE_POSTED_H */
