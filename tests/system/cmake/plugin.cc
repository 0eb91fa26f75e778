// SPDX-License-Identifier: Apache-2.0
#include <hardtack/plugin.h>

#include "notes.hpp"

static ht_err start(ht_node *node, const char *)
{
    ht::spawn<Notes>(node, "notes", service);
    return HT_OK;
}

HT_PLUGIN = {HT_PLUGIN_ABI, "notes", ht::guard<start>, nullptr};
