/* SPDX-License-Identifier: Apache-2.0 */
/* caller.c - calls a Python entity through typed functions, which protoc has
 * generated from the output of `python -m hardtack proto`.  test_callers.py
 * builds it.
 *
 * usage: caller ADDRESS COOKIE-FILE */
#include <hardtack.h>
#include <stdio.h>

#include "shop.pb-ht.h"

static void add(ht_node *node, const Shop__CartAddItemRequest *in)
{
    const ht_dest cart = {
        .node = "shop@localhost", .name = "cart/c", .timeout_ms = 60000};
    Shop__Receipt *receipt;
    ht_err err = shop__cart__add_item__wait(node, &cart, in, &receipt);

    if (err != HT_OK) {
        printf("%s %s\n", ht_errname(err), ht_reason());
    } else {
        printf("%s=%d\n", receipt->counts[0]->key,
               (int)receipt->counts[0]->value);
    }
    ht_message_free(receipt);
}

int main(int argc, char **argv)
{
    Shop__CartAddItemRequest in = SHOP__CART_ADD_ITEM_REQUEST__INIT;
    ht_config config = {.name = "stub", .hidden = true, .threads = 1};
    ht_node *node = NULL;

    config.cookie_file = argv[argc - 1];
    if (argc != 3 || ht_node_start(&config, &node) != HT_OK ||
        ht_connect_wait(node, argv[1], NULL) != HT_OK) {
        return 1;
    }
    in.name = "rum";
    add(node, &in);
    in.has_count = true;
    in.count = 9;
    add(node, &in);
    ht_node_free(node);
    return 0;
}
