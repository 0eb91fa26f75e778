/* SPDX-License-Identifier: Apache-2.0 */
/* storage.h - declares the two built-in backends (ht_entity_storage) that save
 * the state of entities: one uses the memory of the process, and the other the
 * replicated key-value store.  It also declares helpers that build the keys of
 * entities in that store, and that send requests to it. */
#ifndef HTE_ENTITY_STORAGE_STORAGE_H
#define HTE_ENTITY_STORAGE_STORAGE_H

#include <hardtack/entity.h>

#include "addons/entity/storage/rows.h"
#include "addons/store/kv/request/system_keys.h"

/* This storage keeps records in memory.  Its argument comes from
 * hte_memory_new(), and only one actor at a time may use it. */
extern const ht_entity_storage hte_memory_storage;
extern const struct hte_rows_storage hte_memory_rows;
void *hte_memory_new(void); /* NULL without memory */
void hte_memory_free(void *memory);

/* This storage keeps records in the replicated store, whose name is its
 * argument.  A fencing token is valid while it equals the revision of the
 * shard's key. */
extern const ht_entity_storage hte_kv_storage;
extern const struct hte_rows_storage hte_kv_rows;
/* What the key `storage` of a type says if its entities are in the store. */
#define HTE_STORE_IDENTITY "store"

/* What a type's storage is, and which of the optional functions it has. */
struct hte_abilities {
    bool own; /* the program has brought it */
    bool append, check, list;
    bool remove; /* never for a storage that runs in a subprocess */
    /* This is NULL if the storage keeps no rows, or runs in a subprocess. */
    const struct hte_rows_storage *rows;
};

static inline struct hte_abilities
hte_abilities_of(const ht_entity_storage *storage)
{
    struct hte_abilities abilities = {.own = storage != NULL};

    if (storage != NULL) {
        abilities.append = storage->append != NULL;
        abilities.check = storage->check != NULL;
        abilities.list = storage->list != NULL;
        abilities.remove =
            storage->more != NULL && storage->more->of == storage;
    }
    if (abilities.remove && storage->more->remove == storage->more->forgotten) {
        abilities.rows =
            &((const struct hte_more_with_rows *)storage->more)->rows;
    }
    return abilities;
}

/* The operation of a request.  The comments say which fields of the request's
 * record it uses. */
enum hte_storage_op {
    HTE_DO_OPEN, /* none */
    HTE_DO_READ, /* the id */
    HTE_DO_WRITE,
    HTE_DO_APPEND,
    HTE_DO_LIST,  /* lists what is due before due_ms */
    HTE_DO_CHECK, /* none */
    HTE_DO_IDS,   /* lists `number` ids after the id */
    /* Converts the packed state in data.  The result has the JSON text as its
     * data, and the name of the state's type as its id.  If the code cannot
     * read the state, the result is two records, and the data of the second
     * says why. */
    HTE_DO_JSON,
    /* Tries the migration on the id and the packed state in data.  The result
     * is no record, or one whose data says why the migration has failed.  Only
     * the agent of a process whose forms have notes carries this out. */
    HTE_DO_MIGRATE,
    /* removal.h describes these two. */
    HTE_DO_REMOVE,
    HTE_DO_FORGOTTEN
};

/* Carries out a request with the code of the type, as a callback of self. */
void hte_storage_call(const ht_entity_type *type,
                      ht_actor *self,
                      enum hte_storage_op op,
                      const ht_entity_shard *shard,
                      const ht_entity_record *record,
                      ht_entity_done_fn done,
                      void *arg);

#define HTE_KEY_MAX 512
/* Writes to why the reason that a packed state could not be unpacked.  Returns
 * HT_ECORRUPT if the bytes are damaged, HT_EFAILED if they are sound but do not
 * fit the type, and otherwise HT_ENOMEM. */
ht_err hte_state_fault(const struct ProtobufCMessageDescriptor *type,
                       ht_bytes packed,
                       char why[HTE_KEY_MAX]);
/* The prefix of the keys that make up the shard map. */
#define HTE_PREFIX HTI_KV_SHARDS_PREFIX
/* These three functions write a key of the shard map to key, and return key.
 * what is "shard", "pin" or "version". */
char *hte_numbered_key(char key[HTE_KEY_MAX],
                       const char *type,
                       const char *what,
                       uint32_t number);
char *hte_shard_key(char key[HTE_KEY_MAX], const char *type, uint32_t number);
char *hte_storage_key(char key[HTE_KEY_MAX], const char *type);

/* Converts the reason with which the store has refused a request to the error
 * that a storage reports. */
ht_err hte_store_error(const char *reason);

/* Calls a method of the store, as ht_call_async().  The store's front ends
 * every request, so there is no timeout. */
HT_MUSTUSE ht_err hte_store_call(ht_actor *self,
                                 const char *store,
                                 const char *method,
                                 const struct ProtobufCMessage *request,
                                 ht_reply_fn on_reply,
                                 void *arg,
                                 ht_call_id *ret_call);

#endif /* HTE_ENTITY_STORAGE_STORAGE_H */
