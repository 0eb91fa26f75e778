/* SPDX-License-Identifier: Apache-2.0 */
/* probes.h - the data of a node that the files of actor/inspect share. */
#ifndef HTI_ACTOR_INSPECT_PROBES_H
#define HTI_ACTOR_INSPECT_PROBES_H

#include "actor/inspect/inspect.h"

#define HTI_NOTES_FANOUT 256

struct hti_tap;

/* A level of the tree that finds the notes of a slot.  Each of the three levels
 * takes one byte of the slot's index.  Nothing in the tree is freed before the
 * node, so any thread may walk it without a lock. */
struct hti_notes_level {
    _Atomic(void *) below[HTI_NOTES_FANOUT];
};

struct hti_probes {
    struct hti_notes_level notes;
    /* It guards the rest, and is taken before node->lock. */
    pthread_mutex_t lock;
    LIST_HEAD(, hti_inspection) inspections;
    struct hti_tap *taps[HTI_TAPS_MAX];
};

void hti_notes_free(struct hti_probes *probes);
void hti_taps_free(struct hti_probes *probes);

#endif /* HTI_ACTOR_INSPECT_PROBES_H */
