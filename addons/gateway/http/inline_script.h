/* SPDX-License-Identifier: Apache-2.0 */
/* inline_script.h - finds the inline scripts in HTML, which the gateway's
 * default Content-Security-Policy blocks.
 *
 * This is not a whole parser of HTML, and it ignores attributes such as
 * onclick.  So its answer may cause a hint, but must never decide what is
 * served.  Any thread may call the function. */
#ifndef GW_HTTP_INLINE_SCRIPT_H
#define GW_HTTP_INLINE_SCRIPT_H

#include <stdbool.h>

/* Returns whether the page has a <script> whose own text a browser would run,
 * if no policy forbade that. */
bool gw_has_inline_script(const char *html);

#endif /* GW_HTTP_INLINE_SCRIPT_H */
