/* SPDX-License-Identifier: Apache-2.0 */
/* no_client.c - a stub implementation of client.h for builds without libcurl's
 * headers.  Every attempt to create a client fails. */
#include "node/http/no_client.h"

#include "base/text/utf8.h"
#include "node/http/client.h"

#ifndef HTI_WITH_LIBCURL

const char *hti_http_unavailable(void)
{
    return "it needs libcurl, and Hardtack was built without libcurl's "
           "headers; install them, and build again after `make clean`";
}

ht_err hti_http_client_new(const struct hti_http_options *,
                           struct hti_http_client **,
                           char *why,
                           size_t why_len)
{
    (void)hti_utf8_format(why, why_len, "%s", hti_http_unavailable());
    return HT_ECONFIG;
}

/* The remaining functions are stubs.  No client can exist, so they are here
 * only to let their callers link. */

void hti_http_client_free(struct hti_http_client *)
{
}

ht_err
hti_http_client_add_header(struct hti_http_client *, const char *, const char *)
{
    return HT_ECONFIG;
}

void hti_http_client_stop(struct hti_http_client *, uint32_t)
{
}

bool hti_http_client_pause(struct hti_http_client *, uint32_t)
{
    return true;
}

const char *hti_http_send(struct hti_http_client *,
                          const struct hti_http_request *,
                          struct hti_http_response *)
{
    return hti_http_unavailable();
}

void hti_http_response_fini(struct hti_http_response *)
{
}

#endif /* HTI_WITH_LIBCURL */
