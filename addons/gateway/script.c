/* SPDX-License-Identifier: Apache-2.0 */
#include "addons/gateway/script.h"

#include "addons/gateway/codec/embed.h"

GW_EMBED(gw_script, "bindings/js/hardtack.js");

ht_err gw_script_serve(struct gw_pages *pages)
{
    return gw_pages_set_fallback(
        pages, "/hardtack.js", "text/javascript; charset=utf-8", gw_script,
        (uintptr_t)gw_script_end - (uintptr_t)gw_script);
}
