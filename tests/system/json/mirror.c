/* SPDX-License-Identifier: Apache-2.0 */
/* mirror.c - a plugin that answers with the message that it has received.
 * json_scenarios.py compiles it, because it needs protobuf's own .proto files.
 */
#include <hardtack/plugin.h>
#include <stdlib.h>

#include "sample.pb-c.h"

static void mirror_reflect(Sample__Mirror_Service *,
                           const Sample__Sample *in,
                           Sample__Reflection_Closure reply,
                           void *call)
{
    Sample__Reflection out = SAMPLE__REFLECTION__INIT;

    out.sample = (Sample__Sample *)in;
    out.packed.data = malloc(sample__sample__get_packed_size(in) + 1);
    if (out.packed.data == NULL) {
        abort();
    }
    out.packed.len = sample__sample__pack(in, out.packed.data);
    reply(&out, call);
    free(out.packed.data);
}

static const Sample__Mirror_Service service = SAMPLE__MIRROR__INIT(mirror_);
static const ht_behavior behavior = {.handle = ht_serve,
                                     .service = &service.base};

static ht_err start(ht_node *node, const char *)
{
    return ht_spawn(
        node, &(ht_actor_spec){.name = "mirror", .behavior = &behavior}, NULL);
}

HT_PLUGIN = {HT_PLUGIN_ABI, "mirror", start, NULL};
