/* SPDX-License-Identifier: Apache-2.0 */
/* flood_plugin.c - runs the near end of a flood in a subprocess.  Its argument
 * is the flood's name. */
#include <hardtack/plugin.h>

#include "tests/cross/flood/flood.h"

static ht_err start(ht_node *node, const char *args)
{
    flood_spawn_near(node, args);
    return HT_OK;
}

HT_PLUGIN = {HT_PLUGIN_ABI, "flood", start, NULL};
