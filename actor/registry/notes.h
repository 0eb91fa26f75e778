/* SPDX-License-Identifier: Apache-2.0 */
/* notes.h - an actor's label, and the records of its refused casts and of the
 * calls that it has refused.  The log and the operators' commands show them.
 *
 * The notes are kept beside the slots, so an actor that has none needs no
 * memory for them.  They are freed with the node.
 *
 * Thread: any. */
#ifndef HTI_ACTOR_REGISTRY_NOTES_H
#define HTI_ACTOR_REGISTRY_NOTES_H

#include <hardtack/inspect.h>

#include "actor/registry/directory.h"

#define HTI_METHOD_SIZE 64 /* longer names of methods are cut */

/* These create and free node->notes. */
ht_err hti_notes_new(ht_node *node);
void hti_notes_free(ht_node *node);

/* Copies the text of ht_set_label(), or "".  Returns buf. */
const char *
hti_actor_label(ht_node *node, uint64_t pid, char buf[HT_LABEL_MAX + 1]);
/* Writes the actor's first name, or else the name that its layer has given it,
 * or "".  Returns buf. */
const char *
hti_actor_name(ht_node *node, uint64_t pid, char buf[HTI_NAME_BYTES_MAX + 1]);
/* Writes what the log calls an actor: "NAME", "LABEL", "NAME (LABEL)" or "".
 * Returns buf. */
const char *hti_actor_title(ht_node *node,
                            uint64_t pid,
                            const char *name,
                            char buf[HTI_NAME_BYTES_MAX + 1]);

/* The casts of one actor that were refused with HT_EBUSY. */
struct hti_refusals {
    uint64_t count;
    /* These describe the last of them.  The texts may have any bytes. */
    uint64_t at_ns;
    ht_ref to; /* its pid is 0 if the cast went to a name or to a group */
    char to_name[HTI_METHOD_SIZE], method[HTI_METHOD_SIZE];
};

/* Notes that count casts of the running actor, if any, were refused.  It does
 * nothing if the actor will wait for room (hti_sender_waits). */
void hti_refusals_add(
    ht_node *node, size_t count, ht_ref to, ht_bytes to_name, ht_bytes method);
/* Returns false if no cast of the actor was refused. */
bool hti_refusals_of(ht_node *node, uint64_t pid, struct hti_refusals *ret);

/* The calls that one actor has refused in overload (call/shed.h). */
struct hti_shed_note {
    uint64_t count, last_ns;
};

/* Only the actor's runner may add to its note. */
void hti_shed_note_add(const ht_actor *self, uint64_t now_ns);
struct hti_shed_note hti_shed_note_of(ht_node *node, uint64_t pid);

#endif /* HTI_ACTOR_REGISTRY_NOTES_H */
