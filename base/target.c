/* SPDX-License-Identifier: Apache-2.0 */
#include <hardtack/base.h>
#include <string.h>

#include "base/utf8.h"

#define GROUP          "group:"
#define NAME_BYTES_MAX (sizeof(((ht_target *)0)->node) - 1)

/* A slash separates an entity's type from its id, and may stand nowhere
 * else. */
static const char *check_name(const ht_target *target)
{
    const char *slash = strchr(target->name, '/');

    if (target->name[0] == '\0') {
        return target->kind == HT_TARGET_GROUP ? "names no group"
                                               : "names no actor";
    }
    if (strlen(target->name) > NAME_BYTES_MAX) {
        return "has a name of more than 255 bytes";
    }
    if (!hti_utf8_valid(target->name, strlen(target->name))) {
        return "is not UTF-8";
    }
    if (slash != NULL &&
        (target->kind != HT_TARGET_NAME || slash == target->name ||
         slash[1] == '\0' || strchr(slash + 1, '/') != NULL)) {
        return "has a slash that is not between an entity's type and id";
    }
    return NULL;
}

const char *ht_target_parse(ht_target *ret_target, const char *text)
{
    ht_target target = {.kind = HT_TARGET_NAME, .name = text};
    const char *colon = strchr(text, ':');
    size_t len = colon != NULL ? (size_t)(colon - text) : 0;
    const char *wrong;

    if (strncmp(text, GROUP, strlen(GROUP)) == 0) {
        target.kind = HT_TARGET_GROUP;
        target.name = text + strlen(GROUP);
    } else if (len > 0 && memchr(text, '@', len) != NULL &&
               memchr(text, '/', len) == NULL) {
        /* A node's name contains an @; an actor's may contain a colon, and an
         * entity's id both. */
        if (len > NAME_BYTES_MAX) {
            return "has a node's name of more than 255 bytes";
        }
        target.kind = HT_TARGET_NODE;
        target.name = colon + 1;
        memcpy(target.node, text, len);
    }
    wrong = check_name(&target);
    if (wrong == NULL) {
        *ret_target = target;
    }
    return wrong;
}
