/* SPDX-License-Identifier: Apache-2.0 */
#include "base/node_name.h"

#include <string.h>

#include "base/utf8.h"

bool hti_is_node_part(const char *text, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        if (strchr(" @:/<>", text[i]) != NULL) { /* also finds the NUL */
            return false;
        }
    }
    return len > 0 && hti_utf8_printable(text, len);
}

bool hti_is_node_name(const char *text)
{
    const char *at = strchr(text, '@');

    return at != NULL && strlen(text) <= HTI_NODE_NAME_BYTES_MAX &&
           hti_is_node_part(text, (size_t)(at - text)) &&
           hti_is_node_part(at + 1, strlen(at + 1));
}

/* A host may have that name: erlang:4697. */
bool hti_is_erlang_address(const char *address)
{
    return strncmp(address, HTI_ERLANG_PREFIX, strlen(HTI_ERLANG_PREFIX)) ==
               0 &&
           strchr(address, '@') != NULL;
}
