/* SPDX-License-Identifier: Apache-2.0 */
/* client.h - the client for HTTP and HTTPS, with which a node exports
 * spans and a gateway fetches the keys of an OpenID provider.  libcurl does the
 * work, and is loaded when the first client is made.
 *
 * The client verifies a server's certificate and its host name, and accepts
 * answers in gzip.  It leaves it to its caller to follow a redirect.
 *
 * Thread: a request blocks, so each client belongs to a thread of its own that
 * runs no event loop.  Start that thread with base/os/thread.h, which blocks
 * SIGPIPE.  Only hti_http_client_stop() may be called from other threads. */
#ifndef HTI_NODE_HTTP_CLIENT_H
#define HTI_NODE_HTTP_CLIENT_H

#include "base/data/bytes.h"
#include "node/http/url.h"
#include "node/os/tls_files.h"

struct hti_http_client;

/* A file whose path is NULL is not given.  The client copies the strings,
 * except the names of the settings. */
struct hti_http_options {
    struct hti_tls_file ca; /* in place of the system's authorities */
    /* The client's own certificate.  The files are read again after a request
     * has failed, so that a renewed certificate needs no restart. */
    struct hti_tls_file certificate, private_key;
    const char *proxy;     /* a URL, "environment", or NULL for none */
    bool keeps_connection; /* for the next request */
};

struct hti_http_request {
    const struct hti_url *url;
    ht_bytes body;       /* it is a GET if data is NULL, and otherwise a POST */
    uint32_t timeout_ms; /* for everything from the lookup to the last byte */
    size_t response_max; /* the limit of the response's body, once unpacked */
};

struct hti_http_response {
    int status; /* 0: no complete head has arrived */
    /* The absolute URL to which a redirect points, or NULL.  It is valid until
     * the next request. */
    const char *location;
    char retry_after[64]; /* the value of that header, or "" */
    struct hti_bytes body;
};

/* Loads libcurl.  Returns NULL, or a lasting text that says why no client can
 * be made. */
const char *hti_http_unavailable(void);

/* Makes a client.  Returns HT_ECONFIG if an option is wrong or libcurl is
 * missing, HT_ENOMEM, HT_EIO or an error of tls_files.h.  why has the reason.
 */
HT_MUSTUSE ht_err hti_http_client_new(const struct hti_http_options *options,
                                      struct hti_http_client **ret_client,
                                      char *why,
                                      size_t why_len);
void hti_http_client_free(struct hti_http_client *client); /* NULL is fine */
/* Adds a header to all later requests.  Returns HT_ENOMEM. */
HT_MUSTUSE ht_err hti_http_client_add_header(struct hti_http_client *client,
                                             const char *name,
                                             const char *value);
/* Lets requests go on for grace_ms.  After that time, the request in progress
 * and all later ones fail.  Call it once. */
void hti_http_client_stop(struct hti_http_client *client, uint32_t grace_ms);
/* Sleeps for ms, or until the client is stopped.  Returns whether it is. */
bool hti_http_client_pause(struct hti_http_client *client, uint32_t ms);

/* Sends a request, and replaces *response, which must be zeroed or hold an
 * earlier response.  Returns NULL if a whole response has come, whatever its
 * status is.  Otherwise it returns the reason, which is valid until the next
 * request; response->status is then set if only the body has failed.  A reason
 * has no secret, and stays the same for as long as its cause does. */
const char *hti_http_send(struct hti_http_client *client,
                          const struct hti_http_request *request,
                          struct hti_http_response *response);
/* Frees what the response holds, and zeroes it. */
void hti_http_response_fini(struct hti_http_response *response);

#endif /* HTI_NODE_HTTP_CLIENT_H */
