/* SPDX-License-Identifier: Apache-2.0 */
/* user_mark.h - recognises the metadata in which a message names the user of a
 * gateway's client.  That metadata is the mark, the user and a NUL.
 *
 * With an empty user, it says that the sender vouches for the message
 * (ht_send_vouched()).
 *
 * Programs never see it as metadata, and cannot set it.  It is not sent to a
 * peer or a subprocess that does not know it.  A worker pool there would take
 * the mark for the message's key, and a handler the vouching for a user. */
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

/* Returns the metadata that vouches for a message.  It is never freed. */
static inline ht_bytes hti_vouching(void)
{
    return (ht_bytes){HTI_USER_MARK "\0", sizeof(HTI_USER_MARK) + 1};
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

/* Returns what is sent of the metadata to a receiver that may be older. */
static inline ht_bytes
hti_metadata_for(ht_bytes metadata, bool knows_users, bool knows_vouching)
{
    return (hti_is_vouching(metadata) ? knows_vouching : knows_users)
               ? metadata
               : hti_without_user(metadata);
}

#endif /* HTI_BASE_TEXT_USER_MARK_H */
