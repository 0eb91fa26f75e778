/* SPDX-License-Identifier: Apache-2.0 */
/* rows.h - holds the rows of one entity that an import has read and not yet
 * written.  It also keeps a hash of all its rows, so that they can be compared
 * with the stored ones although they do not fit into memory. */
#ifndef CLI_DATA_ROWS_H
#define CLI_DATA_ROWS_H

#include "cli/data/data.h"

#define DATA_HASH_BYTES 16

/* It begins as all zeros. */
struct data_rows {
    Hardtack__Entity__Row **at;
    size_t count, bytes;
    struct hti_arena *arena;
    uint8_t hash[DATA_HASH_BYTES];
};

/* Copies the row.  Returns false without memory. */
bool data_rows_add(struct data_rows *rows, const char *key, ht_bytes value);
/* Frees the rows, and keeps their hash. */
void data_rows_drop(struct data_rows *rows);
/* Returns whether the entity has exactly the rows that were ever added. */
bool data_rows_are_stored(const struct data_rows *rows,
                          struct client *client,
                          const char *type,
                          const char *id);

#endif /* CLI_DATA_ROWS_H */
