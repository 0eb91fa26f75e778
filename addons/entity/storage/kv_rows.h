/* SPDX-License-Identifier: Apache-2.0 */
/* kv_rows.h - converts the rows of entities to and from the messages of the
 * key-value store.  kv.c sends those messages.
 *
 * Thread: any. */
#ifndef HTE_ENTITY_STORAGE_KV_ROWS_H
#define HTE_ENTITY_STORAGE_KV_ROWS_H

#include "addons/entity/storage/storage.h"
#include "addons/store/kv/request/client.h"

#define HTE_ROW_KEY_MAX (HTE_KEY_MAX + HT_ENTITY_KEY_MAX)

/* Writes the store's key for a row to key, and returns key. */
char *hte_kv_row_key(char key[HTE_ROW_KEY_MAX],
                     const char *type,
                     const char *id,
                     const char *row);
/* Appends a step for each change to the transaction.  Returns the memory of the
 * steps, which the caller frees after sending, or NULL if there is none. */
void *hte_kv_add_changes(TxnRequest *txn,
                         const char *type,
                         const char *id,
                         ht_bytes changes);
/* Returns whether the last step of the transaction deletes a prefix. */
bool hte_kv_ends_with_clearing(const TxnRequest *txn);
/* Returns whether such a transaction has left no key with that prefix. */
bool hte_kv_is_cleared(const TxnReply *reply);
/* Reports a page of keys as the result of hte_rows_storage.read.  Each key has
 * `skipped` bytes before the key of its row. */
void hte_kv_report_rows(const RangeReply *page,
                        size_t skipped,
                        ht_entity_done_fn done,
                        void *arg);

#endif /* HTE_ENTITY_STORAGE_KV_ROWS_H */
