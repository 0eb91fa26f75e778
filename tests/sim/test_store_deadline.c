/* SPDX-License-Identifier: Apache-2.0 */
/* test_store_deadline.c - a handler's requests to the store inherit its
 * deadline. */
#include <hardtack/call.h>
#include <hardtack/kv.h>
#include <hardtack/test.h>

#include "tests/lib/check.h"

#define CLIENT 3 /* the node without a member */

static ht_err result;

static void on_done(ht_actor *, ht_err err, uint64_t, void *)
{
    result = err;
}

/* Writes the variant as a key.  The call is left to its timeout. */
static ht_err handle(ht_actor *self, const ht_msg *msg, ht_call)
{
    const char *key = ht_msg_variant(msg);
    ht_kv_txn txn = HT_KV_TXN_INIT;

    ht_kv_txn_put(&txn, key, "", 0, NULL);
    if (strcmp(key, "detached") == 0) {
        ht_call_detach(self);
    }
    if (strcmp(key, "async") == 0) {
        ht_kv_commit_async(self, NULL, &txn, on_done, NULL, NULL);
    } else {
        result = ht_kv_commit(ht_actor_node(self), NULL, &txn, NULL);
    }
    return HT_OK;
}

/* The store comes back after the caller's deadline, but within the front's. */
static void write_late(ht_sim *sim, const char *key)
{
    static const ht_behavior behavior = {.handle = handle};
    ht_node *node = ht_sim_node(sim, CLIENT);
    ht_reply reply;
    ht_ref ref;

    CHECK_OK(ht_spawn(
        node, &(ht_actor_spec){.behavior = &behavior, .waits = true}, &ref));
    for (unsigned i = 0; i < CLIENT; i++) {
        ht_sim_kill(sim, i);
    }
    ht_sim_run(sim, 5000);
    result = HT_EINVAL;
    CHECK_ERR(ht_call_wait(node, ref, key, NULL, 0, 200, &reply), HT_ETIMEDOUT);
    ht_reply_fini(&reply);
    ht_sim_heal(sim);
    ht_sim_run(sim, 10000);
}

static void a_write_ends_with_its_handlers_call(ht_sim *sim, void *)
{
    static const char *const keys[] = {"waiting", "async"};
    ht_kv_value value;

    for (size_t i = 0; i < 2; i++) {
        write_late(sim, keys[i]);
        CHECK_ERR(result, HT_ETIMEDOUT);
        CHECK_ERR(ht_kv_get(ht_sim_node(sim, 0), NULL, keys[i], false, &value),
                  HT_ENOENT);
    }
    write_late(sim, "detached");
    CHECK_OK(result);
}

TEST(test_deadline)
{
    ht_sim_test(&(ht_sim_config){.nodes = CLIENT + 1, .members = CLIENT}, 4,
                a_write_ends_with_its_handlers_call);
}

CHECK_MAIN(NULL, NULL)
