/* SPDX-License-Identifier: Apache-2.0 */
#include "node/http/client.h"

#include <arpa/inet.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "base/text/utf8.h"
#include "node/http/libcurl.h"
#include "node/os/openssl_exit.h"

#ifdef HTI_WITH_LIBCURL

/* The maximum total size of a response's status line and headers. */
#define HEAD_BYTES_MAX     65536

#define SET(option, value) HTI_CURL_SET(c->easy, option, value)

struct hti_http_client {
    CURL *easy;
    /* Caches the connection, and lets a stop interrupt a request. */
    CURLM *multi;
    struct curl_slist *headers;
    int stop_fd; /* becomes readable once the client is stopped */
    /* End of the grace period; UINT64_MAX if not stopped. */
    _Atomic uint64_t end_ms;

    struct hti_tls_file certificate, private_key;
    /* Our copies of the paths, which `certificate` and `private_key` point
     * to. */
    char *certificate_path, *private_key_path;
    bool was_refused; /* the last request got no response, or a 4xx status */
    enum { NO_PROXY, GIVEN_PROXY, PROXY_OF_ENVIRONMENT } proxy;
    bool is_direct; /* the last request was barred from using a proxy */
    /* Name of a proxy environment variable that is set but ignored. */
    const char *unused_variable;

    char detail[CURL_ERROR_SIZE]; /* libcurl's own error message */
    char why[300];
};

/* ---- waiting ------------------------------------------------------------ */

/* Returns the milliseconds left until deadline_ms or the end of the stop's
 * grace period, whichever comes first.  The result is capped at one day. */
static int ms_left(struct hti_http_client *c, uint64_t deadline_ms)
{
    uint64_t end_ms = c->end_ms, now = hti_monotonic_ms();

    end_ms = deadline_ms < end_ms ? deadline_ms : end_ms;
    return now >= end_ms             ? 0
           : end_ms - now < 86400000 ? (int)(end_ms - now)
                                     : 86400000;
}

void hti_http_client_stop(struct hti_http_client *c, uint32_t grace_ms)
{
    c->end_ms = hti_monotonic_ms() + grace_ms;
    (void)eventfd_write(c->stop_fd, 1);
}

bool hti_http_client_pause(struct hti_http_client *c, uint32_t ms)
{
    struct pollfd stop = {.fd = c->stop_fd, .events = POLLIN};
    uint64_t deadline_ms = hti_monotonic_ms() + ms;

    while (c->end_ms == UINT64_MAX && hti_monotonic_ms() < deadline_ms) {
        (void)poll(&stop, 1, ms_left(c, deadline_ms));
    }
    return c->end_ms != UINT64_MAX;
}

/* Drives the request that was added to the multi handle until it completes or
 * times out. */
static CURLcode await_end(struct hti_http_client *c, uint64_t deadline_ms)
{
    while (ms_left(c, deadline_ms) > 0) {
        struct curl_waitfd stop = {.fd = c->stop_fd,
                                   .events = CURL_WAIT_POLLIN};
        unsigned watched = c->end_ms == UINT64_MAX;
        const CURLMsg *end;
        CURLMcode polled;
        int count;

        if (hti_curl.multi_perform(c->multi, &count) != CURLM_OK) {
            return CURLE_OUT_OF_MEMORY;
        }
        if ((end = hti_curl.multi_info_read(c->multi, &count)) != NULL) {
            return end->data.result;
        }
        hti_openssl_leave();
        polled = hti_curl.multi_poll(c->multi, &stop, watched,
                                     ms_left(c, deadline_ms), NULL);
        hti_openssl_enter();
        if (polled != CURLM_OK) {
            return CURLE_OUT_OF_MEMORY;
        }
    }
    return CURLE_OPERATION_TIMEDOUT;
}

/* ---- the response ------------------------------------------------------- */

/* The per-request state that libcurl's header and body callbacks share. */
struct transfer {
    struct hti_http_client *client;
    struct hti_http_response *response;
    size_t body_max, head_bytes;
    bool too_large;
    /* The body has explicit framing, rather than ending when the connection
     * closes. */
    bool has_length;
};

static long get_info_long(struct hti_http_client *c, CURLINFO what)
{
    long number = 0;

    (void)hti_curl.easy_getinfo(c->easy, what, &number);
    return number;
}

/* Returns the header's value if `line` is a header called `name`, or NULL
 * otherwise. */
static const char *value_of(const char *line, const char *name)
{
    size_t len = strlen(name);

    return strncasecmp(line, name, len) == 0 && line[len] == ':'
               ? line + len + 1 + strspn(line + len + 1, " \t")
               : NULL;
}

/* libcurl's header callback.  Records the status, Retry-After and how the body
 * is framed, and aborts the request if the headers are too large. */
static size_t on_head_line(char *data, size_t size, size_t count, void *arg)
{
    struct transfer *r = arg;
    size_t len = size * count;
    const char *value;
    char line[128];
    size_t end = hti_utf8_copy(line, sizeof line, data, len);

    while (end > 0 && strchr(" \t\r\n", line[end - 1]) != NULL) {
        line[--end] = '\0';
    }
    if (end == 0 && len <= 2) {
        long status = get_info_long(r->client, CURLINFO_RESPONSE_CODE);

        r->response->status = status >= 200 ? (int)status : 0;
    } else if ((value = value_of(line, "Retry-After")) != NULL) {
        (void)hti_utf8_copy(r->response->retry_after,
                            sizeof r->response->retry_after, value, SIZE_MAX);
    }
    r->has_length |= value_of(line, "Content-Length") != NULL ||
                     value_of(line, "Transfer-Encoding") != NULL;
    r->head_bytes += len;
    r->too_large = r->head_bytes > HEAD_BYTES_MAX;
    return r->too_large ? 0 : len;
}

static size_t on_body(char *data, size_t size, size_t count, void *arg)
{
    struct transfer *r = arg;
    struct hti_bytes *body = &r->response->body;
    size_t len = size * count;

    r->too_large = len > r->body_max - body->len;
    if (!r->too_large) {
        hti_bytes_put(body, data, len);
    }
    return r->too_large || body->failed ? 0 : len;
}

void hti_http_response_fini(struct hti_http_response *response)
{
    hti_bytes_fini(&response->body);
    *response = (struct hti_http_response){};
}

/* ---- error messages ------------------------------------------------------ */

static void
set_error(struct hti_http_client *c, const char *what, const char *cause)
{
    (void)hti_utf8_format(c->why, sizeof c->why, "%s%s%s", what,
                          cause != NULL ? ": " : "",
                          cause != NULL ? cause : "");
}

static bool is_address(const char *host)
{
    struct in_addr ip;

    return strchr(host, ':') != NULL || inet_pton(AF_INET, host, &ip) == 1;
}

/* Formats the error message for a rejected certificate.  libcurl checks the
 * host name itself and reports no OpenSSL result for a mismatch, so we detect
 * that case from its error text. */
static void explain_rejected_cert(struct hti_http_client *c, const char *host)
{
    long server = get_info_long(c, CURLINFO_SSL_VERIFYRESULT);
    long proxy = get_info_long(c, CURLINFO_PROXY_SSL_VERIFYRESULT);

    if (proxy > X509_V_ERR_UNSPECIFIED) {
        set_error(c, "the proxy's certificate is refused",
                  X509_verify_cert_error_string(proxy));
        return;
    }
    if (server <= X509_V_ERR_UNSPECIFIED && c->is_direct &&
        strstr(c->detail, "match") != NULL) {
        server = is_address(host) ? X509_V_ERR_IP_ADDRESS_MISMATCH
                                  : X509_V_ERR_HOSTNAME_MISMATCH;
    }
    set_error(c, "its certificate is refused",
              server > X509_V_ERR_UNSPECIFIED
                  ? X509_verify_cert_error_string(server)
                  : c->detail);
}

/* Formats the error message for a failed request in c->why.  The message must
 * reveal no secrets and stay the same while its cause does, so libcurl's own
 * text is used only for errors where it contains neither the proxy's URL nor a
 * duration. */
static void explain(struct hti_http_client *c, CURLcode code, const char *host)
{
    long tunnel = get_info_long(c, CURLINFO_HTTP_CONNECTCODE);
    int error = (int)get_info_long(c, CURLINFO_OS_ERRNO);

    if (tunnel >= 300) {
        (void)snprintf(c->why, sizeof c->why,
                       "the proxy refuses with the status %ld", tunnel);
    } else if (code == CURLE_OPERATION_TIMEDOUT) {
        set_error(c, "it does not answer in time", NULL);
    } else if (code == CURLE_COULDNT_RESOLVE_HOST) {
        set_error(c, "its addresses are not found", NULL);
    } else if (code == CURLE_COULDNT_RESOLVE_PROXY) {
        set_error(c, "the proxy's addresses are not found", NULL);
    } else if (code == CURLE_COULDNT_CONNECT) {
        set_error(c,
                  c->is_direct ? "it does not answer"
                               : "it or its proxy does not answer",
                  error != 0 ? strerror(error) : NULL);
    } else if (code == CURLE_PEER_FAILED_VERIFICATION) {
        explain_rejected_cert(c, host);
    } else if (code == CURLE_SSL_CONNECT_ERROR) {
        set_error(c, "TLS has failed", c->detail);
    } else if (code == CURLE_SEND_ERROR || code == CURLE_RECV_ERROR) {
        set_error(c, "the connection has failed", c->detail);
    } else if (code == CURLE_GOT_NOTHING || code == CURLE_PARTIAL_FILE) {
        set_error(c, "it has closed the connection", NULL);
    } else if (code == CURLE_UNSUPPORTED_PROTOCOL ||
               code == CURLE_WEIRD_SERVER_REPLY) {
        set_error(c, "its answer is not HTTP/1.1", NULL);
    } else {
        set_error(c, hti_curl.easy_strerror(code), NULL);
    }
}

static const char *
failure(const struct transfer *r, CURLcode code, const char *host)
{
    struct hti_http_client *c = r->client;
    size_t len;

    if (r->too_large) {
        return "its answer is too large";
    }
    explain(c, code, host);
    len = strlen(c->why);
    if (c->unused_variable != NULL && r->response->status == 0) {
        (void)hti_utf8_format(c->why + len, sizeof c->why - len,
                              "; %s is set, but is used only with proxy = "
                              "environment",
                              c->unused_variable);
    }
    return c->why;
}

/* ---- a request ---------------------------------------------------------- */

/* Tells libcurl whether this request may use the proxy.  Plain HTTP to a
 * loopback address never does.  Such a request is trusted only because it stays
 * on this machine, and the proxy would interpret "localhost" as its own
 * machine. */
static bool choose_route(struct hti_http_client *c, const struct hti_url *url)
{
    /* The hosts that bypass the proxy.  NULL makes libcurl read them from the
     * no_proxy environment variable. */
    const char *direct_hosts = c->proxy == GIVEN_PROXY ? "" : NULL;

    c->is_direct =
        c->proxy == NO_PROXY || (!url->tls && hti_url_is_loopback(url));
    return c->proxy == NO_PROXY ||
           SET(NOPROXY, c->is_direct ? "*" : direct_hosts);
}

static bool prepare(struct hti_http_client *c,
                    const struct hti_http_request *request,
                    struct transfer *transfer)
{
    char *url = hti_url_text(request->url);
    bool set = url != NULL && SET(URL, url) && choose_route(c, request->url) &&
               SET(CONNECTTIMEOUT_MS, (long)request->timeout_ms) &&
               SET(HTTPHEADER, c->headers) && SET(HEADERDATA, transfer) &&
               SET(WRITEDATA, transfer);

    free(url);
    if (request->body.data == NULL) {
        return set && SET(HTTPGET, 1L);
    }
    return set && SET(POSTFIELDSIZE_LARGE, (curl_off_t)request->body.len) &&
           SET(POSTFIELDS, request->body.data);
}

static CURLcode perform(struct hti_http_client *c,
                        const struct hti_http_request *request,
                        struct transfer *transfer)
{
    CURLcode code;

    if (!prepare(c, request, transfer) ||
        hti_curl.multi_add_handle(c->multi, c->easy) != CURLM_OK) {
        return CURLE_OUT_OF_MEMORY;
    }
    code = await_end(c, hti_monotonic_ms() + request->timeout_ms);
    (void)hti_curl.multi_remove_handle(c->multi, c->easy);
    /* Tolerate a missing TLS close_notify, which many servers omit.  The
     * responses we expect are JSON, so truncation is still detected. */
    return code == CURLE_RECV_ERROR && request->url->tls &&
                   transfer->response->status != 0 && !transfer->has_length
               ? CURLE_OK
               : code;
}

/* Reloads the client certificate.  On failure we keep the old one: the files
 * may be in the middle of being replaced, and will be reread after the next
 * refused request. */
static void renew_certificate(struct hti_http_client *c)
{
    ht_err ignored = hti_curl_use_certificate(
        c->easy, &c->certificate, &c->private_key, c->why, sizeof c->why);

    (void)ignored;
}

const char *hti_http_send(struct hti_http_client *c,
                          const struct hti_http_request *request,
                          struct hti_http_response *response)
{
    struct transfer transfer = {
        .client = c, .response = response, .body_max = request->response_max};
    CURLcode code;

    hti_http_response_fini(response);
    hti_openssl_enter();
    if (c->was_refused && c->certificate.path != NULL) {
        renew_certificate(c);
    }
    c->detail[0] = '\0';
    code = perform(c, request, &transfer);
    hti_openssl_leave();
    c->was_refused = response->status == 0 || response->status / 100 == 4;
    if (code != CURLE_OK) {
        return failure(&transfer, code, request->url->host);
    }
    (void)hti_curl.easy_getinfo(c->easy, CURLINFO_REDIRECT_URL,
                                &response->location);
    return response->status != 0 ? NULL : "its answer is not HTTP/1.1";
}

/* ---- lifecycle ---------------------------------------------------------- */

static bool append_line(struct hti_http_client *c, const char *line)
{
    struct curl_slist *headers = hti_curl.slist_append(c->headers, line);

    c->headers = headers != NULL ? headers : c->headers;
    return headers != NULL;
}

/* Adds a header to the list.  An empty value must be written as "NAME;",
 * because libcurl takes "NAME:" to mean that the header should be removed. */
ht_err hti_http_client_add_header(struct hti_http_client *c,
                                  const char *name,
                                  const char *value)
{
    char *line;
    bool added;

    if (asprintf(&line, "%s%s%s", name, value[0] != '\0' ? ": " : ";", value) <
        0) {
        return HT_ENOMEM;
    }
    added = append_line(c, line);
    OPENSSL_cleanse(line, strlen(line));
    free(line);
    return added ? HT_OK : HT_ENOMEM;
}

/* Opens a socket for libcurl with close-on-exec set.  The sockets that libcurl
 * opens itself would be inherited by child processes. */
static curl_socket_t
open_socket(void *, curlsocktype, struct curl_sockaddr *address)
{
    return socket(address->family, address->socktype | SOCK_CLOEXEC,
                  address->protocol);
}

static bool make_handles(struct hti_http_client *c, bool keeps_connection)
{
    long version_min = hti_tls_version_min(TLS1_2_VERSION) > TLS1_2_VERSION
                           ? CURL_SSLVERSION_TLSv1_3
                           : CURL_SSLVERSION_TLSv1_2;

    c->easy = hti_curl.easy_init();
    c->multi = hti_curl.multi_init();
    if (c->easy == NULL || c->multi == NULL) {
        return false;
    }
#if CURL_AT_LEAST_VERSION(7, 87, 0)
    /* Without this, ending a request would block until a slow DNS lookup has
     * finished. */
    (void)SET(QUICK_EXIT, 1L);
#endif
    /* The empty "Expect:" header stops libcurl from waiting for 100 Continue
     * before it sends a large body. */
    return append_line(c, "Expect:") && SET(NOSIGNAL, 1L) &&
           SET(ERRORBUFFER, c->detail) && SET(DNS_CACHE_TIMEOUT, 0L) &&
           SET(FORBID_REUSE, keeps_connection ? 0L : 1L) &&
           SET(HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) &&
           SET(SSLVERSION, version_min) && SET(ACCEPT_ENCODING, "gzip") &&
           SET(SUPPRESS_CONNECT_HEADERS, 1L) &&
           SET(OPENSOCKETFUNCTION, open_socket) &&
           SET(HEADERFUNCTION, on_head_line) && SET(WRITEFUNCTION, on_body);
}

static ht_err use_certificate(struct hti_http_client *c,
                              const struct hti_http_options *options,
                              char *why,
                              size_t why_len)
{
    const struct hti_tls_file *chain = &options->certificate;
    const struct hti_tls_file *key = &options->private_key;
    ht_err err;

    if (chain->path == NULL && key->path == NULL) {
        return HT_OK;
    }
    err = hti_curl_use_certificate(c->easy, chain, key, why, why_len);
    if (err != HT_OK) {
        return err;
    }
    c->certificate_path = strdup(chain->path);
    c->private_key_path = strdup(key->path);
    c->certificate = (struct hti_tls_file){chain->setting, c->certificate_path};
    c->private_key = (struct hti_tls_file){key->setting, c->private_key_path};
    return c->certificate_path != NULL && c->private_key_path != NULL
               ? HT_OK
               : HT_ENOMEM;
}

/* Returns the name of a proxy environment variable that is set and that libcurl
 * would honour, or NULL if there is none. */
static const char *proxy_variable(void)
{
    static const char *const names[] = {"https_proxy", "HTTPS_PROXY",
                                        "http_proxy", "all_proxy", "ALL_PROXY"};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        const char *value = getenv(names[i]);

        if (value != NULL && value[0] != '\0') {
            return names[i];
        }
    }
    return NULL;
}

static ht_err configure(struct hti_http_client *c,
                        const struct hti_http_options *options,
                        char *why,
                        size_t why_len)
{
    ht_err err = make_handles(c, options->keeps_connection) ? HT_OK : HT_ENOMEM;

    if (options->proxy == NULL) {
        c->unused_variable = proxy_variable();
    } else {
        c->proxy = strcmp(options->proxy, "environment") == 0
                       ? PROXY_OF_ENVIRONMENT
                       : GIVEN_PROXY;
    }
    if (err == HT_OK && c->proxy != PROXY_OF_ENVIRONMENT) {
        err = hti_curl_use_proxy(c->easy, options->proxy, why, why_len);
    }
    if (err == HT_OK) {
        err = hti_curl_use_authorities(c->easy, &options->ca, why, why_len);
    }
    return err == HT_OK ? use_certificate(c, options, why, why_len) : err;
}

const char *hti_http_unavailable(void)
{
    return hti_curl_load();
}

ht_err hti_http_client_new(const struct hti_http_options *options,
                           struct hti_http_client **ret_client,
                           char *why,
                           size_t why_len)
{
    const char *unavailable = hti_curl_load();
    struct hti_http_client *c;
    ht_err err;

    hti_openssl_watch_exit();
    (void)hti_utf8_format(
        why, why_len, "%s",
        unavailable != NULL ? unavailable : "memory or descriptors are short");
    if (unavailable != NULL) {
        return HT_ECONFIG;
    }
    c = calloc(1, sizeof *c);
    if (c == NULL) {
        return HT_ENOMEM;
    }
    c->end_ms = UINT64_MAX;
    c->stop_fd = eventfd(0, EFD_CLOEXEC);
    err = c->stop_fd >= 0 ? configure(c, options, why, why_len) : HT_EIO;
    if (err != HT_OK) {
        hti_http_client_free(c);
        return err;
    }
    *ret_client = c;
    return HT_OK;
}

void hti_http_client_free(struct hti_http_client *c)
{
    if (c == NULL) {
        return;
    }
    hti_curl.easy_cleanup(c->easy);
    (void)hti_curl.multi_cleanup(c->multi);
    for (struct curl_slist *at = c->headers; at != NULL; at = at->next) {
        OPENSSL_cleanse(at->data, strlen(at->data));
    }
    hti_curl.slist_free_all(c->headers);
    free(c->certificate_path);
    free(c->private_key_path);
    if (c->stop_fd >= 0) {
        (void)close(c->stop_fd);
    }
    free(c);
}

#endif /* HTI_WITH_LIBCURL */
