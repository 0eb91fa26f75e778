/* SPDX-License-Identifier: Apache-2.0 */
/* hardtack/postgres.h - stores entities in PostgreSQL, for data that does not
 * fit into the memory of the key-value store.  Link with libhardtack-postgres.
 *
 * The configuration file says which types are kept there, if the program lists
 * ht_postgres_part.  Or the code of a type names the database:
 *
 *   err = ht_entity_postgres(node, "host=db dbname=shop", &type);
 *   if (!err)
 *       err = ht_entity_host(node, &type);
 *
 * The key-value store still records which node owns an entity.  All nodes that
 * run entities of one type must use the same database.  docs/postgres.md states
 * the requirements for standby servers and connection poolers. */
#ifndef HARDTACK_POSTGRES_H
#define HARDTACK_POSTGRES_H

#include <hardtack/entity.h>

#ifdef __cplusplus
extern "C" {
#endif

/**
 * A component for ht_run() (see hardtack/program.h) that reads the sections
 * [postgres LABEL] of the configuration file.  The types that such a section
 * lists keep their states in its database, also if they run in a subprocess,
 * and must not set ht_entity_type.storage.  The start blocks and fails as
 * ht_entity_postgres() does.  In the array of components for ht_config_load(),
 * list it after ht_entity_part, and before the components that host types.
 */
extern HT_API const ht_part ht_postgres_part;

/**
 * Makes the entities of a type keep their states in PostgreSQL, by filling in
 * type->storage and type->storage_arg.  type->actor.name must already be set.
 * conninfo is a libpq connection string or URI, and is copied.
 *
 * The function creates the tables hardtack_shard, hardtack_entity and
 * hardtack_piece if they do not exist, and hardtack_row if it may.  The node
 * uses exactly these tables until it ends.  It opens up to seven connections
 * for the type, and reconnects when a connection is lost.
 *
 * Do not call it from an actor.  It blocks until the server has answered, for
 * at most 20 seconds plus the connect_timeout (5 seconds by default) of each
 * database host in conninfo.  It returns HT_OK, HT_EINVAL, HT_ENOMEM,
 * HT_ECLOSED or one of these errors; the node's log explains the first two:
 *
 *   HT_ENOCONN  conninfo is malformed, or the server cannot be reached, does
 *               not answer, is read-only or refuses the login.
 *   HT_ECONFIG  The tables cannot be created or used, for example because a
 *               privilege is missing or their format is newer.  Or the database
 *               does not store UTF-8, or libpq is not installed.
 *   HT_EEXIST   The function was already called for this type, or a section
 *               [postgres LABEL] lists the type.
 */
HT_API HT_MUSTUSE ht_err ht_entity_postgres(ht_node *node,
                                            const char *conninfo,
                                            ht_entity_type *type);

#ifdef __cplusplus
}
#endif

#endif /* HARDTACK_POSTGRES_H */
