/* SPDX-License-Identifier: Apache-2.0 */
/* cookie.h - lets a browser's EventSource log in, which cannot send the header
 * Authorization.
 *
 * A token in the URL would end up in the logs of proxies.  So the page first
 * posts its token to /events/login, and the gateway answers with a cookie that
 * contains the token.  The gateway stores nothing, so any gateway accepts the
 * cookie.
 *
 * A browser also sends cookies with requests that other sites cause.  Three
 * rules make that harmless.  The cookie is SameSite=Strict.  It counts only for
 * GET /events, which changes nothing.  And it counts only for the gateway's own
 * pages and for the origins that are listed by name, not for `origins = *`.
 *
 * Thread: the scheduler thread that serves the connection. */
#ifndef GW_HTTP_COOKIE_H
#define GW_HTTP_COOKIE_H

#include "addons/gateway/net/conn.h"

/* Returns whether the request is for /events or a path below it, and comes from
 * a page that may use the cookie. */
bool gw_cookie_is_allowed(const struct gw_conn *conn);
/* Returns the token in the cookies of a GET /events that may use them, for the
 * caller to free().  Returns NULL for every other request. */
char *gw_cookie_token(const struct gw_conn *conn);
/* Joins the parts of the token in the value of a header Cookie.  Returns NULL
 * if there are none, or if a part occurs twice.  The caller frees the result.
 */
char *gw_cookie_parse(const char *header);
/* Answers the present request with the cookie for a valid token, which lasts
 * for max_age_s.  If token is "", the answer removes the cookie. */
void gw_cookie_answer(struct gw_conn *conn,
                      const char *token,
                      uint64_t max_age_s);

#endif /* GW_HTTP_COOKIE_H */
