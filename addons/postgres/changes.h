/* SPDX-License-Identifier: Apache-2.0 */
/* changes.h - encodes the row changes of a batch of writes as the array
 * parameters that the statements in sql_rows.h expect.
 *
 * A statement may modify a row only once.  We therefore keep only the last
 * change to each key, and drop changes to keys that the same request clears.
 *
 * Thread: any. */
#ifndef HTP_CHANGES_H
#define HTP_CHANGES_H

#include "addons/entity/base/row.h"
#include "addons/postgres/sql.h"

/* Each kind of change has an array of request numbers, which count from 1, and
 * an array of keys.  Puts also have an array of values.  The arrays for puts
 * come first, then those for deletions, and then those for clears. */
#define HTP_CHANGE_ARRAYS_MAX 7

struct htp_changes {
    /* The last kind, in the order above, that the statement must handle.  The
     * fewer kinds a statement handles, the less it costs to plan and start. */
    enum hte_row_kind last_kind;
    ht_bytes arrays[HTP_CHANGE_ARRAYS_MAX]; /* up to those of last_kind */
    size_t count;
    char *memory; /* holds the arrays; the caller must free it */
};

/* Encodes the HTP_OF_ROWS values of the requests.  Returns false if out of
 * memory. */
HT_MUSTUSE bool htp_changes_encode(const ht_bytes *const *requests,
                                   size_t count,
                                   struct htp_changes *ret);

#endif /* HTP_CHANGES_H */
