/* SPDX-License-Identifier: Apache-2.0 */
/* client.h - declares the actor that reads and writes the saved state of one
 * type of entity in PostgreSQL.  The actor owns the type's batchers, which are
 * queues of requests with one database connection each (batches.h).  It runs
 * until its node stops.
 *
 * In a call to this actor, the method name selects an SQL statement of sql.h,
 * and the arguments are the values for that statement.  The actor answers every
 * call, either with saved records of entities or with an error. */
#ifndef HTP_CLIENT_H
#define HTP_CLIENT_H

#include <hardtack.h>

#include "addons/postgres/connection/session.h"

struct htp_client;

/* Converts the records of a type for the JSON copies of their states. */
struct htp_copier {
    /* Returns the value of HTP_JSON (sql.h), which is valid until the next
     * call. */
    ht_bytes (*convert)(struct htp_copier *copier, ht_bytes record);
    void (*drop)(void *copier);
};

/* Starts the actor of a type.  It blocks and fails as ht_entity_postgres()
 * does, and also writes the reason to why.  With json, each write also keeps
 * the copy of its state in the table hardtack_state. */
HT_MUSTUSE ht_err htp_client_start(ht_node *node,
                                   const char *type,
                                   const char *conninfo,
                                   bool json,
                                   char why[HTP_WHY_BYTES]);
/* Replaces the actor's copier, in a callback of that actor.  It takes the
 * copier, which may be NULL.  Without one, the copies are NULL. */
void htp_client_set_copier(struct htp_client *client,
                           struct htp_copier *copier);
/* Returns the actor of a type, or a ref that is none if the type has no
 * actor. */
ht_ref htp_client_find(ht_node *node, const char *type);
/* Converts a reply of the actor to the error that an ht_entity_done_fn
 * takes. */
ht_err htp_client_outcome(const ht_reply *reply);

#endif /* HTP_CLIENT_H */
