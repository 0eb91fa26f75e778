/* SPDX-License-Identifier: Apache-2.0 */
/* user.c - attaches the user of a gateway's client to messages, and tells a
 * handler the user of its message.  It does the same with a sender's word that
 * it vouches for a message.  base/text/user_mark.h has the format. */
#include <hardtack/layer.h>
#include <stdlib.h>

#include "actor/mailbox/item.h"
#include "actor/state/thread.h"
#include "base/text/user_mark.h"

static void free_user(void)
{
    if (!hti_is_vouching(hti_thread.user)) {
        free((void *)(uintptr_t)hti_thread.user.data);
    }
}

ht_err ht_send_for_user(const char *user)
{
    size_t size = user != NULL ? strlen(user) + 1 : 0;
    char *metadata;

    free_user();
    hti_thread.user = (ht_bytes){0};
    if (size <= 1) {
        return HT_OK;
    }
    metadata = malloc(sizeof(HTI_USER_MARK) + size);
    if (metadata == NULL) {
        return HT_ENOMEM;
    }
    memcpy(metadata, HTI_USER_MARK, sizeof(HTI_USER_MARK));
    memcpy(metadata + sizeof(HTI_USER_MARK), user, size);
    hti_thread.user.data = metadata;
    hti_thread.user.len = sizeof(HTI_USER_MARK) + size;
    return HT_OK;
}

void ht_send_vouched(bool on)
{
    free_user();
    hti_thread.user = on ? hti_vouching() : (ht_bytes){0};
}

static ht_bytes metadata_of(const ht_actor *self)
{
    return hti_is_current(self) && self->served != NULL ? self->served->metadata
                                                        : (ht_bytes){0};
}

const char *ht_current_user(const ht_actor *self)
{
    return ht_is_vouched(self) ? NULL : hti_user_of(metadata_of(self));
}

bool ht_is_vouched(const ht_actor *self)
{
    return hti_is_vouching(metadata_of(self));
}
