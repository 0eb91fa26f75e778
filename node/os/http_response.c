/* SPDX-License-Identifier: Apache-2.0 */
#include "node/os/http_response.h"

#include <stdlib.h>
#include <strings.h>

#define DIGITS     "0123456789"
#define HEX_DIGITS DIGITS "abcdefABCDEF"

struct reader {
    hti_http_source *source;
    void *arg;
    char buf[4096];
    size_t at, len;
    struct hti_bytes line; /* the latest, with a NUL in place of its end */
    size_t lines_left;     /* how many more bytes the lines may have */
    size_t body_max;
};

/* Returns the number of buffered bytes, or the source's 0 or -1. */
static ssize_t fill(struct reader *r)
{
    if (r->at == r->len) {
        ssize_t n = r->source(r->arg, r->buf, sizeof r->buf);

        if (n <= 0) {
            return n;
        }
        r->at = 0;
        r->len = (size_t)n;
    }
    return (ssize_t)(r->len - r->at);
}

static ht_err read_line(struct reader *r, char **ret_line)
{
    char c = '\0';

    r->line.len = 0;
    while (c != '\n') {
        if (r->lines_left-- == 0) {
            return HT_ETOOBIG;
        }
        if (fill(r) <= 0) {
            return HT_EIO;
        }
        c = r->buf[r->at++];
        if (c == '\0') {
            return HT_EPROTO;
        }
        if (c != '\r') {
            hti_bytes_put(&r->line, c != '\n' ? &c : "", 1);
        }
    }
    *ret_line = (char *)r->line.data;
    return r->line.failed ? HT_ENOMEM : HT_OK;
}

/* ---- the head ----------------------------------------------------------- */

static ht_err add_header(struct hti_bytes *headers, const char *line)
{
    size_t name_len = strcspn(line, ": \t"), len;
    const char *value = line + name_len + 1;

    if (name_len == 0 || line[name_len] != ':') {
        return HT_EPROTO;
    }
    value += strspn(value, " \t");
    len = strlen(value);
    while (len > 0 && (value[len - 1] == ' ' || value[len - 1] == '\t')) {
        len--;
    }
    hti_bytes_put(headers, line, name_len);
    hti_bytes_put(headers, "", 1);
    hti_bytes_put(headers, value, len);
    hti_bytes_put(headers, "", 1);
    return headers->failed ? HT_ENOMEM : HT_OK;
}

/* Reads up to an empty line.  If headers is NULL, the lines are dropped. */
static ht_err read_headers(struct reader *r, struct hti_bytes *headers)
{
    char *line;
    ht_err err;

    while ((err = read_line(r, &line)) == HT_OK && line[0] != '\0') {
        if (headers != NULL && (err = add_header(headers, line)) != HT_OK) {
            break;
        }
    }
    return err;
}

static ht_err read_head(struct reader *r, struct hti_http_response *response)
{
    int status;

    do {
        char *line;
        ht_err err = read_line(r, &line);

        if (err != HT_OK) {
            return err;
        }
        if ((strncmp(line, "HTTP/1.1 ", 9) != 0 &&
             strncmp(line, "HTTP/1.0 ", 9) != 0) ||
            strspn(line + 9, DIGITS) != 3) {
            return HT_EPROTO;
        }
        status = (int)strtol(line + 9, NULL, 10);
        response->keep_alive = line[7] == '1';
        response->headers.len = 0;
        err = read_headers(r, &response->headers);
        if (err != HT_OK) {
            response->headers.len = 0;
            return err;
        }
    } while (status < 200);
    response->status = status;
    return HT_OK;
}

const char *hti_http_response_header(const struct hti_http_response *response,
                                     const char *name)
{
    for (size_t i = 0; i < response->headers.len;) {
        const char *at = (const char *)response->headers.data + i;
        const char *value = at + strlen(at) + 1;

        if (strcasecmp(at, name) == 0) {
            return value;
        }
        i += (size_t)(value - at) + strlen(value) + 1;
    }
    return NULL;
}

/* ---- the body ----------------------------------------------------------- */

static ht_err read_bytes(struct reader *r, struct hti_bytes *body, uint64_t len)
{
    if (len > r->body_max - body->len) {
        return HT_ETOOBIG;
    }
    while (len > 0 && !body->failed) {
        ssize_t got = fill(r);
        size_t n = (uint64_t)got < len ? (size_t)got : (size_t)len;

        if (got <= 0) {
            return HT_EIO;
        }
        hti_bytes_put(body, r->buf + r->at, n);
        r->at += n;
        len -= n;
    }
    return body->failed ? HT_ENOMEM : HT_OK;
}

static ht_err read_to_end(struct reader *r, struct hti_bytes *body)
{
    ht_err err = HT_OK;
    ssize_t got = 0;

    while (err == HT_OK && (got = fill(r)) > 0) {
        err = read_bytes(r, body, (uint64_t)got);
    }
    return got < 0 ? HT_EIO : err;
}

static ht_err read_chunks(struct reader *r, struct hti_bytes *body)
{
    for (;;) {
        char *line;
        uint64_t len;
        ht_err err;

        r->lines_left = HTI_HTTP_HEAD_BYTES_MAX;
        if ((err = read_line(r, &line)) != HT_OK) {
            return err;
        }
        line[strcspn(line, "; \t")] = '\0';
        if (line[0] == '\0' || line[strspn(line, HEX_DIGITS)] != '\0') {
            return HT_EPROTO;
        }
        len = strtoull(line, NULL, 16);
        if (len == 0) {
            return read_headers(r, NULL);
        }
        if ((err = read_bytes(r, body, len)) != HT_OK ||
            (err = read_line(r, &line)) != HT_OK) {
            return err;
        }
        if (line[0] != '\0') {
            return HT_EPROTO;
        }
    }
}

static ht_err read_body(struct reader *r, struct hti_http_response *response)
{
    const char *coding =
        hti_http_response_header(response, "Transfer-Encoding");
    const char *len = hti_http_response_header(response, "Content-Length");

    if (response->status == 204 || response->status == 304) {
        return HT_OK;
    }
    if (coding != NULL) {
        return strcasecmp(coding, "chunked") == 0
                   ? read_chunks(r, &response->body)
                   : HT_EPROTO;
    }
    if (len == NULL) {
        response->keep_alive = false;
        return read_to_end(r, &response->body);
    }
    return len[0] != '\0' && len[strspn(len, DIGITS)] == '\0'
               ? read_bytes(r, &response->body, strtoull(len, NULL, 10))
               : HT_EPROTO;
}

ht_err hti_http_response_read(struct hti_http_response *response,
                              hti_http_source *source,
                              void *arg,
                              size_t body_max)
{
    struct reader r = {.source = source,
                       .arg = arg,
                       .lines_left = HTI_HTTP_HEAD_BYTES_MAX,
                       .body_max = body_max};
    ht_err err = read_head(&r, response);
    const char *connection = hti_http_response_header(response, "Connection");

    if (err == HT_OK) {
        err = read_body(&r, response);
    }
    if (err != HT_OK || r.at != r.len ||
        (connection != NULL && strcasestr(connection, "close") != NULL)) {
        response->keep_alive = false;
    }
    hti_bytes_fini(&r.line);
    return err;
}

void hti_http_response_fini(struct hti_http_response *response)
{
    hti_bytes_fini(&response->headers);
    hti_bytes_fini(&response->body);
    *response = (struct hti_http_response){0};
}
