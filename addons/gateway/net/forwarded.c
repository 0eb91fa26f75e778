/* SPDX-License-Identifier: Apache-2.0 */
/* forwarded.c - parses the list of trusted proxies and the forwarding headers.
 * See forwarded.h. */
#include "addons/gateway/net/forwarded.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* The length of the prefix of an IPv4-mapped IPv6 address.  This file
 * represents all addresses as IPv6. */
#define MAPPED_BITS 96

/* A range of characters, from `begin` up to but not including `end`. */
struct span {
    const char *begin, *end;
};

static size_t span_len(struct span s)
{
    return (size_t)(s.end - s.begin);
}

static struct span trimmed(struct span s)
{
    while (s.begin < s.end && (*s.begin == ' ' || *s.begin == '\t')) {
        s.begin++;
    }
    while (s.begin < s.end && (s.end[-1] == ' ' || s.end[-1] == '\t')) {
        s.end--;
    }
    return s;
}

/* ---- addresses ---------------------------------------------------------- */

static struct in6_addr mapped(struct in_addr v4)
{
    struct in6_addr ip = {.s6_addr = {[10] = 0xff, [11] = 0xff}};

    memcpy(&ip.s6_addr[MAPPED_BITS / 8], &v4, sizeof(v4));
    return ip;
}

static bool read_ip(struct span s, struct in6_addr *ret_ip)
{
    char text[INET6_ADDRSTRLEN];
    struct in_addr v4;

    if (span_len(s) >= sizeof(text)) {
        return false;
    }
    memcpy(text, s.begin, span_len(s));
    text[span_len(s)] = '\0';
    if (inet_pton(AF_INET, text, &v4) == 1) {
        *ret_ip = mapped(v4);
        return true;
    }
    return inet_pton(AF_INET6, text, ret_ip) == 1;
}

static bool read_number(struct span s, unsigned max, unsigned *ret_number)
{
    unsigned number = 0;

    for (const char *at = s.begin; at < s.end; at++) {
        if (*at < '0' || *at > '9' || number > max) {
            return false;
        }
        number = 10 * number + (unsigned)(*at - '0');
    }
    *ret_number = number;
    return s.begin < s.end && number <= max;
}

/* Parses an address of the form "192.0.2.1", "2001:db8::1" or "[2001:db8::1]".
 * The first and last forms may be followed by a port, which may be obfuscated
 * as a name such as "_a". */
static bool read_node(struct span s, struct sockaddr_in6 *ret_node)
{
    bool brackets = s.begin < s.end && *s.begin == '[';
    const char *end = memchr(s.begin, brackets ? ']' : ':', span_len(s));
    const char *rest;
    unsigned port = 0;

    *ret_node = (struct sockaddr_in6){.sin6_family = AF_INET6};
    if (read_ip(s, &ret_node->sin6_addr)) {
        return true;
    }
    if (end == NULL || !read_ip((struct span){s.begin + brackets, end},
                                &ret_node->sin6_addr)) {
        return false;
    }
    rest = end + brackets;
    if (rest == s.end || (s.end - rest > 2 && memcmp(rest, ":_", 2) == 0)) {
        return true;
    }
    if (*rest != ':' ||
        !read_number((struct span){rest + 1, s.end}, UINT16_MAX, &port)) {
        return false;
    }
    ret_node->sin6_port = htons((uint16_t)port);
    return true;
}

/* ---- trusted proxies ---------------------------------------------------- */

struct network {
    struct in6_addr ip;
    unsigned bits;
};

struct gw_proxies {
    size_t count;
    struct network at[];
};

static bool read_network(const char *text, struct network *ret_network)
{
    const char *slash = text + strcspn(text, "/");
    unsigned before = strchr(text, ':') == NULL ? MAPPED_BITS : 0;
    unsigned bits = 128 - before;

    if (*slash == '/' &&
        !read_number((struct span){slash + 1, slash + strlen(slash)}, bits,
                     &bits)) {
        return false;
    }
    ret_network->bits = before + bits;
    return read_ip((struct span){text, slash}, &ret_network->ip);
}

ht_err gw_proxies_new(const char *const *texts,
                      size_t count,
                      struct gw_proxies **ret_proxies,
                      char *why,
                      size_t why_len)
{
    struct gw_proxies *proxies =
        malloc(sizeof(*proxies) + count * sizeof(struct network));

    if (proxies == NULL) {
        return HT_ENOMEM;
    }
    proxies->count = count;
    for (size_t i = 0; i < count; i++) {
        if (!read_network(texts[i], &proxies->at[i])) {
            (void)snprintf(why, why_len,
                           "trusted_proxies: \"%s\" is neither an IP address "
                           "nor a network such as 10.0.0.0/8",
                           texts[i]);
            free(proxies);
            return HT_ECONFIG;
        }
    }
    *ret_proxies = proxies;
    return HT_OK;
}

void gw_proxies_free(struct gw_proxies *proxies)
{
    free(proxies);
}

static bool is_in(const struct network *network, const struct in6_addr *ip)
{
    const uint8_t *a = network->ip.s6_addr, *b = ip->s6_addr;
    unsigned bytes = network->bits / 8, rest = network->bits % 8;

    return memcmp(a, b, bytes) == 0 &&
           (rest == 0 || (a[bytes] ^ b[bytes]) >> (8 - rest) == 0);
}

static bool is_trusted(const struct gw_proxies *proxies,
                       const struct in6_addr *ip)
{
    for (size_t i = 0; proxies != NULL && i < proxies->count; i++) {
        if (is_in(&proxies->at[i], ip)) {
            return true;
        }
    }
    return false;
}

bool gw_proxies_have(const struct gw_proxies *proxies,
                     const struct sockaddr_storage *address)
{
    struct sockaddr_in6 in6;
    struct sockaddr_in in;

    if (address->ss_family == AF_INET) {
        memcpy(&in, address, sizeof(in));
        in6.sin6_addr = mapped(in.sin_addr);
    } else if (address->ss_family == AF_INET6) {
        memcpy(&in6, address, sizeof(in6));
    } else {
        return false;
    }
    return is_trusted(proxies, &in6.sin6_addr);
}

/* ---- forwarding headers -------------------------------------------------- */

/* Removes the last item from *list and returns it.  Separators inside quotes
 * are ignored.  We scan backwards, so that a quote that the client left
 * unterminated cannot swallow what a proxy has appended. */
static struct span take_last(struct span *list, char separator)
{
    struct span item = {list->end, list->end};
    bool quoted = false;

    while (item.begin > list->begin &&
           (quoted || item.begin[-1] != separator)) {
        bool escaped;

        item.begin--;
        escaped = quoted && item.begin > list->begin && item.begin[-1] == '\\';
        quoted ^= *item.begin == '"' && !escaped;
    }
    list->end = item.begin > list->begin ? item.begin - 1 : item.begin;
    return trimmed(item);
}

/* Extracts the "for" address from one element of a Forwarded header, such as:
 * for="[::1]:80";proto=https */
static enum gw_forwarded read_element(struct span element,
                                      struct sockaddr_in6 *ret_node)
{
    enum gw_forwarded found = GW_FORWARDED_ABSENT;

    while (element.begin < element.end) {
        struct span pair = take_last(&element, ';');

        if (span_len(pair) < 4 || strncasecmp(pair.begin, "for=", 4) != 0) {
            continue;
        }
        pair.begin += 4;
        if (span_len(pair) >= 2 && *pair.begin == '"' && pair.end[-1] == '"') {
            pair = (struct span){pair.begin + 1, pair.end - 1};
        }
        if (found != GW_FORWARDED_ABSENT || !read_node(pair, ret_node)) {
            return GW_FORWARDED_UNCLEAR;
        }
        found = GW_FORWARDED_CLIENT;
    }
    return found;
}

/* Parses one item of an X-Forwarded-For header. */
static enum gw_forwarded read_item(struct span item,
                                   struct sockaddr_in6 *ret_node)
{
    return read_node(item, ret_node) ? GW_FORWARDED_CLIENT
                                     : GW_FORWARDED_UNCLEAR;
}

/* Walks a header's list of hops backwards, and stores the first address that is
 * not a trusted proxy in *ret_client.  If a proxy does not say who its own
 * client was, the walk stops there, and that proxy is taken as the client. */
static enum gw_forwarded
walk(const struct gw_proxies *proxies,
     struct gw_lines lines,
     enum gw_forwarded (*read_hop)(struct span, struct sockaddr_in6 *),
     struct sockaddr_in6 *ret_client)
{
    enum gw_forwarded found = GW_FORWARDED_ABSENT;

    for (size_t i = lines.count; i-- > 0;) {
        struct span list = {lines.at[i], lines.at[i] + strlen(lines.at[i])};

        while (list.begin < list.end) {
            struct span item = take_last(&list, ',');
            struct sockaddr_in6 hop;
            enum gw_forwarded is;

            if (item.begin == item.end) {
                continue;
            }
            is = read_hop(item, &hop);
            if (is != GW_FORWARDED_CLIENT) {
                return found == GW_FORWARDED_CLIENT ? found : is;
            }
            found = GW_FORWARDED_CLIENT;
            *ret_client = hop;
            if (!is_trusted(proxies, &hop.sin6_addr)) {
                return found;
            }
        }
    }
    return found;
}

enum gw_forwarded gw_forwarded_read(const struct gw_proxies *proxies,
                                    struct gw_lines forwarded,
                                    struct gw_lines x_forwarded_for,
                                    struct sockaddr_storage *ret_client)
{
    struct sockaddr_in6 client = {}, other = {};
    enum gw_forwarded is = walk(proxies, forwarded, read_element, &client);
    enum gw_forwarded also = walk(proxies, x_forwarded_for, read_item, &other);

    if (is == GW_FORWARDED_ABSENT) {
        is = also;
        client = other;
    } else if (also != GW_FORWARDED_ABSENT &&
               (also != is ||
                !IN6_ARE_ADDR_EQUAL(&client.sin6_addr, &other.sin6_addr))) {
        is = GW_FORWARDED_UNCLEAR;
    }
    if (is == GW_FORWARDED_CLIENT) {
        memset(ret_client, 0, sizeof(*ret_client));
        memcpy(ret_client, &client, sizeof(client));
    }
    return is;
}
