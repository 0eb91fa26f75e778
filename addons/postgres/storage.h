/* SPDX-License-Identifier: Apache-2.0 */
/* storage.h - the storage of entities in PostgreSQL.  It needs no argument, and
 * serves each type whose actor htp_client_start() has started. */
#ifndef HTP_STORAGE_H
#define HTP_STORAGE_H

#include <hardtack/entity.h>

extern const ht_entity_storage htp_storage;

#endif /* HTP_STORAGE_H */
