/* SPDX-License-Identifier: Apache-2.0 */
/* version.c - stores the version of new code before that code runs.
 *
 * A node normally writes a type's version into the key of a shard when it takes
 * the shard.  In an upgrade it keeps its shards, so it writes the keys here:
 * first its own member key, after which other nodes write the new version
 * whenever they hand a shard to it, and then the keys of the shards that it
 * has.
 *
 * If the upgrade fails before the new code has run, the keys get their former
 * values back.  Otherwise no host might fit those shards. */
#include "addons/entity/subprocess/parent/isolation.h"

/* Each shard adds two conditions to the transaction. */
#define BATCH_MAX 32

void hte_version_changed(struct hte_isolation *isolation)
{
    struct hte_type *type = isolation->type;

    type->spec.version = isolation->raising != NULL
                             ? isolation->raising->is.spec.version
                             : isolation->version;
    isolation->storing = !type->manager->config.alone;
    isolation->retry_ms = type->retry_ms = 0;
    type->manager->marked_shards = true;
    hte_type_mark(type);
    hte_subprocess_mark(isolation->subprocess);
}

static bool must_write(const struct hte_shard *shard)
{
    uint32_t wanted = shard->type->spec.version;

    return shard->here &&
           (shard->version < wanted ||
            (shard->version > wanted && hte_version_is_raised(shard)));
}

static void put_version(struct hte_shard *shard, ht_kv_txn *txn)
{
    const struct hte_type *type = shard->type;
    char key[HTE_KEY_MAX], text[16];

    if (shard->version <= type->isolation->version) {
        shard->raised_token = shard->token;
    }
    ht_kv_txn_if(txn, hte_shard_key(key, type->name, shard->number),
                 shard->token);
    ht_kv_txn_if(txn,
                 hte_numbered_key(key, type->name, "version", shard->number),
                 shard->version_revision);
    ht_kv_txn_put(
        txn, key, text,
        (size_t)snprintf(text, sizeof(text), "%u", type->spec.version), NULL);
}

/* The next write waits until the shard map shows this one. */
static void on_written(ht_actor *self, ht_err err, uint64_t revision, void *arg)
{
    struct hte_isolation *isolation = arg;

    (void)self;
    isolation->writing = false;
    if (err == HT_OK) {
        isolation->revision = revision;
    } else {
        isolation->retry_ms = hte_now(isolation->type->manager) + HTE_RETRY_MS;
    }
}

static bool may_write(const struct hte_isolation *isolation)
{
    const struct hte_type *type = isolation->type;
    const struct hte_manager *manager = type->manager;
    const struct hte_member *member =
        hte_member_find(type, ht_node_name(manager->node));

    return !isolation->writing && hte_now(manager) >= isolation->retry_ms &&
           manager->current && manager->revision >= isolation->revision &&
           member != NULL && member->lease == manager->lease.id &&
           member->version == type->spec.version;
}

void hte_version_step(struct hte_isolation *isolation)
{
    struct hte_type *type = isolation->type;
    ht_kv_txn txn = HT_KV_TXN_INIT;
    size_t count = 0;

    if (!isolation->storing || !may_write(isolation)) {
        return;
    }
    for (uint32_t i = 0; i < type->shards_count && count < BATCH_MAX; i++) {
        if (must_write(type->shards[i])) {
            put_version(type->shards[i], &txn);
            count++;
        }
    }
    isolation->storing = isolation->writing = count > 0;
    if (count > 0) {
        ht_kv_commit_async(type->manager->self, type->manager->store, &txn,
                           on_written, isolation, NULL);
    }
}
