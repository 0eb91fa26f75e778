/* SPDX-License-Identifier: Apache-2.0 */
/* sql.h - the tables, and the statements for the functions of a storage.
 *
 * A statement does a batch of requests.  A request is an argument block
 * (hardtack/args.h) with the values of enum htp_column.  Numbers have 8 bytes
 * in network order there, as in PostgreSQL's binary format, so values are
 * passed on as they are.
 *
 * Thread: any; one at a time for a connection. */
#ifndef HTP_SQL_H
#define HTP_SQL_H

#include <hardtack.h>
#include <libpq-fe.h>

enum htp_statement {
    HTP_OPEN,
    HTP_READ,
    HTP_WRITE,
    HTP_REPLACE, /* a write to a record that has pieces */
    HTP_APPEND,
    HTP_DUE,
    HTP_STATEMENTS
};

enum htp_column {
    HTP_TYPE,
    HTP_SHARD,
    HTP_EPOCH,
    HTP_TOKEN,
    HTP_ID,
    HTP_NUMBER,
    HTP_DATA,
    HTP_DUE_MS,
    HTP_PIECES,
    HTP_COLUMNS
};

/* "open", "read", "write", "replace", "append", "due". */
const char *htp_sql_name(enum htp_statement statement);

/* Connects, makes the tables if there are none, and prepares the statement.
 * Blocks.  HT_ENOCONN, HT_ECONFIG.  *ret_conn is written also after an error,
 * for PQerrorMessage() and PQfinish(). */
HT_MUSTUSE ht_err htp_sql_connect(const char *conninfo,
                                  enum htp_statement statement,
                                  PGconn **ret_conn);

/* Begins the connection's statement.  Does not block.  HT_ENOCONN, HT_ENOMEM.
 */
HT_MUSTUSE ht_err htp_sql_send(PGconn *conn,
                               const ht_bytes *const *requests,
                               size_t count);

/* Returns the outcome of the request with that index, and adds id, number,
 * data, due time and pieces of each of its records to records.  Call it for the
 * requests in their order; *row begins at 0. */
HT_MUSTUSE ht_err htp_sql_outcome(const PGresult *result,
                                  size_t index,
                                  int *row,
                                  ht_args *records);

#endif /* HTP_SQL_H */
