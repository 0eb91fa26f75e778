/* SPDX-License-Identifier: Apache-2.0 */
/* calls.h - the calls by which a member reaches a log that lies in a database.
 * They go to a local actor, the *driver*, which runs one statement for each.
 * addons/postgres/log_driver.c is the real one, and tests have a simulated one.
 *
 * Only one call is under way at a time.  Arguments and replies are blocks of
 * hardtack/args.h, in which all numbers are uint64_t.  A reply consists of
 * rows, each of which has four numbers and then bytes.  After an error, whose
 * reason is for the operator, a write may have been done or may still be done.
 * A success means that the commit is confirmed.
 *
 * The *anchor* is the number and the id of the last entry that the member has
 * applied.  A call writes only if the log has that entry. */
#ifndef HTI_KV_TABLE_CALLS_H
#define HTI_KV_TABLE_CALLS_H

/* The driver's name is this prefix and the name of the store. */
#define HTI_KV_TABLE_DRIVER "hardtack.table."

/* It has no arguments.  The only row has the anchor of the snapshot, the wall
 * time at which the log was created, a 0, and the state.  The snapshot of a new
 * store is empty, and its id is the identity of that store. */
#define HTI_KV_TABLE_LOAD "Load"
/* It takes the anchor.  The first row is the *head*: the number of the last
 * entry, the number of the snapshot, an hts_table_anchor, and the age of the
 * last entry in milliseconds.  Some or all of the entries after the anchor
 * follow, as in struct hts_table_entry. */
#define HTI_KV_TABLE_POLL "Poll"
/* It takes the anchor, the new entry's id, an hts_table_jump and the bytes.
 * The reply is that of a poll just before, and then the new entry without its
 * bytes.  The database locks a row for this call and the next, so their replies
 * are short, and may have none of the entries after the anchor. */
#define HTI_KV_TABLE_APPEND "Append"
/* It takes the anchor and the state there.  It replaces an older snapshot, and
 * deletes the entries before that one.  The reply is that of a poll. */
#define HTI_KV_TABLE_SAVE "Save"

enum hts_table_anchor {
    HTI_KV_ANCHOR_FOUND,
    HTI_KV_ANCHOR_TRIMMED, /* the log begins after it */
    HTI_KV_ANCHOR_LOST,    /* the database has gone back */
};

/* When an append makes the revisions jump.  It always does that if the server
 * or its tables were restarted or replaced since the last append. */
enum hts_table_jump {
    HTI_KV_JUMP_IF_REPLACED,
    HTI_KV_JUMP_IF_OLD, /* also if the last entry is that old */
    HTI_KV_JUMP_NOW,
};
#define HTI_KV_TABLE_OLD_MS 3000

/* One entry advances the store's time by at most this much, whatever the
 * server's clock does and however long the server was away. */
#define HTI_KV_TABLE_STEP_MS 250

#endif /* HTI_KV_TABLE_CALLS_H */
