/* SPDX-License-Identifier: Apache-2.0 */
/* saved_states.h - the parent's part in carrying actors through an upgrade
 * (subprocess/wire/carry.h).  The *cargo* of a lineage is the parcels of its
 * latest upgrade.  They are kept until the probation is over, so that a
 * rollback can restore them again.
 *
 * Thread: any.  A comment names the locks that the caller must hold. */
#ifndef HTI_SUBPROCESS_PARENT_SAVED_STATES_H
#define HTI_SUBPROCESS_PARENT_SAVED_STATES_H

#include <pthread.h>

#include "subprocess/child_process.h"
#include "subprocess/wire/carry.h"

struct hti_parcel;
struct hti_stand_in;

enum hti_cargo_stage {
    HTI_CARGO_NONE,
    HTI_CARGO_SAVES,
    HTI_CARGO_SAVED,
    HTI_CARGO_RESTORES,
    HTI_CARGO_RESTORED,
    HTI_CARGO_KEPT,       /* the taker has been promoted */
    HTI_CARGO_ROLLS_BACK, /* it has crashed, and the next process is the taker
                           */
};

struct hti_cargo {
    pthread_mutex_t lock; /* guards the rest */
    enum hti_cargo_stage stage;
    uint64_t giver, taker; /* the ids of their relays; the giver may be 0 */
    bool is_strict;        /* a failure ends the upgrade */
    bool rolled_back;
    struct hti_parcel *parcels;
    size_t count, cap;
    size_t fetched;    /* of the parcels */
    size_t bytes, fds; /* in all parcels */
    size_t actors;     /* that the giver has, saved or not */
    void (*close)(int fd);
    uint64_t looked_ms, silent_ms; /* since the latest step of a process */
    bool has_failed;
    struct hti_carry_report report;
};

/* Takes the cargo of a process that is about to be promoted one step further.
 * Returns true if the promotion can follow.  It needs the locks of the lineage
 * and the relay. */
bool hti_cargo_advance(struct hti_relay *taker);
/* Makes the successors take over from the saved actors.  It needs the locks of
 * the lineage, the relay and the directory. */
void hti_cargo_hand_over(struct hti_relay *taker,
                         const struct hti_relay *before);
/* The process has ended.  A broken connection is not enough, since the process
 * may still use its descriptors.  It needs the relay's lock. */
void hti_cargo_end(struct hti_relay *relay, bool on_probation);
/* Returns whether a rollback will restore the actor of a stand-in.  Then
 * hti_cargo_keep() should make a keeper stand for it meanwhile.  Both need the
 * locks of the relay and the directory. */
bool hti_cargo_will_restore(const struct hti_stand_in *stand_in);
void hti_cargo_keep(struct hti_stand_in *stand_in, uint64_t keeper);
/* Drops the parcel of a successor that has ended, whose connections would
 * otherwise stay open.  It needs the relay's lock. */
void hti_cargo_drop(const struct hti_stand_in *stand_in);
void hti_cargo_fini(struct hti_cargo *cargo);

/* These handle an HTI_RECORD_CARRY as hti_wire_ops.handle() does: a record,
 * with the relay's lock held, and a question. */
const char *hti_cargo_handle(struct hti_relay *relay,
                             const struct hti_record *record);
const char *hti_cargo_answer(struct hti_relay *relay,
                             const struct hti_record *question);

#endif /* HTI_SUBPROCESS_PARENT_SAVED_STATES_H */
