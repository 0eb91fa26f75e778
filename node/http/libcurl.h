/* SPDX-License-Identifier: Apache-2.0 */
/* libcurl.h - loads libcurl on first use, and configures the trusted CAs,
 * client certificate and proxy of a libcurl handle.  Its only user is client.c.
 *
 * Thread: any, but only one thread at a time per handle. */
#ifndef HTI_NODE_HTTP_LIBCURL_H
#define HTI_NODE_HTTP_LIBCURL_H

#include "node/http/client.h"
#include "node/http/no_client.h"

#ifdef HTI_WITH_LIBCURL

#include <curl/curl.h>

#define HTI_CURL_FUNCTIONS(X)                                                  \
    X(global_init)                                                             \
    X(version_info)                                                            \
    X(easy_init)                                                               \
    X(easy_setopt)                                                             \
    X(easy_getinfo)                                                            \
    X(easy_strerror)                                                           \
    X(easy_cleanup)                                                            \
    X(multi_init)                                                              \
    X(multi_add_handle)                                                        \
    X(multi_perform)                                                           \
    X(multi_poll)                                                              \
    X(multi_info_read)                                                         \
    X(multi_remove_handle)                                                     \
    X(multi_cleanup)                                                           \
    X(slist_append)                                                            \
    X(slist_free_all)

/* Pointers to libcurl's functions, valid once hti_curl_load() has succeeded. */
#define HTI_CURL_MEMBER(name) typeof(curl_##name) *(name);
extern struct hti_curl {
    HTI_CURL_FUNCTIONS(HTI_CURL_MEMBER)
} hti_curl;

/* Sets an option on a handle, and returns whether libcurl accepted it. */
#define HTI_CURL_SET(easy, option, value)                                      \
    (hti_curl.easy_setopt(easy, CURLOPT_##option, value) == CURLE_OK)

/* Loads libcurl on the first call.  Returns NULL on success, or a static string
 * that explains why libcurl cannot be used. */
const char *hti_curl_load(void);

/* These set a handle's trusted CAs and its client certificate, respectively.
 * They return the same errors as hti_http_client_new().  On failure, the
 * handle's certificate is unchanged. */
HT_MUSTUSE ht_err hti_curl_use_authorities(CURL *easy,
                                           const struct hti_tls_file *ca,
                                           char *why,
                                           size_t why_len);
HT_MUSTUSE ht_err hti_curl_use_certificate(CURL *easy,
                                           const struct hti_tls_file *chain,
                                           const struct hti_tls_file *key,
                                           char *why,
                                           size_t why_len);
/* Sets the handle's proxy to the URL `proxy`, or disables proxies if that is
 * NULL.  If this function is never called, the handle takes its proxy from the
 * environment. */
HT_MUSTUSE ht_err hti_curl_use_proxy(CURL *easy,
                                     const char *proxy,
                                     char *why,
                                     size_t why_len);

#endif /* HTI_WITH_LIBCURL */
#endif /* HTI_NODE_HTTP_LIBCURL_H */
