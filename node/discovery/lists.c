/* SPDX-License-Identifier: Apache-2.0 */
#include "node/discovery/lists.h"

#include <arpa/nameser.h>
#include <netdb.h>
#include <netinet/in.h>
#include <resolv.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text/ip.h"
#include "base/text/utf8.h"
#include "node/os/text_file.h"

#define FILE_BYTES_MAX   (256u * 1024)
#define ANSWER_BYTES_MAX 65535u /* the largest DNS response over TCP */

void hti_list_fini(struct hti_list *list)
{
    free(list->addresses);
    memset(list, 0, sizeof(*list));
}

ht_err hti_list_add(struct hti_list *list, const char *address)
{
    size_t len = strlen(address) + 1;

    if (len > list->size - list->len) {
        size_t size = 2 * list->size + len;
        char *larger = realloc(list->addresses, size);

        if (larger == NULL) {
            return HT_ENOMEM;
        }
        list->addresses = larger;
        list->size = size;
    }
    memcpy(list->addresses + list->len, address, len);
    list->len += len;
    list->count++;
    return HT_OK;
}

ht_err hti_list_copy(struct hti_list *to, const struct hti_list *from)
{
    char *addresses = NULL;

    if (from->len > 0) {
        addresses = malloc(from->len);
        if (addresses == NULL) {
            return HT_ENOMEM;
        }
        memcpy(addresses, from->addresses, from->len);
    }
    *to = *from;
    to->addresses = addresses;
    to->size = from->len;
    return HT_OK;
}

/* ---- a host name -------------------------------------------------------- */

bool hti_host_drop_root(char *host)
{
    size_t len = strlen(host);

    if (len < 2 || host[len - 1] != '.') {
        return false;
    }
    host[len - 1] = '\0';
    return true;
}

/* Calls getaddrinfo(), with a workaround for fully qualified names.  A trailing
 * dot means that the search domains should not be tried, but glibc fails to
 * find such a name in /etc/hosts.  With glibc, we therefore drop the dot and
 * temporarily disable domain search in this thread's resolver. */
static int find_host(const char *host,
                     const char *service,
                     const struct addrinfo *hints,
                     struct addrinfo **ret_found)
{
#ifdef __GLIBC__
    char name[HTI_HOST_BYTES_MAX + 1];

    snprintf(name, sizeof(name), "%s", host);
    if (hti_host_drop_root(name) && res_init() == 0) {
        unsigned long options = _res.options;
        int rc;

        _res.options &= ~(unsigned long)(RES_DNSRCH | RES_DEFNAMES);
        rc = getaddrinfo(name, service, hints, ret_found);
        _res.options = options;
        return rc;
    }
#endif
    return getaddrinfo(host, service, hints, ret_found);
}

static ht_err read_host(const char *host, int port, struct hti_list *list)
{
    const struct addrinfo hints = {
        .ai_family = AF_UNSPEC,
        .ai_socktype = SOCK_STREAM,
        .ai_flags = AI_NUMERICSERV,
    };
    struct addrinfo *found = NULL;
    ht_err err = HT_OK;
    char service[12];
    int rc;

    snprintf(service, sizeof(service), "%d", port);
    rc = find_host(host, service, &hints, &found);
    if (rc != 0) {
        (void)hti_utf8_format(list->why, sizeof(list->why), "%.150s: %.90s",
                              host, gai_strerror(rc));
        return HT_ERESOLVE;
    }
    for (const struct addrinfo *at = found; at != NULL && err == HT_OK;
         at = at->ai_next) {
        struct sockaddr_storage address = {};
        char text[HTI_IP_TEXT_MAX];

        memcpy(&address, at->ai_addr, at->ai_addrlen);
        err = hti_list_add(list, hti_ip_format(&address, text, sizeof(text)));
    }
    freeaddrinfo(found);
    return err;
}

/* ---- SRV records -------------------------------------------------------- */

/* Appends the host and port of answer record `i` to the list.  Records that are
 * malformed or are not SRV records are skipped. */
static ht_err add_record(struct hti_list *list, ns_msg *message, int i)
{
    char host[NS_MAXDNAME], text[NS_MAXDNAME + 8];
    struct hti_address address;
    struct sockaddr_storage ip;
    socklen_t ip_len;
    const uint8_t *data;
    const char *why;
    ns_rr record;

    if (ns_parserr(message, ns_s_an, i, &record) < 0 ||
        ns_rr_type(record) != ns_t_srv || ns_rr_rdlen(record) < 7) {
        return HT_OK;
    }
    data = ns_rr_rdata(record); /* priority, weight, port, target */
    if (ns_name_uncompress(ns_msg_base(*message), ns_msg_end(*message),
                           data + 6, host, sizeof(host)) < 0) {
        return HT_OK;
    }
    /* If the target is just the root ("."), the service is not available (RFC
     * 2782).  Any other target is a fully qualified name and gets a trailing
     * dot, unless it is an IP address, which some servers put there. */
    if (host[0] == '\0' || strcmp(host, ".") == 0) {
        return HT_OK;
    }
    snprintf(text, sizeof(text), "%s%s:%u", host,
             hti_ip_parse(host, 0, &ip, &ip_len) == HT_OK ? "" : ".",
             data[4] * 256u + data[5]);
    return hti_address_parse(text, &address, &why) == HT_OK &&
                   !address.is_unix && address.source == HTI_SOURCE_NONE
               ? hti_list_add(list, text)
               : HT_OK;
}

ht_err
hti_list_parse_srv(struct hti_list *list, const uint8_t *answer, size_t len)
{
    ht_err err = HT_OK;
    ns_msg message;

    if (len > ANSWER_BYTES_MAX ||
        ns_initparse(answer, (int)len, &message) < 0) {
        snprintf(list->why, sizeof(list->why),
                 "the name server's answer is damaged");
        return HT_ERESOLVE;
    }
    for (int i = 0; i < ns_msg_count(message, ns_s_an) && err == HT_OK; i++) {
        err = add_record(list, &message, i);
    }
    return err;
}

static ht_err read_srv(const char *name, struct hti_list *list)
{
    uint8_t *answer = malloc(ANSWER_BYTES_MAX);
    ht_err err = HT_ERESOLVE;
    int len;

    if (answer == NULL) {
        return HT_ENOMEM;
    }
    /* res_search() is thread-safe here: glibc keeps the resolver state per
     * thread, and musl has no such state. */
    len = res_search(name, ns_c_in, ns_t_srv, answer, ANSWER_BYTES_MAX);
    if (len < 0) {
        (void)hti_utf8_format(list->why, sizeof(list->why),
                              "%.150s: no SRV records: %.60s", name,
                              hstrerror(h_errno));
    } else {
        err = hti_list_parse_srv(
            list, answer,
            (size_t)len < ANSWER_BYTES_MAX ? (size_t)len : ANSWER_BYTES_MAX);
    }
    free(answer);
    return err;
}

/* ---- a file ------------------------------------------------------------- */

static ht_err
add_line(struct hti_list *list, const char *text, size_t len, unsigned number)
{
    char line[HTI_ADDRESS_TEXT_MAX];
    struct hti_address address;
    const char *why = "it is too long";

    if (len == 0) {
        return HT_OK;
    }
    if (len < sizeof(line) && memchr(text, '\0', len) == NULL) {
        memcpy(line, text, len);
        line[len] = '\0';
        if (hti_address_parse(line, &address, &why) == HT_OK) {
            /* Reject nested sources, since a list could then include itself. */
            if (address.source == HTI_SOURCE_NONE && !address.is_erlang) {
                return hti_list_add(list, line);
            }
            why = "expected host:port, [v6]:port or unix:/path";
        }
    }
    snprintf(list->why, sizeof(list->why), "line %u: %s", number, why);
    return HT_ERESOLVE;
}

ht_err hti_list_parse(struct hti_list *list, const char *text, size_t len)
{
    const char *end = text + len;
    ht_err err = HT_OK;

    for (unsigned n = 1; text < end && err == HT_OK; n++) {
        const char *stop = memchr(text, '\n', (size_t)(end - text));

        stop = stop != NULL ? stop : end;
        err = add_line(list, text, (size_t)(stop - text), n);
        text = stop < end ? stop + 1 : end;
    }
    return err;
}

static ht_err read_file(const char *path, struct hti_list *list)
{
    char *text = malloc(FILE_BYTES_MAX);
    size_t len;
    ht_err err;

    if (text == NULL) {
        return HT_ENOMEM;
    }
    err =
        hti_text_file_read(path, HTI_TRUSTED_FILE, HTI_TEXT_LIST, text,
                           FILE_BYTES_MAX, &len, list->why, sizeof(list->why));
    err = err == HT_OK ? hti_list_parse(list, text, len) : HT_ERESOLVE;
    free(text);
    return err;
}

ht_err hti_list_read(const struct hti_address *from, struct hti_list *ret_list)
{
    memset(ret_list, 0, sizeof(*ret_list));
    switch (from->source) {
    case HTI_SOURCE_NONE:
        break;
    case HTI_SOURCE_SRV:
        return read_srv(from->host, ret_list);
    case HTI_SOURCE_FILE:
        return read_file(from->host, ret_list);
    case HTI_SOURCE_LAN:
    case HTI_SOURCE_STORE:
        /* The dialer handles these itself, without a thread. */
        return HT_EINVAL;
    }
    return read_host(from->host, from->port, ret_list);
}
