/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_forwarded.c - whatever a client writes into Forwarded and
 * X-Forwarded-For, it cannot choose the address that the gateway believes.
 *
 * Input: the client's Forwarded, a line feed, and its X-Forwarded-For.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "addons/gateway/net/forwarded.h"
#include "base/text/ip.h"

#define INPUT_MAX 1024

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void require(bool condition)
{
    if (!condition) {
        abort();
    }
}

/* Each value gets memory of its exact size, so that the sanitizer sees any read
 * beyond it. */
static enum gw_forwarded read_headers(const struct gw_proxies *proxies,
                                      const char *forwarded,
                                      const char *x_forwarded_for,
                                      char address[HTI_IP_TEXT_MAX])
{
    char *copies[] = {strdup(forwarded), strdup(x_forwarded_for)};
    const char *const values[] = {copies[0], copies[1]};
    struct sockaddr_storage client = {};
    enum gw_forwarded is;

    require(copies[0] != NULL && copies[1] != NULL);
    is = gw_forwarded_read(proxies, (struct gw_lines){&values[0], 1},
                           (struct gw_lines){&values[1], 1}, &client);
    (void)hti_ip_format(&client, address, HTI_IP_TEXT_MAX);
    free(copies[0]);
    free(copies[1]);
    return is;
}

/* The port may come from the other header, if that has the same address. */
static void require_the_real_client(const struct gw_proxies *proxies,
                                    const char *forwarded,
                                    const char *x_forwarded_for)
{
    char address[HTI_IP_TEXT_MAX];
    enum gw_forwarded is =
        read_headers(proxies, forwarded, x_forwarded_for, address);

    require((is == GW_FORWARDED_UNCLEAR && forwarded[0] != '\0' &&
             x_forwarded_for[0] != '\0') ||
            (is == GW_FORWARDED_CLIENT &&
             strncmp(address, "[2001:db8::7]:", 14) == 0));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const trusted[] = {"10.0.0.0/9", "::1"};
    char input[INPUT_MAX + 2] = "", appended[2 * INPUT_MAX];
    char why[200], address[HTI_IP_TEXT_MAX];
    const char *first = input, *second;
    struct gw_proxies *proxies = NULL;

    if (size > 0) {
        memcpy(input, data, size < INPUT_MAX ? size : INPUT_MAX);
    }
    input[strcspn(input, "\n")] = '\0';
    second = first + strlen(first) + 1;
    if (gw_proxies_new(&first, 1, &proxies, why, sizeof(why)) == HT_OK) {
        (void)read_headers(proxies, "", second, address);
        gw_proxies_free(proxies);
    }
    require(gw_proxies_new(trusted, 2, &proxies, why, sizeof(why)) == HT_OK);
    (void)read_headers(proxies, first, second, address);
    (void)snprintf(appended, sizeof(appended),
                   "%s, for=\"[2001:db8::7]\";proto=https, for=10.0.0.1",
                   first);
    require_the_real_client(proxies, appended, second);
    (void)snprintf(appended, sizeof(appended), "%s, 2001:db8::7, ::1", second);
    require_the_real_client(proxies, first, appended);
    gw_proxies_free(proxies);
    return 0;
}
