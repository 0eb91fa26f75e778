/* SPDX-License-Identifier: Apache-2.0 */
/* rows.h - writes what actor/inspect reads into the messages of inspect.proto.
 *
 * The messages are allocated in an arena.  If that runs out of memory, parts of
 * them are missing, so check hti_arena_starved() before a message is used.
 *
 * Thread: any, but only one at a time may use a struct hti_rows. */
#ifndef HTI_NODE_INSPECT_ROWS_H
#define HTI_NODE_INSPECT_ROWS_H

#include "actor/inspect/inspect.h"
#include "proto/admin/inspect.pb-c.h"
#include "proto/arena.h"

#define HTI_REF_SIZE (HTI_NAME_BYTES_MAX + 64)

struct hti_rows {
    ht_node *node;
    struct hti_arena *memory;
    /* The text of a local ref up to its pid, or "" until it is needed.  A
     * subprocess would otherwise ask its parent for each ref. */
    char prefix[HTI_REF_SIZE];
};

/* Returns a new message of the type Hardtack__Inspect__NAME, or NULL. */
#define HTI_ROWS_NEW(rows, name)                                               \
    hti_arena_message((rows)->memory, &hardtack__inspect__##name##__descriptor)

/* Returns NULL if the actor has ended.  each is that of a ListRequest. */
Hardtack__Inspect__Row *
hti_rows_row(struct hti_rows *rows, uint64_t pid, uint32_t each);
/* Returns a row for an entity, even if this process does not have its actor.
 * pid may be 0, and the row then has the name as its ref. */
Hardtack__Inspect__Row *
hti_rows_entity(struct hti_rows *rows, char *name, uint64_t pid);
/* Adds a row for each supervisor that has given up within the last hour. */
void hti_rows_given_up(struct hti_rows *rows,
                       Hardtack__Inspect__ListReply *page);
/* Returns NULL if the page has no row with that pid. */
Hardtack__Inspect__Row *hti_rows_find(const Hardtack__Inspect__ListReply *page,
                                      uint64_t pid);
/* Returns the message of a reply in the arena, where it may be changed, or
 * NULL. */
void *hti_rows_unpack(struct hti_rows *rows,
                      const ProtobufCMessageDescriptor *type,
                      const ht_reply *reply);
/* Returns false for an actor that has ended, and for the actor of a subprocess
 * that exists only to make the list. */
bool hti_rows_may_list(ht_node *node, uint64_t pid);
/* Adds the actors with pids of that process to a page, which begins behind the
 * slot `after`.  Returns the slot behind which the next page begins, or 0. */
uint32_t hti_rows_list(struct hti_rows *rows,
                       const Hardtack__Inspect__ListRequest *request,
                       unsigned process,
                       uint32_t after,
                       Hardtack__Inspect__ListReply *page);
/* Adds to a row of a subprocess what only its parent knows. */
void hti_rows_amend(struct hti_rows *rows,
                    Hardtack__Inspect__Row *row,
                    const char *subprocess,
                    uint32_t each);

Hardtack__Inspect__Inside *hti_rows_inside(struct hti_rows *rows,
                                           const struct hti_inside *inside);
/* Adds the titles that this process knows. */
void hti_rows_complete(struct hti_rows *rows,
                       Hardtack__Inspect__Inspection *inspection);

Hardtack__Inspect__TapReply *hti_rows_tapped(struct hti_rows *rows,
                                             const struct hti_tap_news *news);
/* Gives `other` its title, if it has none and this process knows one.  other
 * may be NULL. */
void hti_rows_title(struct hti_rows *rows, Hardtack__Inspect__Other *other);

#endif /* HTI_NODE_INSPECT_ROWS_H */
