/* SPDX-License-Identifier: Apache-2.0 */
/* copy.h - decides what a write does to the JSON copy of its entity's state.
 *
 * Only the section [postgres] refers to this code.  A plugin that links the
 * static library for ht_entity_postgres() must not need it, because it uses
 * functions that no library exports.
 *
 * Thread: the actor of a type (client.h). */
#ifndef HTP_COPY_H
#define HTP_COPY_H

#include <hardtack/entity.h>

#include "addons/postgres/client.h"

/* Tells the actor of a type how to convert the type's states from now on.  It
 * is the function ht_entity_assignment.describe. */
void htp_copy_describe(ht_node *node,
                       const char *type,
                       const ht_entity_description *description);

#endif /* HTP_COPY_H */
