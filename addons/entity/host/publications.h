/* SPDX-License-Identifier: Apache-2.0 */
/* publications.h - holds the publications of ht_entity_publish() until the
 * changes that precede them are stored, and then sends them.
 *
 * Everything here runs in the manager's actor. */
#ifndef HTE_ENTITY_HOST_PUBLICATIONS_H
#define HTE_ENTITY_HOST_PUBLICATIONS_H

#include "addons/entity/state/state.h"

/* New calls are held back while this many publications or bytes are waiting.
 * One write can release them all at once, so each limit is a quarter of what a
 * subscriber's mailbox holds by default. */
#define HTE_PUBLICATIONS_MAX       1024
#define HTE_PUBLICATIONS_BYTES_MAX ((size_t)256 * 1024)

/* An entity has this struct only while publications are waiting. */
struct hte_publications {
    /* HTE_PUBLISH letters.  The `number` of each is the entity version that
     * must be stored first. */
    struct hte_letters letters;
    size_t count, bytes;
};

/* Returns whether the entity's next call must wait for publications to be
 * sent. */
static inline bool hte_publications_hold_calls(const struct hte_entity *e)
{
    return e->publications != NULL &&
           (e->publications->count >= HTE_PUBLICATIONS_MAX ||
            e->publications->bytes >= HTE_PUBLICATIONS_BYTES_MAX);
}

/* Takes ownership of an HTE_PUBLISH letter.  Returns false if out of memory. */
bool hte_publications_add(struct hte_entity *e, struct hte_letter *letter);
/* Sends the publications whose changes are stored.  e->publications must not be
 * NULL. */
void hte_publications_step(struct hte_entity *e);
/* Discards the waiting publications, if there are any. */
void hte_publications_free(struct hte_entity *e);

#endif /* HTE_ENTITY_HOST_PUBLICATIONS_H */
