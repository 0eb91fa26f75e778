/* SPDX-License-Identifier: Apache-2.0 */
/* user_mark.h - recognises the metadata in which a message names the user of a
 * gateway's client.  That metadata is the mark, the user and a NUL.
 *
 * With an empty user, it says that the sender vouches for the message
 * (ht_send_vouched()).  The entities and Python actors of release 0.4.0 take
 * that for no user.
 *
 * Programs never see it as metadata, and cannot set it.  It is not sent to a
 * peer or a subprocess that does not know the mark, because a worker pool there
 * would take it for the message's key. */
#ifndef HTI_BASE_TEXT_USER_MARK_H
#define HTI_BASE_TEXT_USER_MARK_H

#include <hardtack/actor.h>
#include <string.h>

/* The string's own NUL is a part of the mark. */
#define HTI_USER_MARK "\0hardtack.user"

/* Returns the user, which points into the metadata, or NULL if there is none.
 */
static inline const char *hti_user_of(ht_bytes metadata)
{
    const char *text = metadata.data;

    return metadata.len > sizeof(HTI_USER_MARK) &&
                   memcmp(text, HTI_USER_MARK, sizeof(HTI_USER_MARK)) == 0 &&
                   text[metadata.len - 1] == '\0'
               ? text + sizeof(HTI_USER_MARK)
               : NULL;
}

static inline bool hti_is_vouching(ht_bytes metadata)
{
    const char *user = hti_user_of(metadata);

    return user != NULL && user[0] == '\0';
}

/* Returns the metadata, or no metadata if it names a user. */
static inline ht_bytes hti_without_user(ht_bytes metadata)
{
    return hti_user_of(metadata) == NULL ? metadata : (ht_bytes){0};
}

#endif /* HTI_BASE_TEXT_USER_MARK_H */
