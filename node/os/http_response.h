/* SPDX-License-Identifier: Apache-2.0 */
/* http_response.h - reads one HTTP/1.1 response (RFC 9112) from a source of
 * bytes, for the client in http_client.h.
 *
 * Thread: any.  Only the source does I/O. */
#ifndef HTI_NODE_OS_HTTP_RESPONSE_H
#define HTI_NODE_OS_HTTP_RESPONSE_H

#include <sys/types.h>

#include "base/bytes.h"

/* The limit of all lines of a response together, except for those of chunks. */
#define HTI_HTTP_HEAD_BYTES_MAX 65536

struct hti_http_response {
    int status; /* 0: no complete head has arrived */
    /* The headers, as pairs of a name and a value that each end with a NUL. */
    struct hti_bytes headers;
    struct hti_bytes body;
    bool keep_alive; /* the connection can carry another request */
};

/* Reads up to len bytes.  Returns their number, 0 at the end of the input, or
 * -1 after an error. */
typedef ssize_t hti_http_source(void *arg, void *buf, size_t len);

/* Reads the response to a GET or POST into *response, which must be zeroed, and
 * skips interim responses.  Returns HT_EIO if the source fails or ends early,
 * HT_EPROTO, HT_ETOOBIG or HT_ENOMEM.  The status and the headers stay valid if
 * only the body fails.  Call hti_http_response_fini() after a failure too. */
HT_MUSTUSE ht_err hti_http_response_read(struct hti_http_response *response,
                                         hti_http_source *source,
                                         void *arg,
                                         size_t body_max);
/* Returns the value of the first header with that name, or NULL. */
const char *hti_http_response_header(const struct hti_http_response *response,
                                     const char *name);
/* Frees what the response holds, and zeroes it. */
void hti_http_response_fini(struct hti_http_response *response);

#endif /* HTI_NODE_OS_HTTP_RESPONSE_H */
