/* SPDX-License-Identifier: Apache-2.0 */
/* system_actor.c - recognises Hardtack's own actors on other nodes, by their
 * names and by their services. */
#include "addons/store/kv/front/system_actor.h"

#include <hardtack/args.h>
#include <hardtack/layer.h>
#include <hardtack/node.h>
#include <hardtack/raft.h>
#include <string.h>

#include "addons/store/kv/request/system_keys.h"
#include "base/access/policy.h"
#include "base/data/bytes.h"
#include "base/text/text.h"
#include "proto/admin/admin.pb-c.h"

struct search {
    char node[HT_RAFT_NAME_MAX];
    struct hti_bytes found; /* NODE@HOST:NAME and a NUL, for each */
};

static void collect(const char *node_name, const char *name, void *arg)
{
    struct search *search = arg;

    if (strcmp(node_name, search->node) == 0 &&
        hti_begins(name, HTI_SYSTEM_PREFIX)) {
        hti_bytes_put(&search->found, node_name, strlen(node_name));
        hti_bytes_put(&search->found, ":", 1);
        hti_bytes_put(&search->found, name, strlen(name) + 1);
    }
}

/* Without memory the answer is yes. */
bool hts_kv_has_system_name(ht_node *node, ht_ref ref)
{
    struct search search = {.node = ""};
    bool is;

    (void)HTI_CONCAT(search.node, sizeof(search.node),
                     ht_ref_node_name(node, ref));
    ht_name_each(node, collect, &search);
    is = search.found.failed;
    for (size_t at = 0; !is && at < search.found.len;) {
        const char *text = (const char *)search.found.data + at;

        is = ht_ref_equal(ht_find(node, text), ref);
        at += strlen(text) + 1;
    }
    hti_bytes_fini(&search.found);
    return is;
}

bool hts_kv_has_system_service(const ht_reply *described)
{
    ht_reader reader = ht_reader_reply(described);
    Hardtack__Admin__Description *description = (void *)ht_read_message(
        &reader, &hardtack__admin__description__descriptor);
    bool has = description == NULL
                   ? described->err != HT_ENOPROC
                   : description->error[0] != '\0' ||
                         hti_begins(description->service, HTI_SYSTEM_PREFIX);

    if (description != NULL) {
        protobuf_c_message_free_unpacked(&description->base, NULL);
    }
    return has;
}
