/* SPDX-License-Identifier: Apache-2.0 */
/* script.h - the JavaScript client, bindings/js/hardtack.js, which is compiled
 * into the gateway's library. */
#ifndef GW_SCRIPT_H
#define GW_SCRIPT_H

#include "addons/gateway/pages/pages.h"

/* Serves the JavaScript client as /hardtack.js, unless the user supplies a page
 * with that name.  Call this once, before the gateway accepts clients.  May
 * fail with HT_ENOMEM. */
HT_MUSTUSE ht_err gw_script_serve(struct gw_pages *pages);

#endif /* GW_SCRIPT_H */
