/* SPDX-License-Identifier: Apache-2.0 */
/* dial.h - connects to PostgreSQL in a separate thread, and makes the
 * connection ready for use.  One such attempt is called a *dial*.
 *
 * libpq blocks while it resolves names, reads files and logs in, and it cannot
 * be interrupted.  The thread is therefore detached, so that nobody has to join
 * it.  The caller polls a file descriptor that becomes readable when the dial
 * has ended.  It may stop waiting and free the dial at any time.
 *
 * Thread: only one thread at a time may call these functions for a dial.  The
 * detached thread ends within the time limits of login.h and session.h.  It
 * does not use the Hardtack node, and may outlive the node. */
#ifndef HTP_DIAL_H
#define HTP_DIAL_H

#include "addons/postgres/connection/session.h"
#include "addons/postgres/tables.h"

/* The owner logs this text when it stops waiting for a dial. */
#define HTP_SLOW_DIAL_TEXT                                                     \
    "there is no connection yet: the resolver, the server or its pooler does " \
    "not answer"

struct htp_dial;

/* Begins to connect to the tables with that identity.  An empty identity is for
 * a node's start: it takes any tables, makes them if there are none, and tries
 * every statement, with the table of JSON copies if json is set.  Copies both
 * texts.  HT_ENOMEM; HT_EIO: the process can have no more threads or
 * descriptors, and errno says which. */
HT_MUSTUSE ht_err htp_dial_start(const char *conninfo,
                                 const char *identity,
                                 unsigned lock_ms,
                                 bool json,
                                 struct htp_dial **ret_dial);
/* Runs in the thread after the login, and returns session->err. */
typedef ht_err (*htp_prepare_fn)(struct htp_session *session,
                                 const void *arg,
                                 struct htp_site *ret_site);
/* Works like htp_dial_start() for other tables.  prepare gets a copy of arg. */
HT_MUSTUSE ht_err htp_dial_start_with(const char *conninfo,
                                      unsigned lock_ms,
                                      htp_prepare_fn prepare,
                                      ht_bytes arg,
                                      struct htp_dial **ret_dial);
/* Blocks until a node's first dial has ended, and returns its session's err or
 * HT_ETIMEDOUT.  After a failure, *ret_why lives as long as the dial. */
HT_MUSTUSE ht_err htp_dial_wait(struct htp_dial *dial, const char **ret_why);
/* Returns a text for operators that explains the errno after htp_dial_start()
 * has failed with HT_EIO. */
const char *htp_dial_error(int code);
/* Does not block.  NULL is fine. */
void htp_dial_free(struct htp_dial *dial);

/* This descriptor becomes readable when the dial has ended. */
int htp_dial_fd(const struct htp_dial *dial);
/* Returns NULL until the dial has ended, and then the session, which lives as
 * long as the dial.  Its err is HT_OK, HT_ENOCONN, HT_ETIMEDOUT, HT_ECONFIG or
 * HT_ENOMEM. */
struct htp_session *htp_dial_session(struct htp_dial *dial);
/* Returns the server and tables that the session has reached.  The dial must
 * have ended with HT_OK. */
const struct htp_site *htp_dial_site(const struct htp_dial *dial);

#endif /* HTP_DIAL_H */
