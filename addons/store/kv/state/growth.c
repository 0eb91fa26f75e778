/* SPDX-License-Identifier: Apache-2.0 */
/* growth.c - estimates how many bytes a command would add to the key-value
 * store.  It adds up the memory that the command's writes would use, and
 * subtracts the memory that they would free.  See growth.h for details. */
#include "addons/store/kv/state/growth.h"

#include <sys/param.h>

#include "addons/store/kv/request/check.h"
#include "addons/store/kv/request/limits.h"
#include "addons/store/kv/request/system_keys.h"

#define COMMAND(field) HARDTACK__KVLOG__COMMAND__OP_##field
#define STEP(field)    HARDTACK__KV__OP__OP_##field

/* The largest value that a lock may have.  A key with a larger value counts as
 * ordinary data, even if it is created in the same way as a lock. */
#define LOCK_VALUE_MAX 1024u
/* When may_forget() checks whether a transaction deletes an entity, it
 * tolerates growth of up to TINY_GROWTH_MAX bytes, provided that no value is
 * larger than TINY_VALUE_MAX. */
#define TINY_VALUE_MAX  256u
#define TINY_GROWTH_MAX 128

/* ---- one key ------------------------------------------------------------- */

static int64_t bytes_of(size_t key_len, size_t value_len, bool tied)
{
    return (int64_t)(hts_kv_key_held(key_len, value_len) +
                     (tied ? hts_kv_held(sizeof(struct hts_kv_tie)) : 0));
}

static int64_t bytes_of_item(const struct hts_kv_item *item)
{
    return item == NULL ? 0
                        : bytes_of(item->key_len, item->now->value_len,
                                   item->tie != NULL);
}

static int64_t bytes_now(const struct hts_kv *kv, const char *key)
{
    return kv == NULL
               ? 0
               : bytes_of_item(hts_kv_map_find(&kv->map, key, strlen(key)));
}

static int64_t bytes_put(const PutRequest *put)
{
    return bytes_of(strlen(put->key), hts_kv_put_value(put).len,
                    put->lease != 0 || put->ttl_ms != 0);
}

static enum hts_kv_purpose purpose_of(const char *key)
{
    if (hti_begins(key, HTI_KV_SHARDS_PREFIX)) {
        return HTI_KV_FOR_SHARDS;
    }
    return hti_begins(key, HTI_KV_NAMES_PREFIX) ? HTI_KV_FOR_NAMES
                                                : HTI_KV_FOR_DATA;
}

static struct hts_kv_growth
of_key(const struct hts_kv *kv, const char *key, int64_t bytes)
{
    int64_t more = bytes - bytes_now(kv, key);

    return (struct hts_kv_growth){more, more, purpose_of(key)};
}

static bool takes_lock(const SwapRequest *swap)
{
    return swap->lease != 0 &&
           swap->expected_case ==
               HARDTACK__KV__SWAP_REQUEST__EXPECTED_EXPECT_REVISION &&
           swap->expect_revision == 0 &&
           hts_kv_swap_value(swap).len <= LOCK_VALUE_MAX;
}

static struct hts_kv_growth of_swap(const struct hts_kv *kv,
                                    const SwapRequest *swap)
{
    struct hts_kv_growth growth = {};

    if (swap->data_case != HARDTACK__KV__SWAP_REQUEST__DATA_REMOVE) {
        growth = of_key(kv, swap->key,
                        bytes_of(strlen(swap->key), hts_kv_swap_value(swap).len,
                                 swap->lease != 0 || swap->ttl_ms != 0));
        if (growth.purpose == HTI_KV_FOR_DATA && takes_lock(swap)) {
            growth.purpose = HTI_KV_FOR_CLEANUP;
        }
    }
    return growth;
}

/* ---- transactions -------------------------------------------------------- */

/* Returns the key that a step writes or deletes, or NULL if the step is a read
 * or a delete by prefix. */
static const char *key_of(const Op *step)
{
    if (step->op_case == STEP(PUT)) {
        return step->put->key;
    }
    return step->op_case == STEP(DEL) &&
                   step->del->what_case == HARDTACK__KV__DEL_REQUEST__WHAT_KEY
               ? step->del->key
               : NULL;
}

static bool is_named(const char *key, Op *const *steps, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const char *named = key_of(steps[i]);

        if (named != NULL && strcmp(named, key) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns the number of bytes that a delete by prefix is certain to free,
 * excluding keys that other steps name.  The delete removes a limited number of
 * keys, and each of the other steps might add a key that uses up one of those
 * deletions, so we count that many fewer existing keys. */
static int64_t bytes_freed_by_prefix(const struct hts_kv *kv,
                                     const char *prefix,
                                     Op *const *steps,
                                     size_t count)
{
    size_t len = strlen(prefix);
    struct hts_kv_item *item = hts_kv_map_from(&kv->map, prefix, len, false);
    int64_t bytes = 0;

    for (size_t seen = count - 1; seen < HTI_KV_DEL_MAX && item != NULL &&
                                  hts_kv_item_begins(item, prefix, len);
         seen++, item = hts_kv_map_next(item)) {
        if (!is_named(item->now->bytes, steps, count)) {
            bytes += bytes_of_item(item);
        }
    }
    return bytes;
}

/* Returns the number of bytes that step `i` replaces or deletes.  A key is
 * counted only for the first step that names it. */
static int64_t
bytes_freed(const struct hts_kv *kv, Op *const *steps, size_t count, size_t i)
{
    const char *key = key_of(steps[i]);

    if (kv == NULL || steps[i]->op_case == STEP(GET)) {
        return 0;
    }
    if (key == NULL) {
        return bytes_freed_by_prefix(kv, steps[i]->del->prefix, steps, count);
    }
    return is_named(key, steps, i) ? 0 : bytes_now(kv, key);
}

static bool is_of_due_index(const Op *step)
{
    const char *key = key_of(step);

    return key != NULL && hti_begins(key, HTI_KV_DUE_PREFIX);
}

/* Returns whether these transaction steps could be the ones that delete
 * ("forget") an entity.  Such steps write an entry in the index of due times,
 * and otherwise do not make the store grow.  `state_bytes` is their growth
 * apart from that index.  A deleted entity retains its last reply, so we allow
 * slight growth if all the values written are tiny. */
static bool may_forget(Op *const *steps, size_t count, int64_t state_bytes)
{
    bool sets_due = false;
    bool tiny = true;

    for (size_t i = 0; i < count; i++) {
        if (steps[i]->op_case == STEP(PUT)) {
            sets_due |= is_of_due_index(steps[i]);
            tiny &= hts_kv_put_value(steps[i]->put).len <= TINY_VALUE_MAX;
        }
    }
    return sets_due && state_bytes <= (tiny ? TINY_GROWTH_MAX : 0);
}

/* Estimates the growth and the purpose of one branch of a transaction. */
static struct hts_kv_growth
of_steps(const struct hts_kv *kv, Op *const *steps, size_t count)
{
    struct hts_kv_growth growth = {.purpose = HTI_KV_FOR_SHARDS};
    int64_t state_bytes = 0;

    for (size_t i = 0; i < count; i++) {
        int64_t more = -bytes_freed(kv, steps, count, i);

        if (steps[i]->op_case == STEP(PUT)) {
            more += bytes_put(steps[i]->put);
            enum hts_kv_purpose purpose = purpose_of(steps[i]->put->key);

            growth.bytes_if_none_left += more;
            growth.purpose = MIN(growth.purpose, purpose);
        }
        growth.bytes += more;
        state_bytes += is_of_due_index(steps[i]) ? 0 : more;
    }
    if (may_forget(steps, count, state_bytes)) {
        growth.purpose = HTI_KV_FOR_CLEANUP;
    }
    return growth;
}

static struct hts_kv_growth of_txn(const struct hts_kv *kv,
                                   const TxnRequest *txn)
{
    struct hts_kv_growth a = of_steps(kv, txn->then, txn->n_then);
    struct hts_kv_growth b = of_steps(kv, txn->otherwise, txn->n_otherwise);

    return (struct hts_kv_growth){
        .bytes = MAX(a.bytes, b.bytes),
        .bytes_if_none_left = MAX(a.bytes_if_none_left, b.bytes_if_none_left),
        .purpose = MIN(a.purpose, b.purpose)};
}

/* Estimates a command's growth.  Leases are not counted here, because they have
 * a separate limit. */
struct hts_kv_growth hts_kv_growth_of(const struct hts_kv *kv,
                                      const Command *command)
{
    switch ((int)command->op_case) {
    case COMMAND(PUT):
        return of_key(kv, command->put->key, bytes_put(command->put));
    case COMMAND(SWAP):
        return of_swap(kv, command->swap);
    case COMMAND(TXN):
        return of_txn(kv, command->txn);
    default:
        return (struct hts_kv_growth){};
    }
}
