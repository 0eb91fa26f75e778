/* SPDX-License-Identifier: Apache-2.0 */
#include "addons/gateway/dashboard/dashboard_files.h"

#include <stddef.h>

#include "addons/gateway/codec/embed.h"

GW_EMBED(gw_dashboard_html, "addons/view/dashboard/dashboard.html");
GW_EMBED(gw_dashboard_css, "addons/view/dashboard/dashboard.css");
GW_EMBED(gw_dashboard_js, "addons/view/dashboard/dashboard.js");

const struct gw_dashboard_file gw_dashboard_files[] = {
    {"/dashboard", "text/html; charset=utf-8", gw_dashboard_html,
     gw_dashboard_html_end},
    {"/dashboard.css", "text/css; charset=utf-8", gw_dashboard_css,
     gw_dashboard_css_end},
    {"/dashboard.js", "text/javascript; charset=utf-8", gw_dashboard_js,
     gw_dashboard_js_end},
    {NULL, NULL, NULL, NULL},
};
