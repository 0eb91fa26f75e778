/* SPDX-License-Identifier: Apache-2.0 */
/* openapi.h - answers GET /openapi.json with an OpenAPI 3.1 document.
 *
 * The document is made for its reader.  It has the methods that the reader may
 * call or cast (call/reach.h) and the types that they use, in the form of JSON
 * that the request has chosen, and nothing else.
 *
 * Thread: the actor that represents the web client. */
#ifndef GW_HTTP_OPENAPI_H
#define GW_HTTP_OPENAPI_H

#include "addons/gateway/client/client.h"

/* Answers the client's HTTP request, now or when other nodes have described
 * their services.  Until then, client->reach belongs to the request. */
void gw_openapi_answer(struct gw_client *client);

#endif /* GW_HTTP_OPENAPI_H */
