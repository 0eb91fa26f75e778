/* SPDX-License-Identifier: Apache-2.0 */
/* isolation.h - the entity manager's side of the types whose code runs in a
 * subprocess.  Everything about such an entity stays in the manager, except its
 * actor.  addons/entity/README.md describes the design.
 *
 * A *subprocess* has a name and lasts.  It is run by one *process* after the
 * other, and by two for a moment during an upgrade.  A process *offers* the
 * types for which its program has called ht_entity_host().
 *
 * Thread: the manager's actor, except where a comment says otherwise. */
#ifndef ADDONS_ENTITY_SUBPROCESS_PARENT_ISOLATION_H
#define ADDONS_ENTITY_SUBPROCESS_PARENT_ISOLATION_H

#include "addons/entity/send/send.h"
#include "addons/entity/state/state.h"
#include "addons/entity/storage/storage.h"
#include "addons/entity/subprocess/agent/wire.h"

/* ---- process.c ----------------------------------------------------------- */

/* The listener for the events of processes; arg is the manager.  Any thread may
 * call it. */
void hte_isolation_listen(void *arg, const ht_process_event *event);
/* While so many bytes of events wait, a further record ends its process. */
#define HTE_EVENT_BYTES_MAX ((size_t)512 << 20)
/* Frees all processes.  The entities must be freed already. */
void hte_isolation_fini(struct hte_manager *manager);
/* Works like hte_process_fail(), but a trial goes on to its other verdicts. */
void hte_process_refuse(struct hte_process *process, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* ---- offer.c ------------------------------------------------------------- */

/* Handles the record HTE_WIRE_OFFER.  Returns false if it is malformed. */
bool hte_offer_take(struct hte_process *process, struct hti_cursor *in);
/* Checks the offers of a process that is ready, and begins what must be done
 * before its promotion.  hte_offers_are_prepared() says when that is done. */
void hte_offers_prepare(struct hte_process *process);
bool hte_offers_are_prepared(const struct hte_process *process);
/* Hosts the types of a process that was promoted, and withdraws the other types
 * of its subprocess. */
void hte_offers_adopt(struct hte_process *process);
/* Stops hosting the types that the process serves. */
void hte_offers_withdraw(const struct hte_process *process);
/* Returns whether the shards of the withdrawn types that the process serves
 * have been handed over. */
bool hte_offers_have_left(const struct hte_process *process);
/* Frees the offers of a process that has ended. */
void hte_offers_free(struct hte_process *process);

/* ---- version.c ----------------------------------------------------------- */

/* Call this after a change of isolation->version or isolation->raising. */
void hte_version_changed(struct hte_isolation *isolation);
/* Writes the versions of this node's shards, while isolation->storing is
 * set. */
void hte_version_step(struct hte_isolation *isolation);

/* ---- actor.c ------------------------------------------------------------- */

/* These two functions handle the records HTE_WIRE_WOKEN and HTE_WIRE_LETTERS.
 * They return false if the record is not valid.  None of it is stored then. */
bool hte_woken_take(struct hte_process *process, struct hti_cursor *in);
bool hte_letters_take(struct hte_process *process, struct hti_cursor *in);

/* ---- crash.c ------------------------------------------------------------- */

/* Ends the actors of a process that is gone.  Each of their requests either
 * fails or waits to be repeated. */
void hte_crash_judge(struct hte_process *process,
                     const ht_process_event *ended);
/* Gives the seniors and suspects of a new process some time for themselves. */
void hte_crash_begin_trials(struct hte_subprocess *subprocess);

#endif /* ADDONS_ENTITY_SUBPROCESS_PARENT_ISOLATION_H */
