/* SPDX-License-Identifier: Apache-2.0 */
/* login.h - logs in to PostgreSQL with the user's connection string.  If that
 * fails, the error message does not show the password.
 *
 * Thread: any. */
#ifndef HTP_LOGIN_H
#define HTP_LOGIN_H

#include "addons/postgres/connection/session.h"

/* Opens a zeroed session on the first host that takes writes.  Blocks for
 * connect_timeout at each address, for one statement at each host, and for as
 * long as the resolver takes.  Fails with HT_ECONFIG if libpq cannot be
 * loaded, or with HT_ENOCONN, HT_ENOMEM or the outcome of that statement; the
 * session then has the reason. */
HT_MUSTUSE ht_err htp_login(struct htp_session *session, const char *conninfo);

/* Returns how long a login takes if each host has one address and is silent. */
int htp_login_ms(const char *conninfo);

#endif /* HTP_LOGIN_H */
