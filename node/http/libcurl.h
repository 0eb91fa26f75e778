/* SPDX-License-Identifier: Apache-2.0 */
/* libcurl.h - loads libcurl at its first use, and tells a handle of libcurl
 * whom to trust and which proxy to use.  Only client.c includes it.
 *
 * Thread: any, but one at a time for each handle. */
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

/* libcurl's functions, which can be called once hti_curl_load() has succeeded.
 */
#define HTI_CURL_MEMBER(name) __typeof__(curl_##name) *(name);
extern struct hti_curl {
    HTI_CURL_FUNCTIONS(HTI_CURL_MEMBER)
} hti_curl;

/* Sets an option of a handle, and says whether libcurl has taken it. */
#define HTI_CURL_SET(easy, option, value)                                      \
    (hti_curl.easy_setopt(easy, CURLOPT_##option, value) == CURLE_OK)

/* Returns NULL, or a lasting text that says why libcurl cannot be used. */
const char *hti_curl_load(void);

/* These return the errors of hti_http_client_new(), and leave the handle's
 * certificate as it was if they fail. */
HT_MUSTUSE ht_err hti_curl_use_authorities(CURL *easy,
                                           const struct hti_tls_file *ca,
                                           char *why,
                                           size_t why_len);
HT_MUSTUSE ht_err hti_curl_use_certificate(CURL *easy,
                                           const struct hti_tls_file *chain,
                                           const struct hti_tls_file *key,
                                           char *why,
                                           size_t why_len);
/* proxy is a URL, or NULL for none.  A handle for which this function is not
 * called takes its proxy from the environment. */
HT_MUSTUSE ht_err hti_curl_use_proxy(CURL *easy,
                                     const char *proxy,
                                     char *why,
                                     size_t why_len);

#endif /* HTI_WITH_LIBCURL */
#endif /* HTI_NODE_HTTP_LIBCURL_H */
