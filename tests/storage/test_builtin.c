/* SPDX-License-Identifier: Apache-2.0 */
/* The contract for memory and for the replicated store. */
#include "addons/entity/storage/storage.h"
#include "tests/kv/cluster.h"
#include "tests/storage/contract.h"

static uint64_t put_owner(const ht_entity_shard *shard)
{
    char key[HTE_KEY_MAX];
    uint64_t revision = 0;

    hte_shard_key(key, shard->type, shard->number);
    WAIT_FOR(ht_kv_put(subject.node, NULL, key, "", 0, NULL, &revision) ==
             HT_OK);
    return revision;
}

int main(void)
{
    static struct cluster cluster = {.log = LOG_INIT};
    static char store[] = "kv";
    void *memory = hte_memory_new(), *other = hte_memory_new();
    ht_node *node;
    int failed;

    cluster_start(&cluster, 1);
    node = cluster.members[0].node;
    subject = (struct subject){node, &hte_memory_storage, memory, other,
                               NULL, &hte_memory_rows};
    failed = contract_run("memory");
    subject = (struct subject){node,  &hte_kv_storage, store,
                               store, put_owner,       &hte_kv_rows};
    failed += contract_run("store");
    cluster_stop(&cluster);
    hte_memory_free(memory);
    hte_memory_free(other);
    return failed;
}
