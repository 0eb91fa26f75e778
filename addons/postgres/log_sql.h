/* SPDX-License-Identifier: Apache-2.0 */
/* log_sql.h - the tables in which PostgreSQL keeps the log of the key-value
 * store, and the statements for the calls of addons/store/kv/table/calls.h.
 *
 * Thread: any, but only one at a time for each session. */
#ifndef HTP_LOG_SQL_H
#define HTP_LOG_SQL_H

#include "addons/postgres/tables.h"

/* The store that a node expects in the tables. */
struct htp_log_names {
    char cluster[256], store[65];
    /* It is empty at the node's start, when any tables will do, and they are
     * made if there are none. */
    char identity[HTP_IDENTITY_BYTES];
};

/* Checks the tables after a login.  names is a struct htp_log_names.  Blocks,
 * and fails as htp_session_wait(). */
HT_MUSTUSE ht_err htp_log_prepare(struct htp_session *session,
                                  const void *names,
                                  struct htp_site *ret_site);

/* Begins the transaction for a call.  Its result has no rows unless the tables
 * have that identity and our format, and the server takes writes.  Returns
 * HT_ENOVARIANT or HT_EARGS without sending anything, or HT_OK. */
HT_MUSTUSE ht_err htp_log_send(struct htp_session *session,
                               const char *identity,
                               const char *method,
                               ht_bytes args);

/* Makes the tables if there are none, and creates a store in them from a
 * snapshot whose time is time_ms.  The first node gives it its names.  Blocks,
 * and fails as htp_session_wait(), or with HT_EEXIST if there is a store.
 * The site must be zeroed, and gets its schemas also after HT_EEXIST. */
HT_MUSTUSE ht_err htp_log_import(struct htp_session *session,
                                 ht_bytes state,
                                 uint64_t time_ms,
                                 struct htp_site *site);

#endif /* HTP_LOG_SQL_H */
