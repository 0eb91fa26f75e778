/* SPDX-License-Identifier: Apache-2.0 */
/* page_policy.c - the gateway's built-in Content-Security-Policy values.  See
 * page_policy.h. */
#include "addons/gateway/pages/page_policy.h"

#include <string.h>

#include "base/report/setting.h"

/* The default policy.  It stops the browser from running a script that has been
 * injected into a page, but lets pages open WebSockets to other nodes of the
 * cluster. */
#define STRICT_POLICY                                                          \
    "default-src 'self'; connect-src 'self' ws: wss:; img-src 'self' data:; "  \
    "font-src 'self' data:; object-src 'none'; base-uri 'none'; "              \
    "form-action 'none'; frame-ancestors 'none'"
/* The default policy for a web app.  It is looser, because an app's libraries
 * insert styles, compile WebAssembly, start workers and contact other hosts.
 * It still blocks injected scripts. */
#define APP_POLICY                                                             \
    "script-src 'self' 'wasm-unsafe-eval'; worker-src 'self' blob:; "          \
    "object-src 'none'; base-uri 'self'; form-action 'self'; "                 \
    "frame-ancestors 'none'"

const char *gw_page_policy(const ht_gateway_config *config,
                           const struct gw_page *page)
{
    const char *chosen = config->page_policy;

    /* Use the strict policy for any page that was not loaded from the pages
     * directory.  The page_policy and web_app settings thus cannot loosen the
     * dashboard's policy. */
    if (page->load == 0) {
        return STRICT_POLICY;
    }
    if (chosen == NULL) {
        return config->web_app ? APP_POLICY : STRICT_POLICY;
    }
    return strcmp(chosen, "none") != 0 ? chosen : NULL;
}

bool gw_page_policy_covers_scripts(const char *policy)
{
    for (const char *at = policy; *at != '\0'; at += strcspn(at, ";,")) {
        at += strspn(at, ";, \t");
        if (hti_word("default-src script-src script-src-elem sandbox", at,
                     strcspn(at, ";, \t")) != 0) {
            return true;
        }
    }
    return false;
}

bool gw_page_policy_is_valid(const char *policy)
{
    size_t len = 0;

    while ((policy[len] >= ' ' && policy[len] <= '~') || policy[len] == '\t') {
        len++;
    }
    return policy[len] == '\0' && len > 0 && len <= GW_PAGE_POLICY_BYTES_MAX;
}
