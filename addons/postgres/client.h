/* SPDX-License-Identifier: Apache-2.0 */
/* client.h - the actor that has the connections of one type.
 *
 * It has a queue and a connection for each statement of sql.h, so a read never
 * waits for a commit.  What arrives while a statement runs is the next batch.
 *
 * A call's variant is the statement's name, and its arguments are the request.
 * Every call is answered: with the records, HT_EDENIED, HTP_NOT_NEW, or another
 * error if the outcome is not known.
 *
 * Thread: the actor's; only connecting blocks, in the node's pool.  It lives as
 * long as its node. */
#ifndef HTP_CLIENT_H
#define HTP_CLIENT_H

#include <hardtack.h>

/* The reason that stands for HT_EEXIST, with which an actor cannot answer. */
#define HTP_NOT_NEW "the number is not new"

/* Blocks and fails as ht_entity_postgres(). */
HT_MUSTUSE ht_err htp_client_start(ht_node *node,
                                   const char *type,
                                   const char *conninfo);
/* The actor of a type; none if there is none. */
ht_ref htp_client_find(ht_node *node, const char *type);

#endif /* HTP_CLIENT_H */
