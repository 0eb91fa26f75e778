/* SPDX-License-Identifier: Apache-2.0 */
/* storage.h - the storage of entities in PostgreSQL.  It needs no argument, and
 * serves each type whose actor htp_client_start() has started. */
#ifndef HTP_STORAGE_H
#define HTP_STORAGE_H

#include <hardtack/entity.h>

extern const ht_entity_storage htp_storage;

/* This is the function ht_entity_assignment.mark_stale. */
void htp_storage_mark_stale(void *storage,
                            ht_actor *self,
                            const char *type,
                            const ht_entity_record *record,
                            ht_entity_done_fn done,
                            void *arg);

#endif /* HTP_STORAGE_H */
