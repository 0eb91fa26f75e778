/* SPDX-License-Identifier: Apache-2.0 */
/* http_client.h - the client for HTTP and HTTPS, with which a node exports
 * spans and a gateway fetches the keys of an OpenID provider.
 *
 * The client verifies a server's certificate and its host name.  It tries all
 * addresses of a host, and keeps the connection for the next request.  It uses
 * no proxy, and follows no redirect.
 *
 * Thread: a request blocks, so each client belongs to a thread of its own that
 * runs no event loop.  Start that thread with base/thread.h, which blocks
 * SIGPIPE.  Only hti_http_client_stop() may be called from other threads. */
#ifndef HTI_NODE_OS_HTTP_CLIENT_H
#define HTI_NODE_OS_HTTP_CLIENT_H

#include "node/os/http_response.h"
#include "node/os/tls_files.h"

#define HTI_URL_BYTES 2048

struct hti_url {
    bool tls;
    char host[256]; /* an IPv6 address has no brackets here */
    int port;
    char target[HTI_URL_BYTES]; /* the path with the query; it begins with / */
};

/* Parses http://HOST[:PORT][/PATH][?QUERY], or the same with https.  Returns
 * false for anything else, also for a URL with a user or a fragment. */
HT_MUSTUSE bool hti_url_parse(const char *text, struct hti_url *ret_url);

struct hti_http_client;

struct hti_http_request {
    const struct hti_url *url;
    const char *headers; /* lines that end with CR LF, or "" */
    ht_bytes body;       /* it is a GET if data is NULL, and otherwise a POST */
    uint32_t timeout_ms; /* for everything from the lookup to the last byte */
    size_t response_max; /* the limit of the response's body */
};

/* Makes a client that trusts the authorities in the file ca, or those of the
 * system if ca->path is NULL.  Returns HT_ENOMEM, HT_EIO or an error of
 * hti_tls_use_ca(), with the reason in why. */
HT_MUSTUSE ht_err hti_http_client_new(const struct hti_tls_file *ca,
                                      struct hti_http_client **ret_client,
                                      char *why,
                                      size_t why_len);
void hti_http_client_free(struct hti_http_client *client); /* NULL is fine */
/* Lets requests go on for grace_ms.  After that time, the request in progress
 * and all later ones fail.  Call it once. */
void hti_http_client_stop(struct hti_http_client *client, uint32_t grace_ms);
/* Sleeps for ms, or until the client is stopped.  Returns whether it is. */
bool hti_http_client_pause(struct hti_http_client *client, uint32_t ms);
/* Closes the connection that was kept. */
void hti_http_client_close(struct hti_http_client *client);

/* Sends a request, and replaces *response, which must be zeroed or hold an
 * earlier response.  Returns NULL if a whole response has come, whatever its
 * status is.  Otherwise it returns the reason, which is valid until the next
 * request; response->status is then set if only the body has failed. */
const char *hti_http_send(struct hti_http_client *client,
                          const struct hti_http_request *request,
                          struct hti_http_response *response);

#endif /* HTI_NODE_OS_HTTP_CLIENT_H */
