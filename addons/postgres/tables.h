/* SPDX-License-Identifier: Apache-2.0 */
/* tables.h - creates the PostgreSQL tables in which entities are saved, and
 * checks their identity and the version of their format.  The identity is a
 * text that tells this set of tables from any other, so that a node notices
 * when it has reached the wrong database.
 *
 * Both values are stored in one special row of the table hardtack_shard.  That
 * row is called the *label*.  Its column "type" holds a name that no entity
 * type can have, "epoch" holds the identity, and "token" holds the version.
 *
 * Tables that Hardtack 0.2.0 created have no label.  Because the label is an
 * ordinary row, a database role that may only read and write rows can add it to
 * them, and nodes that still run 0.2.0 do not notice it.
 *
 * Thread: any.  The functions block for each statement as htp_session_wait()
 * does.  After an error, the struct htp_session has the error message. */
#ifndef HTP_TABLES_H
#define HTP_TABLES_H

#include "addons/postgres/connection/session.h"
#include "base/os/error_message.h"

#define HTP_FORMAT         1
#define HTP_IDENTITY_BYTES 100

/* The source of a query for that row. */
#define HTP_LABEL_TYPE "'(tables)'"
#define HTP_LABEL      "hardtack_shard WHERE type = " HTP_LABEL_TYPE " AND shard = 0"

/* Ends a block that creates tables. */
#define HTP_NO_RIGHT                                                           \
    "EXCEPTION WHEN insufficient_privilege THEN"                               \
    "  RAISE '%; let the owner of the schema run postgres.sql, which is in"    \
    " config/ of the sources and is installed in share/hardtack/', SQLERRM;"

/* Describes the server and the tables that a connection has reached. */
struct htp_site {
    char identity[HTP_IDENTITY_BYTES];
    char server[32]; /* when it was started, which tells servers apart */
    bool pooled;     /* a pooler is in between */
    /* The rest is set only at a node's start. */
    bool created; /* this connection has created the store */
    /* The schema of the tables, and the first schema of the search_path.  Both
     * are empty if they are the same. */
    char schema[64], first_schema[64];
};

/* process is the text of pg_backend_pid() in a statement of that session. */
bool htp_is_pooled(const struct htp_session *session, const char *process);

/* Makes the tables if there are none, and labels those that have no label.
 * Changes nothing if they have one. */
HT_MUSTUSE ht_err htp_tables_make(struct htp_session *session);

/* Makes the table hardtack_state and the view hardtack_stale, unless they
 * exist. */
HT_MUSTUSE ht_err htp_tables_make_copies(struct htp_session *session);
/* Creates the table of rows if it is missing, and if the role may do so. */
HT_MUSTUSE ht_err htp_tables_make_rows(struct htp_session *session);

/* Reads the label.  HT_ECONFIG: there is none, the format is newer than ours,
 * or the identity is not the expected one.  An empty text expects any. */
HT_MUSTUSE ht_err htp_tables_inspect(struct htp_session *session,
                                     const char *expected,
                                     struct htp_site *ret_site);

/* Sets the two schemas of the site, for a table that exists. */
HT_MUSTUSE ht_err htp_tables_locate(struct htp_session *session,
                                    const char *table,
                                    struct htp_site *site);
/* Writes the line HT-POSTGRES-SCHEMA if the site has two schemas. */
void htp_tables_log_schema(ht_node *node, const struct htp_site *site);

#endif /* HTP_TABLES_H */
