/* SPDX-License-Identifier: Apache-2.0 */
/* hosts.h - checks two headers of an HTTP request to the gateway.  The header
 * Host is compared with the gateway's own host names.  The header Origin is
 * compared with the origins (web sites) whose pages may use the gateway.
 *
 * Hosts and origins are parsed before they are compared, so "https://a.org"
 * equals "HTTPS://A.org:443".
 *
 * Any thread may use a struct gw_names, which holds the allowed names, because
 * it never changes. */
#ifndef GW_HTTP_HOSTS_H
#define GW_HTTP_HOSTS_H

#include <hardtack/gateway.h>

struct gw_names;

/* Builds the lists from config.  node is the node's NAME@HOST.  Returns
 * HT_ENOMEM, or HT_ECONFIG with an error message in why. */
HT_MUSTUSE ht_err gw_names_new(const ht_gateway_config *config,
                               const char *node,
                               struct gw_names **ret_names,
                               char *why,
                               size_t why_len);
void gw_names_free(struct gw_names *names); /* does nothing for NULL */

/* Whether host, the value of the header Host or NULL, is a name of this
 * gateway.  An attacker can let the name of his own web page point to this
 * address (DNS rebinding).  The browser then takes the page and this gateway
 * for one site, and only the name shows the difference. */
bool gw_names_has(const struct gw_names *names, const char *host);

/* Returns whether a web page from origin may use the gateway under the name
 * host.  Pages that the gateway itself serves may, and so may the origins that
 * the configuration names. */
bool gw_names_allow(const struct gw_names *names,
                    const char *origin,
                    const char *host);

/* Works like gw_names_allow(), but "*" in the configuration does not count. */
bool gw_names_trust(const struct gw_names *names,
                    const char *origin,
                    const char *host);

/* Whether the host is "localhost" or an address.  An attacker cannot have a web
 * page under such a name. */
bool gw_host_is_local(const char *host);

#endif /* GW_HTTP_HOSTS_H */
