/* SPDX-License-Identifier: Apache-2.0 */
/* caller.c - calls a Python entity through a stub that protoc has generated
 * from the output of `python -m hardtack proto`.  test_callers.py builds it.
 *
 * usage: caller ADDRESS COOKIE-FILE */
#include <hardtack.h>
#include <stdio.h>

#include "shop.pb-c.h"

static void print(const Shop__Receipt *receipt, void *arg)
{
    const char *reason;
    ht_err err = ht_stub_error(&reason);

    (void)arg;
    if (receipt == NULL) {
        printf("%s %s\n", ht_errname(err), reason);
    } else {
        printf("%s=%d\n", receipt->counts[0]->key,
               (int)receipt->counts[0]->value);
    }
}

int main(int argc, char **argv)
{
    Shop__CartAddItemRequest in = SHOP__CART_ADD_ITEM_REQUEST__INIT;
    ht_config config = {.name = "stub", .hidden = true, .threads = 1};
    ht_node *node = NULL;
    ht_stub *stub = NULL;

    config.cookie_file = argv[argc - 1];
    if (argc != 3 || ht_node_start(&config, &node) != HT_OK ||
        ht_connect_wait(node, argv[1], NULL) != HT_OK ||
        ht_stub_new_name(node, "shop@localhost", "cart/c",
                         &shop__cart__descriptor, &stub) != HT_OK) {
        return 1;
    }
    ht_stub_set_timeout(stub, 60000);
    in.name = "rum";
    shop__cart__add_item(ht_stub_service(stub), &in, print, NULL);
    in.has_count = true;
    in.count = 9;
    shop__cart__add_item(ht_stub_service(stub), &in, print, NULL);
    ht_stub_free(stub);
    ht_node_free(node);
    return 0;
}
