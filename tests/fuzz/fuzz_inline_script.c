/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_inline_script.c - the search for inline scripts ends for any page, stays
 * within it, and finds none in a page that lacks the tag.
 *
 * Input: the page.
 */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "addons/gateway/http/inline_script.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *html = strndup(size > 0 ? (const char *)data : "", size);

    if (html == NULL ||
        (gw_has_inline_script(html) && strcasestr(html, "<script") == NULL)) {
        abort();
    }
    free(html);
    return 0;
}
