/* SPDX-License-Identifier: Apache-2.0 */
/* dealer_plugin - an actor that gives each sum to the next member of the group
 * "calculators".  One stub calls those in C, in Rust and in Elixir.
 *
 *   GenServer.call({:dealer, node}, {:add, 10, 5})
 *   {:ok, 15.0, "rust@localhost"} */
#include <hardtack/plugin.h>

#include <stdlib.h>
#include <string.h>

#include "examples/calculator/calculator.pb-c.h"

struct deal {
    ht_call call;
    ht_ref member;
};

static void on_result(const Calc__Result *result, void *arg)
{
    struct deal *deal = arg;
    ht_actor *self = ht_current();
    ht_term answer = HT_TERM_INIT;

    if (result != NULL)
        ht_term_format(&answer, "{ok, %f, %s}", result->value,
                       ht_ref_node_name(ht_actor_node(self), deal->member));
    else
        ht_term_format(&answer, "{error, %s}",
                       ht_strerror(ht_stub_error(NULL)));
    ht_term_reply(self, deal->call, &answer);
    free(deal);
}

static ht_err pass_on(ht_node *node, const Calc__Operands *sum, ht_call call)
{
    struct deal *deal = malloc(sizeof(*deal));
    ht_stub *stub = NULL;
    ht_err err = deal != NULL ? HT_OK : HT_ENOMEM;

    if (!err)
        err = ht_group_pick(node, NULL, "calculators", false, &deal->member);
    /* C needs no proxy, and Rust would have two turns. */
    if (!err && ht_ref_equal(deal->member, ht_whereis(node, "rust")))
        err = ht_group_pick(node, NULL, "calculators", false, &deal->member);
    if (!err)
        err = ht_stub_new(node, deal->member, &calc__calculator__descriptor,
                          &stub);
    if (err) {
        free(deal);
        return err;
    }
    deal->call = call;
    calc__calculator__add(ht_stub_service(stub), sum, on_result, deal);
    ht_stub_free(stub);
    return HT_OK;
}

static ht_err handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    Calc__Operands sum = CALC__OPERANDS__INIT;
    ht_reader in = ht_reader_args(msg);
    ht_err err;

    if (strcmp(ht_msg_variant(msg), "add") != 0)
        return HT_ENOVARIANT;
    sum.a = ht_read_f64(&in);
    sum.b = ht_read_f64(&in);
    err = ht_read_end(&in);
    if (!err)
        err = pass_on(ht_actor_node(self), &sum, call);
    if (err)
        ht_reply_error(self, call, err, ht_strerror(err));
    return HT_OK;
}

static ht_err start(ht_node *node, const char *args)
{
    static const ht_behavior dealer = {.handle = handle};
    const ht_actor_spec spec = {.name = "dealer", .behavior = &dealer};

    (void)args;
    return ht_spawn(node, &spec, NULL);
}

HT_PLUGIN = {HT_PLUGIN_ABI, "dealer", start, NULL};
