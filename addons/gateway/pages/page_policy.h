/* SPDX-License-Identifier: Apache-2.0 */
/* page_policy.h - chooses the Content-Security-Policy that is sent with a page.
 *
 * The functions keep no state, and any thread may call them. */
#ifndef GW_PAGES_PAGE_POLICY_H
#define GW_PAGES_PAGE_POLICY_H

#include <hardtack/gateway.h>

#include "addons/gateway/pages/pages.h"

#define GW_PAGE_POLICY_BYTES_MAX 4096

/* Returns the Content-Security-Policy for `page`, or NULL if the page is sent
 * without one. */
const char *gw_page_policy(const ht_gateway_config *config,
                           const struct gw_page *page);
/* Returns whether `policy` has a directive that applies to scripts.  Browsers
 * ignore a directive that they do not know, so a misspelt one would allow every
 * script. */
bool gw_page_policy_covers_scripts(const char *policy);
/* Returns whether `policy` can be sent as a header value.  The directives
 * themselves are not checked, because browsers keep adding new ones. */
bool gw_page_policy_is_valid(const char *policy);

#endif /* GW_PAGES_PAGE_POLICY_H */
