/* SPDX-License-Identifier: Apache-2.0 */
/* rows.c - buffers and hashes the rows of an entity during an import. */
#include "cli/data/rows.h"

#include <sodium.h>
#include <string.h>

#include "proto/arena.h"

#define MEMORY_MAX ((size_t)16 << 20)

typedef Hardtack__Entity__Row Row;

static void hash_row(uint8_t hash[DATA_HASH_BYTES], const Row *row)
{
    crypto_generichash_state state;

    (void)crypto_generichash_init(&state, NULL, 0, DATA_HASH_BYTES);
    (void)crypto_generichash_update(&state, hash, DATA_HASH_BYTES);
    (void)crypto_generichash_update(&state, (const uint8_t *)row->key,
                                    strlen(row->key) + 1);
    (void)crypto_generichash_update(&state, row->value.data, row->value.len);
    (void)crypto_generichash_final(&state, hash, DATA_HASH_BYTES);
}

bool data_rows_add(struct data_rows *rows, const char *key, ht_bytes value)
{
    Row *row;

    if (rows->arena == NULL &&
        (rows->arena = hti_arena_new(MEMORY_MAX)) == NULL) {
        return false;
    }
    row = hti_arena_add(rows->arena, &rows->at, &rows->count,
                        &hardtack__entity__row__descriptor);
    if (row == NULL) {
        return false;
    }
    row->key = hti_arena_text(rows->arena, key);
    row->value.data =
        (uint8_t *)hti_arena_copy(rows->arena, value.data, value.len);
    row->value.len = value.len;
    if (hti_arena_starved(rows->arena)) {
        return false;
    }
    rows->bytes += sizeof(*row) + strlen(key) + value.len;
    hash_row(rows->hash, row);
    return true;
}

void data_rows_drop(struct data_rows *rows)
{
    hti_arena_free(rows->arena);
    rows->arena = NULL;
    rows->at = NULL;
    rows->count = rows->bytes = 0;
}

static int hash_page(const Hardtack__Entity__ScanRowsReply *page, void *hash)
{
    for (size_t i = 0; i < page->n_rows; i++) {
        hash_row(hash, page->rows[i]);
    }
    return EXIT_OK;
}

bool data_rows_are_stored(const struct data_rows *rows,
                          struct client *client,
                          const char *type,
                          const char *id)
{
    uint8_t hash[DATA_HASH_BYTES] = {};

    return data_each_row_page(client, type, id, hash_page, hash) == EXIT_OK &&
           memcmp(hash, rows->hash, sizeof(hash)) == 0;
}
