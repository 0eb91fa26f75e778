/* SPDX-License-Identifier: Apache-2.0 */
/* rights_plugin.c - the stations of the paths in rights_scenarios.py.
 *
 * The argument of a call lists the further stations, to which it is forwarded
 * in turn.  A ~ before a station asks for retries, and so for a proxy.  The
 * method says what the last station does.  The plugin's argument, NAME, gives
 * the actor NAME, the pool NAME-pool and the entities NAME-entity/ID. */
#include <hardtack.h>
#include <hardtack/entity.h>
#include <hardtack/kv.pb-c.h>
#include <hardtack/plugin.h>
#include <hardtack/pool.h>
#include <stdio.h>
#include <string.h>

static ht_err forward(ht_actor *self,
                      ht_call call,
                      const char *to,
                      const char *method,
                      ht_args *args)
{
    const ht_dest dest = {.name = to + (to[0] == '~'),
                          .tries = to[0] == '~' ? 2 : 0};
    ht_err err = ht_forward(self, call, &dest, method, args->data, args->len);

    ht_args_fini(args);
    return err;
}

static void on_read(ht_actor *self, const ht_reply *reply, void *arg)
{
    const ht_call call = {(uintptr_t)arg};

    (void)(reply->err == HT_OK
               ? ht_reply_ok(self, call, NULL, 0)
               : ht_reply_error(self, call, reply->err, reply->reason));
}

static ht_err read_record(ht_actor *self, ht_call call, bool is_own)
{
    static char key[] = "hardtack/entity-state/cart/bob";
    Hardtack__Kv__GetRequest get = HARDTACK__KV__GET_REQUEST__INIT;
    ht_args args = HT_ARGS_INIT;
    ht_err err;

    get.key = key;
    ht_args_message(&args, &get.base);
    if (!is_own) {
        return forward(self, call, "hardtack.kv", "Get", &args);
    }
    err = ht_call_name_async(self, NULL, "hardtack.kv", "Get", args.data,
                             args.len, 0, on_read, (void *)(uintptr_t)call.id,
                             NULL);
    ht_args_fini(&args);
    return err;
}

static ht_err handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const char *method = ht_msg_variant(msg);
    ht_reader reader = ht_reader_args(msg);
    ht_bytes path = ht_read_bytes(&reader);
    ht_args args = HT_ARGS_INIT;
    char next[256], *rest = next;
    bool is_so;

    if (path.len > 0) {
        (void)snprintf(next, sizeof(next), "%.*s", (int)path.len,
                       (const char *)path.data);
        (void)strsep(&rest, " ");
        ht_args_str(&args, rest != NULL ? rest : "");
        return forward(self, call, next, method, &args);
    }
    if (strcmp(method, "Read") == 0 || strcmp(method, "ReadItself") == 0) {
        return read_record(self, call, strcmp(method, "Read") != 0);
    }
    is_so = strcmp(method, "HasUser") == 0
                ? ht_current_user(self) != NULL
                : ht_may_administer(self, call, method);
    (void)(is_so ? ht_reply_ok(self, call, NULL, 0)
                 : ht_reply_error(self, call, HT_EDENIED, "no"));
    return HT_OK;
}

static ht_err start(ht_node *node, const char *name)
{
    static const ht_behavior station = {.handle = handle};
    static ht_pool_spec workers = {.worker = {.behavior = &station},
                                   .workers = 1};
    static char pool[64], type[64];
    ht_err err = ht_spawn(
        node, &(ht_actor_spec){.name = name, .behavior = &station}, NULL);

    (void)snprintf(pool, sizeof(pool), "%s-pool", name);
    (void)snprintf(type, sizeof(type), "%s-entity", name);
    if (err == HT_OK) {
        err = ht_spawn(node,
                       &(ht_actor_spec){
                           .name = pool, .behavior = &ht_pool, .arg = &workers},
                       NULL);
    }
    return err != HT_OK
               ? err
               : ht_entity_host(
                     node, &(ht_entity_type){
                               .actor = {.name = type, .behavior = &station},
                               .shards = 1});
}

HT_PLUGIN = {HT_PLUGIN_ABI, "rights", start, NULL};
