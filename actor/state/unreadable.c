/* SPDX-License-Identifier: Apache-2.0 */
/* unreadable.c - stores the reason why a request could not be decoded.  See
 * unreadable.h. */
#include "actor/state/unreadable.h"

#include "base/os/error_message.h"

static thread_local struct {
    const ht_actor *actor;
    uint64_t key;
    char *why;
} last;

void hti_unreadable_keep(const ht_actor *actor, uint64_t key, const char *why)
{
    last.actor = actor;
    last.key = key;
    hti_error_message_set(&last.why, why);
}

const char *hti_unreadable_take(const ht_actor *actor, uint64_t key)
{
    if (last.actor != actor || last.key != key) {
        return "";
    }
    last.actor = NULL;
    return hti_error_message(last.why);
}
