/* SPDX-License-Identifier: Apache-2.0 */
/* teller_plugin - entities that use the typed functions of two services, for
 * tellers.py.  Its argument names another type of account to host. */
#include <hardtack/entity.pb-ht.h>
#include <hardtack/plugin.h>

#include "teller.pb-ht.h"

#include "old_forms.h"

#define HOUR_MS 3600000

#ifdef OLD_FORMS
#define POST_ADD(...) teller__account__add__post(ht_current(), __VA_ARGS__)
#else
#define POST_ADD(...) teller__account__add__post(__VA_ARGS__)
#endif

static Teller__Book *add(int amount)
{
    Teller__Book *book = ht_entity_change_as(NULL);

    book->total += amount;
    return book;
}

static void account_add(Teller__Account_Service *,
                        const Teller__Order *in,
                        Teller__Book_Closure reply,
                        void *call)
{
    if (in->amount < 0)
        ht_fail(call, HT_EFAILED, "negative");
    else
        reply(add(in->amount), call);
}

static void finish(ht_err err, Teller__Book_Closure reply, void *call)
{
    if (err != HT_OK)
        ht_fail(call, HT_EFAILED, ht_strerror(err));
    else
        reply(ht_entity_state_as(NULL), call);
}

static void account_read(Teller__Account_Service *,
                         const Hardtack__Empty *,
                         Teller__Book_Closure reply,
                         void *call)
{
    finish(HT_OK, reply, call);
}

static void teller_read(Teller__Teller_Service *,
                        const Hardtack__Empty *,
                        Teller__Book_Closure reply,
                        void *call)
{
    finish(HT_OK, reply, call);
}

static void teller_post(Teller__Teller_Service *,
                        const Teller__Order *in,
                        Teller__Book_Closure reply,
                        void *call)
{
    const ht_entity_limits limits = {.tries = 1, .otherwise = "Refund"};
    const ht_entity_message post = {.to = in->to, .limits = &limits};

    finish(POST_ADD(&post, in), reply, call);
}

static void teller_refund(Teller__Teller_Service *,
                          const Teller__Order *in,
                          Hardtack__None_Closure,
                          void *)
{
    add(in->amount);
}

/* Release 0.13.0 has to wrap a request to give it a key. */
static ht_err pay(ht_node *node, const Teller__Order *in)
{
#ifdef OLD_FORMS
    Hardtack__Entity__CallRequest request =
        HARDTACK__ENTITY__CALL_REQUEST__INIT;
    ht_args args = HT_ARGS_INIT;
    ht_err err;

    ht_args_message(&args, &in->base);
    request.name = in->to;
    request.method = "Add";
    request.args = (ProtobufCBinaryData){args.len, args.data};
    request.key = in->key;
    err = hardtack__entity__entities__call__wait(
        node, &(ht_dest){.name = HT_ENTITIES}, &request, NULL);
    ht_args_fini(&args);
    return err;
#else
    return teller__account__add__wait(
        node, &(ht_dest){.name = in->to, .idempotency_key = in->key}, in, NULL);
#endif
}

static void teller_pay(Teller__Teller_Service *,
                       const Teller__Order *in,
                       Teller__Book_Closure reply,
                       void *call)
{
    finish(pay(ht_actor_node(ht_current()), in), reply, call);
}

static ht_err post_hourly(ht_actor *, void *)
{
    const ht_entity_message post = {
        .to = "purse/fees", .after_ms = HOUR_MS, .every_ms = HOUR_MS};

    return POST_ADD(&post, &(Teller__Order)TELLER__ORDER__INIT);
}

static ht_err host(ht_node *node, const char *name, const ht_behavior *behavior)
{
    return ht_entity_host(
        node, &(ht_entity_type){
                  .actor = {.name = name, .behavior = behavior, .waits = true},
                  .state = &teller__book__descriptor,
                  .shards = 1});
}

static ht_err start(ht_node *node, const char *args)
{
    static const Teller__Account_Service accounts =
        TELLER__ACCOUNT__INIT(account_);
    static const Teller__Teller_Service tellers = TELLER__TELLER__INIT(teller_);
    static const ht_behavior account = {.handle = ht_serve,
                                        .service = &accounts.base};
    static const ht_behavior teller = {
        .init = post_hourly, .handle = ht_serve, .service = &tellers.base};
    ht_err err = host(node, "teller", &teller);

    err = err ? err : host(node, "purse", &account);
    return err ? err : host(node, args, &account);
}

HT_PLUGIN = {HT_PLUGIN_ABI, "teller", start, NULL};
