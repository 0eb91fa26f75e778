/* SPDX-License-Identifier: Apache-2.0 */
#include "node/os/http_client.h"

#include <errno.h>
#include <event2/http.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

#include "base/thread.h"
#include "base/utf8.h"

/* getaddrinfo() cannot be cancelled, so it runs in a detached thread.  That
 * thread and the client each have a reference. */
struct lookup {
    _Atomic unsigned refs;
    _Atomic bool done;
    int done_fd; /* readable once the lookup is done */
    char host[sizeof(((struct hti_url *)NULL)->host)], port[8];
    int code;
    struct addrinfo *addresses;
};

struct hti_http_client {
    SSL_CTX *ctx;
    bool lacks_authorities;  /* those of the system have yet to be loaded */
    int stop_fd;             /* readable once the client is stopped */
    _Atomic uint64_t end_ms; /* of the grace; UINT64_MAX: it is not stopped */
    struct lookup *lookup;   /* that a request has given up waiting for */

    int fd;             /* -1: there is no connection */
    SSL *ssl;           /* NULL: the connection has no TLS */
    struct hti_url url; /* for which the connection was made */

    uint64_t deadline_ms;
    bool timed_out;
    char why[256];
};

/* ---- URLs --------------------------------------------------------------- */

static bool read_uri(const struct evhttp_uri *uri, struct hti_url *url)
{
    const char *scheme = evhttp_uri_get_scheme(uri);
    const char *host = evhttp_uri_get_host(uri);
    const char *path = evhttp_uri_get_path(uri);
    const char *query = evhttp_uri_get_query(uri);

    if (scheme == NULL || host == NULL || strlen(host) >= sizeof url->host ||
        evhttp_uri_get_userinfo(uri) != NULL ||
        evhttp_uri_get_fragment(uri) != NULL) {
        return false;
    }
    url->tls = strcasecmp(scheme, "https") == 0;
    url->port = evhttp_uri_get_port(uri);
    if (url->port <= 0) {
        url->port = url->tls ? 443 : 80;
    }
    host += host[0] == '[';
    (void)snprintf(url->host, sizeof url->host, "%.*s", (int)strcspn(host, "]"),
                   host);
    (void)snprintf(url->target, sizeof url->target, "%s%s%s",
                   path[0] != '\0' ? path : "/", query != NULL ? "?" : "",
                   query != NULL ? query : "");
    return url->host[0] != '\0' &&
           (url->tls || strcasecmp(scheme, "http") == 0);
}

bool hti_url_parse(const char *text, struct hti_url *ret_url)
{
    struct evhttp_uri *uri;
    bool good;

    /* libevent lets a query contain blanks and line ends. */
    for (const char *c = text; *c != '\0'; c++) {
        if (*c <= ' ' || *c > '~' || c - text == HTI_URL_BYTES - 1) {
            return false;
        }
    }
    uri = evhttp_uri_parse(text);
    if (uri == NULL) {
        return false;
    }
    good = read_uri(uri, ret_url);
    evhttp_uri_free(uri);
    return good;
}

/* ---- waiting ------------------------------------------------------------ */

static uint64_t now_ms(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static bool fail(struct hti_http_client *c, const char *what, const char *cause)
{
    (void)hti_utf8_format(c->why, sizeof c->why, "%s%s%s", what,
                          cause != NULL ? ": " : "",
                          cause != NULL ? cause : "");
    return false;
}

static bool fail_errno(struct hti_http_client *c, const char *what, int code)
{
    return fail(c, what, strerror(code));
}

/* Returns the time until the deadline or the end of the grace, up to a day. */
static int ms_left(struct hti_http_client *c, uint64_t deadline_ms)
{
    uint64_t end_ms = c->end_ms, now = now_ms();

    end_ms = deadline_ms < end_ms ? deadline_ms : end_ms;
    return now >= end_ms             ? 0
           : end_ms - now < 86400000 ? (int)(end_ms - now)
                                     : 86400000;
}

static bool is_in_time(struct hti_http_client *c)
{
    c->timed_out = ms_left(c, c->deadline_ms) == 0;
    return !c->timed_out || fail(c, "it does not answer in time", NULL);
}

/* Waits until fd is ready.  Returns false if the time is over first. */
static bool wait_for(struct hti_http_client *c, int fd, short events)
{
    while (is_in_time(c)) {
        struct pollfd fds[] = {{.fd = fd, .events = events},
                               {.fd = c->end_ms == UINT64_MAX ? c->stop_fd : -1,
                                .events = POLLIN}};

        if (poll(fds, 2, ms_left(c, c->deadline_ms)) > 0 &&
            fds[0].revents != 0) {
            return true;
        }
    }
    return false;
}

void hti_http_client_stop(struct hti_http_client *c, uint32_t grace_ms)
{
    c->end_ms = now_ms() + grace_ms;
    (void)eventfd_write(c->stop_fd, 1);
}

bool hti_http_client_pause(struct hti_http_client *c, uint32_t ms)
{
    struct pollfd stop = {.fd = c->stop_fd, .events = POLLIN};
    uint64_t deadline_ms = now_ms() + ms;

    while (c->end_ms == UINT64_MAX && now_ms() < deadline_ms) {
        (void)poll(&stop, 1, ms_left(c, deadline_ms));
    }
    return c->end_ms != UINT64_MAX;
}

/* ---- looking up a host -------------------------------------------------- */

static void lookup_unref(struct lookup *lookup)
{
    if (lookup != NULL && --lookup->refs == 0) {
        if (lookup->addresses != NULL) {
            freeaddrinfo(lookup->addresses);
        }
        (void)close(lookup->done_fd);
        free(lookup);
    }
}

static void *run_lookup(void *arg)
{
    struct lookup *lookup = arg;

    lookup->code = getaddrinfo(lookup->host, lookup->port,
                               &(struct addrinfo){.ai_socktype = SOCK_STREAM},
                               &lookup->addresses);
    lookup->done = true;
    (void)eventfd_write(lookup->done_fd, 1);
    lookup_unref(lookup);
    return NULL;
}

static struct lookup *lookup_start(const struct hti_url *url)
{
    struct lookup *lookup = calloc(1, sizeof *lookup);
    pthread_t thread;

    if (lookup == NULL || (lookup->done_fd = eventfd(0, EFD_CLOEXEC)) < 0) {
        free(lookup);
        return NULL;
    }
    lookup->refs = 2;
    memcpy(lookup->host, url->host, strlen(url->host));
    (void)snprintf(lookup->port, sizeof lookup->port, "%hu",
                   (uint16_t)url->port);
    if (hti_thread_start(&thread, NULL, run_lookup, lookup) != 0) {
        lookup->refs = 1;
        lookup_unref(lookup);
        return NULL;
    }
    (void)pthread_detach(thread);
    return lookup;
}

/* Returns a finished lookup for the caller to unref, or NULL.  An answer that
 * is late serves the next request.  Otherwise every request would fail with a
 * name server that is always a little too slow.  A client has one thread for
 * lookups at most, so it first waits for the answer about another host. */
static struct lookup *look_up(struct hti_http_client *c)
{
    for (;;) {
        struct lookup *lookup =
            c->lookup != NULL ? c->lookup : lookup_start(&c->url);

        c->lookup = lookup;
        if (lookup == NULL) {
            (void)fail(c, "no thread can look up its addresses", NULL);
            return NULL;
        }
        if (!wait_for(c, lookup->done_fd, POLLIN) || !lookup->done) {
            (void)fail(c, "looking up its addresses takes too long", NULL);
            return NULL;
        }
        c->lookup = NULL;
        if (strcmp(lookup->host, c->url.host) == 0 &&
            strtol(lookup->port, NULL, 10) == c->url.port) {
            return lookup;
        }
        lookup_unref(lookup);
    }
}

/* ---- the connection ----------------------------------------------------- */

void hti_http_client_close(struct hti_http_client *c)
{
    SSL_free(c->ssl);
    c->ssl = NULL;
    if (c->fd >= 0) {
        (void)close(c->fd);
        c->fd = -1;
    }
}

/* Handles the result of an operation of OpenSSL that has not succeeded. Returns
 * true if the operation should be repeated. */
static bool tls_wait(struct hti_http_client *c, int result)
{
    int code = SSL_get_error(c->ssl, result);
    long verified = SSL_get_verify_result(c->ssl);

    if (code == SSL_ERROR_WANT_READ || code == SSL_ERROR_WANT_WRITE) {
        return wait_for(c, c->fd,
                        code == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT);
    }
    if (verified != X509_V_OK) {
        (void)fail(c, "its certificate is refused",
                   X509_verify_cert_error_string(verified));
    } else {
        (void)fail(c, "TLS has failed",
                   ERR_reason_error_string(ERR_peek_error()));
    }
    ERR_clear_error();
    return false;
}

/* An IP address is compared with the certificate's addresses, and is not sent
 * as the server's name. */
static bool expect_host(SSL *ssl, char *host)
{
    SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    return X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host) == 1 ||
           (SSL_set1_host(ssl, host) == 1 &&
            SSL_set_tlsext_host_name(ssl, host) == 1);
}

static bool start_tls(struct hti_http_client *c)
{
    char host[sizeof c->url.host];
    size_t len = strlen(c->url.host);
    int result;

    /* A certificate has the name without the dot that may end it in a URL. */
    (void)hti_utf8_copy(host, sizeof host, c->url.host,
                        len - (len > 1 && c->url.host[len - 1] == '.'));
    if (c->lacks_authorities) {
        c->lacks_authorities = SSL_CTX_set_default_verify_paths(c->ctx) != 1;
    }
    c->ssl = SSL_new(c->ctx);
    if (c->ssl == NULL || SSL_set_fd(c->ssl, c->fd) != 1 ||
        !expect_host(c->ssl, host)) {
        return fail(c, "TLS cannot begin", NULL);
    }
    do {
        ERR_clear_error();
        result = SSL_connect(c->ssl);
    } while (result != 1 && tls_wait(c, result));
    return result == 1;
}

static bool connect_to(struct hti_http_client *c, const struct addrinfo *to)
{
    socklen_t len = sizeof(int);
    int code = 0;

    c->fd =
        socket(to->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (c->fd < 0 || (connect(c->fd, to->ai_addr, to->ai_addrlen) != 0 &&
                      errno != EINPROGRESS)) {
        return fail_errno(c, "it does not answer", errno);
    }
    if (!wait_for(c, c->fd, POLLOUT)) {
        return false;
    }
    if (getsockopt(c->fd, SOL_SOCKET, SO_ERROR, &code, &len) != 0 ||
        code != 0) {
        return fail_errno(c, "it does not answer", code != 0 ? code : errno);
    }
    (void)setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    return !c->url.tls || start_tls(c);
}

/* Each address but the last gets half of the time that is left, so that an
 * address that swallows packets does not keep the others from being tried. */
static bool open_connection(struct hti_http_client *c)
{
    uint64_t deadline_ms = c->deadline_ms;
    struct lookup *lookup = look_up(c);

    if (lookup != NULL && lookup->code != 0) {
        (void)fail(c, "its addresses are not found",
                   gai_strerror(lookup->code));
    }
    for (const struct addrinfo *to = lookup != NULL ? lookup->addresses : NULL;
         to != NULL && c->fd < 0; to = to->ai_next) {
        if (to->ai_next != NULL) {
            c->deadline_ms -= (uint64_t)ms_left(c, deadline_ms) / 2;
        }
        if (!connect_to(c, to)) {
            hti_http_client_close(c);
        }
        c->deadline_ms = deadline_ms;
    }
    lookup_unref(lookup);
    return c->fd >= 0;
}

/* Reads or writes once, and waits if that is necessary.  Returns the number of
 * bytes, 0 at the end of the input, or -1. */
static ssize_t
transfer(struct hti_http_client *c, void *in, const void *out, size_t len)
{
    int size = len < 65536 ? (int)len : 65536;

    while (c->ssl != NULL && is_in_time(c)) {
        int n;

        ERR_clear_error();
        n = in != NULL ? SSL_read(c->ssl, in, size)
                       : SSL_write(c->ssl, out, size);
        if (n > 0 || SSL_get_error(c->ssl, n) == SSL_ERROR_ZERO_RETURN) {
            return n > 0 ? n : 0;
        }
        if (!tls_wait(c, n)) {
            break;
        }
    }
    while (c->ssl == NULL &&
           wait_for(c, c->fd, in != NULL ? POLLIN : POLLOUT)) {
        ssize_t n = in != NULL ? recv(c->fd, in, len, 0)
                               : send(c->fd, out, len, MSG_NOSIGNAL);

        if (n >= 0) {
            return n;
        }
        if (errno != EAGAIN && errno != EINTR) {
            (void)fail_errno(c, "the connection has failed", errno);
            break;
        }
    }
    return -1;
}

/* ---- a request ---------------------------------------------------------- */

static ssize_t receive(void *arg, void *buf, size_t len)
{
    return transfer(arg, buf, NULL, len);
}

static bool send_all(struct hti_http_client *c, const void *data, size_t len)
{
    for (size_t sent = 0; sent < len;) {
        ssize_t n = transfer(c, NULL, (const char *)data + sent, len - sent);

        if (n <= 0) {
            return false;
        }
        sent += (size_t)n;
    }
    return true;
}

static bool send_request(struct hti_http_client *c,
                         const struct hti_http_request *request)
{
    const struct hti_url *url = request->url;
    bool v6 = strchr(url->host, ':') != NULL, post = request->body.data != NULL;
    char port[16] = "", length[48] = "", *head;
    bool sent;

    if (url->port != (url->tls ? 443 : 80)) {
        (void)snprintf(port, sizeof port, ":%d", url->port);
    }
    if (post) {
        (void)snprintf(length, sizeof length, "Content-Length: %zu\r\n",
                       request->body.len);
    }
    if (asprintf(&head, "%s %s HTTP/1.1\r\nHost: %s%s%s%s\r\n%s%s\r\n",
                 post ? "POST" : "GET", url->target, v6 ? "[" : "", url->host,
                 v6 ? "]" : "", port, length, request->headers) < 0) {
        return fail(c, "out of memory", NULL);
    }
    sent = send_all(c, head, strlen(head)) &&
           send_all(c, request->body.data, request->body.len);
    free(head);
    return sent;
}

static bool exchange(struct hti_http_client *c,
                     const struct hti_http_request *request,
                     struct hti_http_response *response)
{
    ht_err err;

    hti_http_response_fini(response);
    (void)fail(c, "it has closed the connection", NULL);
    /* A server that refuses a request may answer and close before it has read
     * the body, so the answer is read even if the sending fails. */
    if (!send_request(c, request)) {
        (void)shutdown(c->fd, SHUT_WR);
    }
    err = hti_http_response_read(response, receive, c, request->response_max);
    if (!response->keep_alive) {
        hti_http_client_close(c);
    }
    if (err == HT_OK || err == HT_EIO) {
        return err == HT_OK;
    }
    return fail(c,
                err == HT_ETOOBIG  ? "its answer is too large"
                : err == HT_EPROTO ? "its answer is not HTTP/1.1"
                                   : "out of memory",
                NULL);
}

static bool can_reuse(const struct hti_http_client *c,
                      const struct hti_url *url)
{
    return c->fd >= 0 && c->url.tls == url->tls && c->url.port == url->port &&
           strcmp(c->url.host, url->host) == 0 &&
           poll(&(struct pollfd){.fd = c->fd, .events = POLLIN}, 1, 0) == 0;
}

const char *hti_http_send(struct hti_http_client *c,
                          const struct hti_http_request *request,
                          struct hti_http_response *response)
{
    hti_http_response_fini(response);
    c->deadline_ms = now_ms() + request->timeout_ms;
    /* A server may close an idle connection just when it is used again.  The
     * request is then repeated on a new connection. */
    if (can_reuse(c, request->url)) {
        if (exchange(c, request, response)) {
            return NULL;
        }
        if (response->status != 0 || c->timed_out) {
            return c->why;
        }
    }
    hti_http_client_close(c);
    c->url = *request->url;
    return open_connection(c) && exchange(c, request, response) ? NULL : c->why;
}

/* ---- lifecycle ---------------------------------------------------------- */

static ht_err make_context(struct hti_http_client *c,
                           const struct hti_tls_file *ca,
                           char *why,
                           size_t why_len)
{
    c->ctx = SSL_CTX_new(TLS_client_method());
    if (c->ctx == NULL ||
        SSL_CTX_set_min_proto_version(c->ctx, TLS1_2_VERSION) != 1) {
        (void)snprintf(why, why_len, "OpenSSL does not start");
        return HT_ENOMEM;
    }
    SSL_CTX_set_verify(c->ctx, SSL_VERIFY_PEER, NULL);
    /* Many servers close without a word.  What they send here is JSON, in which
     * a missing end is noticed. */
    SSL_CTX_set_options(c->ctx, SSL_OP_IGNORE_UNEXPECTED_EOF);
    c->lacks_authorities = ca->path == NULL;
    return ca->path != NULL ? hti_tls_use_ca(c->ctx, ca, false, why, why_len)
                            : HT_OK;
}

ht_err hti_http_client_new(const struct hti_tls_file *ca,
                           struct hti_http_client **ret_client,
                           char *why,
                           size_t why_len)
{
    struct hti_http_client *c = calloc(1, sizeof *c);
    ht_err err;

    if (c == NULL || (c->stop_fd = eventfd(0, EFD_CLOEXEC)) < 0) {
        err = c == NULL ? HT_ENOMEM : HT_EIO;
        (void)snprintf(why, why_len, "memory or descriptors are short");
        free(c);
        return err;
    }
    c->fd = -1;
    c->end_ms = UINT64_MAX;
    err = make_context(c, ca, why, why_len);
    if (err != HT_OK) {
        hti_http_client_free(c);
        return err;
    }
    *ret_client = c;
    return HT_OK;
}

void hti_http_client_free(struct hti_http_client *c)
{
    if (c != NULL) {
        hti_http_client_close(c);
        lookup_unref(c->lookup);
        SSL_CTX_free(c->ctx);
        (void)close(c->stop_fd);
        free(c);
    }
}
