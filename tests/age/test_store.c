/* SPDX-License-Identifier: Apache-2.0 */
/* test_store.c - the rows of age.h for the key-value store. */
#include "tests/age/age.h"
#include "tests/sim/store_calls.h"

#define CLIENT 1 /* This node has no member. */

static ht_node *node;
static ht_probe *probe;

static ht_err lower_limits(ht_config_file *file, unsigned number, void *)
{
    if (number != CLIENT) {
        CHECK_OK(ht_config_set(file, "kv", "watchers", "4"));
        CHECK_OK(ht_config_set(file, "kv", "leases", "16"));
    }
    return HT_OK;
}

static void begin(ht_sim *sim)
{
    node = ht_sim_node(sim, CLIENT);
    probe = ht_probe_new(sim, CLIENT, NULL);
}

#define STORE                                                                  \
    .cluster = {.members = 1, .configure = lower_limits}, .begin = begin

static void call(const char *method, const ProtobufCMessage *request)
{
    ht_args args = HT_ARGS_INIT;
    ht_reply reply = {};
    ht_ref front;

    CHECK_OK(ht_kv_front(node, NULL, &front));
    ht_args_message(&args, request);
    CHECK_OK(ht_args_call_wait(node, front, method, &args, 0, &reply));
    ht_reply_fini(&reply);
}

ROW(test_deleted_keys, .count = 500, STORE)
{
    (void)store_put(sim, CLIENT, name, name);
    CHECK_OK(ht_kv_del(node, NULL, name));
}

ROW(test_expired_keys, .count = 500, STORE)
{
    CHECK_OK(ht_kv_put(node, NULL, name, "", 0,
                       &(ht_kv_put_opts){.ttl_ms = 1000}, NULL));
    ht_sim_run(sim, 200);
}

ROW(test_leases_and_locks, .count = 500, STORE)
{
    LeaseRequest request = HARDTACK__KV__LEASE_REQUEST__INIT;

    request.lease = store_grant(sim, CLIENT, 60000);
    CHECK_OK(store_lock(sim, CLIENT, request.lease, NULL));
    call("LeaseRevoke", &request.base);
}

static ht_err answer(ht_actor *self, const ht_msg *, ht_call asked)
{
    return ht_reply_ok(self, asked, "", 0);
}

static const ht_behavior echo = {.handle = answer};

ROW(test_global_names, .count = 500, STORE)
{
    uint64_t token;
    ht_ref ref;

    CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &echo}, &ref));
    CHECK_OK(ht_register_global(node, name, ref, &token));
    CHECK_OK(ht_stop(node, ref, NULL));
    ht_sim_run(sim, 50);
}

ROW(test_singletons, .count = 500, STORE)
{
    uint64_t token;
    ht_ref ref;

    CHECK_OK(ht_singleton_start(
        node, &(ht_actor_spec){.name = name, .behavior = &echo}));
    ht_sim_run(sim, 500);
    CHECK_OK(ht_whereis_global(node, name, &ref, &token));
    CHECK_OK(ht_singleton_stop(node, name));
}

/* ---- watches ------------------------------------------------------------ */

static ht_kv_watch *watch;
static unsigned puts_seen;

static void on_change(ht_actor *, const ht_kv_event *event, void *)
{
    puts_seen += event->kind == HT_KV_PUT;
}

static ht_err start_watch(ht_actor *self, void *key)
{
    return ht_kv_watch_start(
        self, &(ht_kv_watch_spec){.key = key, .on_event = on_change}, &watch);
}

static ht_err end_watch(ht_actor *, void *)
{
    ht_kv_watch_free(watch);
    return HT_OK;
}

ROW(test_cancelled_watches, .count = 500, STORE)
{
    puts_seen = 0;
    CHECK_OK(ht_probe_run(probe, start_watch, (void *)(uintptr_t)name));
    ht_sim_run(sim, 50);
    (void)store_put(sim, 0, name, "");
    CHECK_OK(ht_kv_del(ht_sim_node(sim, 0), NULL, name));
    ht_sim_run(sim, 50);
    assert_int_equal(puts_seen, 1);
    assert_int_equal(age_metric(node, "hardtack_store_requests_waiting"), 1);
    CHECK_OK(ht_probe_run(probe, end_watch, NULL));
    ht_sim_run(sim, 0);
    assert_int_equal(age_metric(node, "hardtack_store_requests_waiting"), 0);
}

CHECK_MAIN(NULL, NULL)
