/* SPDX-License-Identifier: Apache-2.0 */
/* serves.h - decides whether an actor accepts a typed request, given the name
 * of the service that the request is for (base/text/service_mark.h). */
#ifndef HTI_TYPED_SERVES_H
#define HTI_TYPED_SERVES_H

#include <hardtack/actor.h>

#include <protobuf-c/protobuf-c.h>
#include <string.h>

#include "base/text/service_mark.h"

/* Returns whether `list` has the name of `len` bytes at `name`.  The names in
 * `list`, which may be NULL, are separated by spaces and may have packages. */
static inline bool
hti_service_is_listed(const char *name, size_t len, const char *list)
{
    while (list != NULL && *list != '\0') {
        const size_t word = strcspn(list, ". ");

        if (word == len && list[word] != '.' && memcmp(list, name, len) == 0) {
            return true;
        }
        list += word + (list[word] != '\0');
    }
    return false;
}

/* Returns whether a behavior, whose service must have a name, accepts a request
 * that names the service `name`.  It does if `name` is empty. */
static inline bool hti_serves(const ht_behavior *behavior, ht_bytes name)
{
    const char *own = behavior->service->descriptor->name, *text = name.data;
    size_t len;

    if (name.len == 0) {
        return true;
    }
    /* The usual request has a single name, which is the receiver's own. */
    len = strlen(own);
    if ((len == name.len ||
         (len > name.len && own[len - name.len - 1] == '.')) &&
        memcmp(own + len - name.len, text, name.len) == 0) {
        return true;
    }
    for (size_t at = 0; at < name.len; at += len + 1) {
        const char *space = memchr(text + at, ' ', name.len - at);

        len = space != NULL ? (size_t)(space - text) - at : name.len - at;
        if (hti_service_is_listed(text + at, len, behavior->also_serves) ||
            hti_service_is_listed(text + at, len, own)) {
            return true;
        }
    }
    return false;
}

#endif /* HTI_TYPED_SERVES_H */
