/* SPDX-License-Identifier: Apache-2.0 */
/* label.c - reads the labels of a metric.  See label.h. */
#include "addons/view/label.h"

#include <string.h>

/* Reads a value up to its closing quote, and advances *at past that quote.
 * Returns false if the value does not fit. */
static bool read_value(const char **at, char ret_value[HTV_LABEL_BYTES])
{
    const char *p = *at;
    size_t len = 0;

    for (; *p != '"' && *p != '\0'; p++, len++) {
        bool is_escaped = p[0] == '\\' && p[1] != '\0';

        p += is_escaped;
        if (len < HTV_LABEL_BYTES) {
            ret_value[len] = (char)(is_escaped && *p == 'n' ? '\n' : *p);
        }
    }
    *at = p + (*p == '"');
    ret_value[len < HTV_LABEL_BYTES ? len : 0] = '\0';
    return len < HTV_LABEL_BYTES;
}

bool htv_label(const char *labels,
               const char *name,
               char ret_value[HTV_LABEL_BYTES])
{
    const char *at = labels, *equals;

    while ((equals = strstr(at, "=\"")) != NULL) {
        bool is_it = (size_t)(equals - at) == strlen(name) &&
                     strncmp(at, name, strlen(name)) == 0;

        at = equals + 2;
        if (read_value(&at, ret_value) && is_it) {
            return true;
        }
        at += *at == ',';
    }
    return false;
}
