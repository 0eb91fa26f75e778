/* SPDX-License-Identifier: Apache-2.0 */
/* probes.h - the data of a node that the files of actor/inspect share. */
#ifndef HTI_ACTOR_INSPECT_PROBES_H
#define HTI_ACTOR_INSPECT_PROBES_H

#include "actor/inspect/inspect.h"
#include "actor/inspect/serve.h"

struct hti_tap;

struct hti_probes {
    /* It guards the rest, and is taken before node->lock. */
    pthread_mutex_t lock;
    LIST_HEAD(, hti_inspection) inspections;
    struct hti_tap *taps[HTI_TAPS_MAX];
};

void hti_taps_free(struct hti_probes *probes);

#endif /* HTI_ACTOR_INSPECT_PROBES_H */
