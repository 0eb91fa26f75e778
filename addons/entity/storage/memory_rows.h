/* SPDX-License-Identifier: Apache-2.0 */
/* memory_rows.h - keeps the rows of all entities in one ordered tree, for the
 * storage in memory.c.  It knows nothing of records and fencing tokens.
 *
 * Thread: the actor that calls the storage. */
#ifndef HTE_ENTITY_STORAGE_MEMORY_ROWS_H
#define HTE_ENTITY_STORAGE_MEMORY_ROWS_H

#include "addons/entity/storage/rows.h"
#include "base/data/tree.h"

/* A zeroed tree is empty. */
RB_HEAD(hte_row_tree, hte_row_node);

/* The changes of one write.  Their memory is taken before the record is stored,
 * so that applying them cannot fail. */
struct hte_row_batch {
    struct hte_row_node *nodes[HTE_ROWS_WRITE_MAX];
    size_t count;
};

/* Returns HT_OK or HT_ENOMEM.  Call hte_row_batch_fini() in both cases. */
ht_err hte_row_batch_init(struct hte_row_batch *batch,
                          const char *type,
                          const char *id,
                          ht_bytes changes);
void hte_row_batch_fini(struct hte_row_batch *batch);

/* Applies all changes of the batch, which is empty afterwards. */
void hte_row_tree_apply(struct hte_row_tree *tree, struct hte_row_batch *batch);
/* Works like hte_rows_storage.read. */
void hte_row_tree_read(struct hte_row_tree *tree,
                       const char *type,
                       const char *id,
                       const struct hte_range *range,
                       ht_entity_done_fn done,
                       void *arg);
void hte_row_tree_fini(struct hte_row_tree *tree);

#endif /* HTE_ENTITY_STORAGE_MEMORY_ROWS_H */
