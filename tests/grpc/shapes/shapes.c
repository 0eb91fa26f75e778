/* SPDX-License-Identifier: Apache-2.0 */
/* shapes.c - a plugin whose actor "shapes" sends its request back. */
#include <hardtack.h>
#include <hardtack/plugin.h>

#include "shapes.pb-c.h"

static void echo(Shapes__Shapes_Service *,
                 const Shapes__Tree *in,
                 Shapes__Tree_Closure reply,
                 void *call)
{
    reply(in, call);
}

static ht_err start(ht_node *node, const char *)
{
    static const Shapes__Shapes_Service service = {
        .base = SHAPES__SHAPES__BASE_INIT, .echo = echo};
    static const ht_behavior behavior = {.handle = ht_serve,
                                         .service = &service.base};
    const ht_actor_spec spec = {.name = "shapes", .behavior = &behavior};

    return ht_spawn(node, &spec, NULL);
}

HT_PLUGIN = {HT_PLUGIN_ABI, "shapes", start, NULL};
