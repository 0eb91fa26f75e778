/* SPDX-License-Identifier: Apache-2.0 */
/* log_driver.h - the actor through which a member of the key-value store
 * reaches its log in PostgreSQL.  It has one connection, and answers the calls
 * of addons/store/kv/table/calls.h.
 *
 * Thread: any, but not an actor. */
#ifndef HTP_LOG_DRIVER_H
#define HTP_LOG_DRIVER_H

#include "addons/postgres/connection/session.h"

/* Creates the store's tables if there are none, and starts the actor, which
 * lives as long as the node.  It copies the texts.  It blocks and fails as
 * ht_entity_postgres() does, and then writes the reason to why. */
HT_MUSTUSE ht_err htp_log_driver_start(ht_node *node,
                                       const char *cluster,
                                       const char *store,
                                       const char *conninfo,
                                       char why[HTP_WHY_BYTES]);

#endif /* HTP_LOG_DRIVER_H */
