/* SPDX-License-Identifier: Apache-2.0 */
/* row_merge.h - computes what a list of changes (row.h) does to an entity's
 * rows.  An entity's rows are those of its storage, with the changes that still
 * wait laid over them.  The functions set out->failed without memory.
 *
 * Thread: any. */
#ifndef HTE_ENTITY_BASE_ROW_MERGE_H
#define HTE_ENTITY_BASE_ROW_MERGE_H

#include "addons/entity/base/row.h"

/* Appends those changes that can affect a read of the range. */
void hte_rows_select(struct hti_bytes *out,
                     const struct hte_range *range,
                     ht_bytes changes);

/* Returns how many rows a read of the range should ask the storage for.  The
 * result is 0 if the changes clear all of them. */
uint32_t hte_rows_needed(const struct hte_range *range, ht_bytes changes);

/* Lays the changes over a page that a storage has read (storage/rows.h), and
 * writes the resulting page to the empty buffer out.  That page has a put for
 * each row.  If further rows may follow, it ends with a mark, whose key is the
 * start of the next page.  The storage may already have applied some of the
 * changes. */
void hte_rows_merge(struct hti_bytes *out,
                    const struct hte_range *range,
                    const ht_entity_record *stored,
                    size_t count,
                    ht_bytes changes);

/* Appends a list that has the same effect as the changes, but whose deletions
 * and clearings come before all puts, with the newest first.  Returns the
 * number of those removals. */
size_t hte_rows_removals_first(struct hti_bytes *out, ht_bytes changes);

#endif /* HTE_ENTITY_BASE_ROW_MERGE_H */
