/* SPDX-License-Identifier: Apache-2.0 */
/* keyed_child.c - a subprocess for tellers.py.  Its actor "child" calls
 * purse/child with an idempotency key, and replies with the result. */
#include <hardtack.h>
#include <string.h>

#include "must.h"

static ht_err pay(ht_actor *self, const ht_msg *, ht_call call)
{
    /* This is the argument block of Order{amount: 7}. */
    static const char order[] = "\0\0\0\0\0\0\0\x03\x02\x08\x07";
    const ht_dest to = {.name = "purse/child", .idempotency_key = "k"};
    ht_reply reply;
    ht_err err = ht_ask_wait(ht_actor_node(self), &to, "Add", order,
                             sizeof(order) - 1, &reply);

    ht_reply_fini(&reply);
    return ht_reply_ok(self, call, ht_errname(err), strlen(ht_errname(err)));
}

int main(void)
{
    static const ht_behavior behavior = {.handle = pay};
    const ht_actor_spec spec = {
        .name = "child", .behavior = &behavior, .waits = true};
    ht_node *node;

    MUST(!ht_node_start(&(ht_config){}, &node));
    MUST(!ht_spawn(node, &spec, NULL));
    MUST(!ht_node_run(node));
    ht_node_free(node);
    return 0;
}
