/* SPDX-License-Identifier: Apache-2.0 */
/* carts - in-memory shopping carts, spread across all the nodes that run this
 * program.
 *
 *   carts a 4697                    the first node
 *   carts b 4698 localhost:4697     another one; start as many as you like
 *
 * Type "alice apples" at any node, and the node that holds alice's cart prints
 * the item. */
#include <hardtack.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Handles a Put message, which adds an article to a customer's cart.  This
 * example only prints the article; a real cart would be a table. */
static void put(const ht_msg *msg)
{
    ht_reader in = ht_reader_args(msg);
    ht_bytes customer = ht_read_str(&in), article = ht_read_str(&in);
    ht_err err = ht_read_end(&in);

    if (!err)
        printf("%.*s's cart is here: %.*s\n", (int)customer.len,
               (const char *)customer.data, (int)article.len,
               (const char *)article.data);
    fflush(stdout);
}

/* Runs the actor's main loop.  The actor does not occupy a thread while it
 * waits for a message. */
static ht_err keep_carts(ht_actor *self, void *arg)
{
    const ht_msg *msg;
    ht_call call;

    (void)arg;
    while (ht_receive(self, HT_INFINITE, &msg, &call) == HT_OK)
        put(msg);
    return HT_OK;
}

/* Sends an article to the group member that holds the customer's cart.  The
 * member is chosen by using the customer's name as the routing key. */
static ht_err send_put(ht_node *node, const char *customer, const char *article)
{
    const ht_route route = {
        .by = HT_BY_KEY, .key = customer, .key_len = strlen(customer)};
    ht_args args = HT_ARGS_INIT;
    ht_ref carts;
    ht_err err = ht_group_route(node, NULL, "carts", &route, &carts);

    if (err)
        return err;
    ht_args_str(&args, customer);
    ht_args_str(&args, article);
    return ht_args_cast(node, carts, "Put", &args);
}

int main(int argc, char **argv)
{
    static const ht_behavior behavior = {.init = keep_carts};
    const ht_actor_spec actor = {.behavior = &behavior, .waits = true};
    ht_config config = {.cookie_file = "cookie", .transitive = true};
    char line[256], customer[100], article[100];
    ht_node *node = NULL;
    ht_ref carts;
    ht_err err;

    if (argc < 3) {
        fprintf(stderr, "usage: carts NAME PORT [HOST:PORT]\n");
        return 2;
    }
    config.name = argv[1];
    config.port = atoi(argv[2]);
    err = ht_node_start(&config, &node);
    if (!err && argc > 3)
        err = ht_connect_wait(node, argv[3], NULL);
    if (!err)
        err = ht_spawn(node, &actor, &carts);
    if (!err)
        err = ht_group_join(node, NULL, "carts", carts);
    if (!err)
        printf("%s is on port %d\n", ht_node_name(node), ht_node_port(node));
    fflush(stdout);
    while (!err && fgets(line, sizeof(line), stdin) != NULL)
        if (sscanf(line, "%99s %99s", customer, article) == 2)
            err = send_put(node, customer, article);
    if (err)
        fprintf(stderr, "carts: %s\n", ht_explain(node, err));
    ht_node_free(node);
    return err != HT_OK;
}
