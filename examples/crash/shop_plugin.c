/* SPDX-License-Identifier: Apache-2.0 */
/* shop - shopping carts with bugs, for `make crash`; see README.md.
 *
 * Release 1 has three bugs.  Release 2 fixes them.  Release 3 starts well, but
 * crashes at its first sale.  Nothing here knows about subprocesses. */
#include <hardtack/entity.h>
#include <hardtack/plugin.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cart.pb-c.h"

#ifndef RELEASE
#define RELEASE 1
#endif

#define PAGE_BYTES ((size_t)1024 * 1024)

static const bool is_fixed = RELEASE >= 2;
static const bool has_discounts = RELEASE >= 3;

struct article {
    const char *name;
    uint32_t cents;
};

/* These two are volatile so that the compiler does not remove the bugs. */
static const struct article *volatile discount; /* Nobody sets it. */
static char *volatile page;

static const struct article *find_article(const char *name)
{
    static const struct article stock[] = {{"biscuit", 20}, {"lime", 35}};

    for (size_t i = 0; i < sizeof(stock) / sizeof(stock[0]); i++) {
        if (strcmp(stock[i].name, name) == 0) {
            return &stock[i];
        }
    }
    return NULL;
}

/* The first bug: an unknown article is a null pointer. */
static void cart_add(Crash__Cart_Service *service,
                     const Crash__Article *wish,
                     Crash__Totals_Closure reply,
                     void *call)
{
    const struct article *volatile article = find_article(wish->name);
    Crash__Totals *cart;

    (void)service;
    if (is_fixed && article == NULL) {
        ht_fail(call, HT_EARGS, "we do not sell that");
        return;
    }
    cart = ht_entity_change(ht_current());
    cart->items++; /* A crash in the next lines takes this change back. */
    /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference) */
    cart->cents += article->cents;
    if (has_discounts) {
        cart->cents -= discount->cents;
    }
    reply(cart, call);
}

/* The second bug: with boxes of size 0, the loop never ends. */
static void cart_pack(Crash__Cart_Service *service,
                      const Crash__Box *box,
                      Crash__Count_Closure reply,
                      void *call)
{
    const Crash__Totals *cart = ht_entity_state(ht_current());
    Crash__Count boxes = CRASH__COUNT__INIT;
    volatile uint64_t packed = 0;

    (void)service;
    if (is_fixed && box->size == 0) {
        ht_fail(call, HT_EARGS, "a box must have a size");
        return;
    }
    for (; packed < cart->items; packed += box->size) {
        boxes.count++;
    }
    reply(&boxes, call);
}

/* The third bug: the pages are never freed. */
static void cart_print(Crash__Cart_Service *service,
                       const Crash__Copies *job,
                       Crash__Count_Closure reply,
                       void *call)
{
    static const struct timespec printing = {.tv_nsec = 10000000};
    Crash__Count pages = CRASH__COUNT__INIT;

    (void)service;
    for (; pages.count < job->copies; pages.count++) {
        char *bitmap = malloc(PAGE_BYTES);

        if (bitmap == NULL) {
            break;
        }
        page = memset(bitmap, ' ', PAGE_BYTES);
        (void)nanosleep(&printing, NULL);
        if (is_fixed) {
            free(bitmap);
        }
    }
    reply(&pages, call);
}

static const Crash__Cart_Service carts = CRASH__CART__INIT(cart_);
static const ht_behavior behavior = {.handle = ht_serve,
                                     .service = &carts.base};

static ht_err start(ht_node *node, const char *args)
{
    const ht_entity_type type = {
        .actor = {.name = "cart", .behavior = &behavior},
        .state = &crash__totals__descriptor};

    (void)args;
    return ht_entity_host(node, &type);
}

HT_PLUGIN = {HT_PLUGIN_ABI, "shop", start, NULL};
