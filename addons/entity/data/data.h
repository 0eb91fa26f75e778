/* SPDX-License-Identifier: Apache-2.0 */
/* data.h - implements the services Data and RowData of hardtack/entity.proto,
 * with which an operator or a program reads and replaces the stored entities of
 * a type.
 *
 * Reads go straight to the storage, so they wake no entity.  Writes go through
 * the owner of each entity, so they carry its fencing token.  This module knows
 * a state only as packed bytes; its clients convert them.
 *
 * Thread: the manager's actor. */
#ifndef HTE_ENTITY_DATA_DATA_H
#define HTE_ENTITY_DATA_DATA_H

#include "addons/entity/state/conditions.h"
#include "addons/entity/work/job.h"

/* The names under which a manager passes a request of the service to a host. */
#define HTE_SCAN           "HtScan"
#define HTE_WRITE          "HtWrite"
#define HTE_SCAN_WITH_ROWS "HtScanWithRows"
#define HTE_SCAN_ROWS      "HtScanRows"
#define HTE_WRITE_ROWS     "HtWriteRows"
#define HTE_SETTLED        "HtSettled"

#define WRITING(name)      HARDTACK__ENTITY__WRITE_REQUEST__WHAT__##name
#define ROW_STEP(name)     HARDTACK__ENTITY__ROW_STEP__KIND__##name

/* The most ids of one page, and the most entities of one write. */
#define HTE_PAGE_MAX 500
#define HTE_ID_RULE                                                            \
    "an id is text without a slash or a control character, and TYPE/ID has "   \
    "at most 255 bytes"

/* ---- relay.c ------------------------------------------------------------- */

void hte_data_refuse(const struct hte_manager *manager,
                     ht_call call,
                     ht_err err,
                     const char *format,
                     ...) __attribute__((format(printf, 4, 5)));
/* Refuses a call for which the type's storage could not be read. */
void hte_data_refuse_read(const struct hte_type *type,
                          ht_call call,
                          ht_err err);
bool hte_data_is_id(const struct hte_type *type, const char *id);
/* Returns the type with exactly this name.  Otherwise it refuses the call, and
 * returns NULL. */
struct hte_type *hte_data_type(const struct hte_manager *manager,
                               const char *name,
                               ht_call call);
/* Returns whether this node is a host with the newest code of the type, and so
 * should answer the call itself.  Otherwise it passes the request to such a
 * host as the method `relay`, or refuses the call.  relay is NULL if another
 * node has passed the request on. */
bool hte_data_is_here(const struct hte_type *type,
                      const char *relay,
                      const ProtobufCMessage *request,
                      ht_call call);
/* Calls a method of the manager of a host.  If the result is HT_OK, on_reply
 * runs unless this manager ends first. */
HT_MUSTUSE ht_err hte_data_call(struct hte_manager *manager,
                                const char *host,
                                const char *method,
                                const ProtobufCMessage *request,
                                ht_reply_fn on_reply,
                                void *arg);

/* ---- walk.c -------------------------------------------------------------- */

/* One entity that hte_scan() has read.  All of it is borrowed. */
struct hte_scanned {
    const char *id;
    /* The record, joined with its pieces.  If it is NULL, fault says why the
     * record cannot be loaded, and `bytes` has it as it is stored. */
    const Stored *stored;
    const char *fault;
    ht_bytes bytes;
    /* The number of the record, and how many pieces it has. */
    uint64_t number;
    uint32_t pieces;
};

/* How a page has ended. */
struct hte_scan_end {
    ht_err err;
    const char *last; /* the id after which the next page begins */
    bool more;
    uint32_t scanned; /* how many records were visited */
};

struct hte_scan_spec {
    /* The page has the ids that are greater than `after` and begin with prefix.
     * If id is not "", it has only that one.  NULL means "". */
    const char *after, *prefix, *id;
    uint32_t limit; /* 1 to HTE_PAGE_MAX */
    /* Runs for each record, in the order of the ids.  If it returns false, the
     * page ends after this record. */
    bool (*visit)(void *arg, const struct hte_scanned *found);
    /* Runs exactly once, and possibly before hte_scan() returns.  If the
     * manager ends first, the error is HT_ECLOSED. */
    void (*done)(void *arg, const struct hte_scan_end *end);
    void *arg;
};
/* Reads one page of records from the storage of a hosted type.  The node need
 * not own a shard.  The error is HT_EUNSUPPORTED if the storage cannot list its
 * records, and HT_EOVERLOAD if too many pages are being read. */
void hte_scan(const struct hte_type *type, const struct hte_scan_spec *spec);
void hte_scans_fini(struct hte_manager *manager);

/* ---- row_scan.c ---------------------------------------------------------- */

/* Returns 0 if the entity has no rows.  Otherwise the result changes with each
 * write of its record. */
uint64_t hte_scanned_tag(const struct hte_scanned *found);
/* Answers ScanRows.  may_forward is false if another node has passed it on. */
void hte_data_scan_rows(struct hte_manager *manager,
                        const Hardtack__Entity__ScanRowsRequest *request,
                        ht_call call,
                        bool may_forward);
/* Call it after hte_scans_fini(). */
void hte_row_scans_fini(struct hte_manager *manager);

/* ---- scan.c -------------------------------------------------------------- */

/* These two functions answer Scan and ScanWithRows.  may_forward is false if
 * another node has passed the request on. */
void hte_data_scan(struct hte_manager *manager,
                   const Hardtack__Entity__ScanRequest *request,
                   ht_call call,
                   bool may_forward);
void hte_data_scan_with_rows(struct hte_manager *manager,
                             const Hardtack__Entity__ScanRequest *request,
                             ht_call call,
                             bool may_forward);

/* ---- state.c ------------------------------------------------------------- */

bool hte_state_is_empty(ht_bytes state);
/* Returns whether the type's code cannot use a stored state as it is.  If so,
 * it writes the reason to why. */
bool hte_state_is_outdated(const struct hte_type *type,
                           ht_bytes state,
                           char why[HTE_KEY_MAX]);
/* Appends an imported state to out, as the type's code would store it.  Returns
 * why it is refused, or NULL. */
const char *hte_state_stamp(const struct hte_type *type,
                            ht_bytes state,
                            struct hti_bytes *out);
/* Returns whether a stored state has the data of a result of that function. */
bool hte_state_equals(const struct hte_type *type,
                      ht_bytes stored,
                      ht_bytes stamped);
/* Answers a Write that says that all entities of the type were rewritten. */
void hte_state_rewritten(struct hte_type *type,
                         const Hardtack__Entity__WriteRequest *request,
                         ht_call call);

/* ---- watch.c ------------------------------------------------------------- */

/* Marks the JSON copies that await a migration, and warns of the types that
 * have states but no host. */
void hte_watch_tick(struct hte_manager *manager);
/* Warns once that `alone` bypasses the store.  Any thread may call it. */
void hte_warn_of_unused_store(ht_node *node);

/* ---- write.c ------------------------------------------------------------- */

/* These two functions answer Write and WriteRows.  may_forward is false if
 * another node has passed the request on. */
void hte_data_write(struct hte_manager *manager,
                    const Hardtack__Entity__WriteRequest *request,
                    ht_call call,
                    bool may_forward);
void hte_data_write_rows(struct hte_manager *manager,
                         const Hardtack__Entity__WriteRowsRequest *request,
                         ht_call call,
                         bool may_forward);
/* Returns whether the job may still begin its change. */
bool hte_write_is_wanted(const struct hte_job *job);
void hte_batches_fini(struct hte_manager *manager);

/* ---- job.c --------------------------------------------------------------- */

/* Gives a new job its data.  Returns NULL, or why that is refused, which may be
 * in text.  step is NULL for an entry of Write. */
const char *hte_job_fill(struct hte_job *job,
                         const struct hte_type *type,
                         ht_bytes data,
                         const Hardtack__Entity__RowStep *step,
                         char text[HTE_KEY_MAX]);
/* Takes a step for an entity that is loaded and has a job.  The entity may be
 * lost afterwards. */
void hte_job_step(struct hte_entity *e);

/* ---- pause.c ------------------------------------------------------------- */

/* These two functions answer Pause and HTE_SETTLED. */
void hte_data_pause(struct hte_manager *manager,
                    const Hardtack__Entity__PauseRequest *request,
                    ht_call call);
void hte_pause_report(struct hte_manager *manager,
                      const Hardtack__Entity__PauseRequest *request,
                      ht_call call);
void hte_polls_fini(struct hte_manager *manager);

#endif /* HTE_ENTITY_DATA_DATA_H */
