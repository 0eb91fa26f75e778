/* SPDX-License-Identifier: Apache-2.0 */
#include "node/admin/address.h"

#include <hardtack.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/admin/admin.pb-c.h"

/* Returns the request's `target` field, or the request itself if it is a
 * Target.  Returns NULL if the request has no target. */
static Hardtack__Admin__Target *target_of(ProtobufCMessage *request)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(request->descriptor,
                                                        "target");
    void *target = NULL;

    if (request->descriptor == &hardtack__admin__target__descriptor) {
        return (void *)request;
    }
    if (field != NULL &&
        field->descriptor == &hardtack__admin__target__descriptor) {
        memcpy(&target, (char *)request + field->offset, sizeof(target));
    }
    return target;
}

/* Sets the target's node and name.  `name` must point into target->name, which
 * is shortened in place.  Returns false if out of memory. */
static bool split_target(Hardtack__Admin__Target *target,
                         const char *node_name,
                         const char *name,
                         size_t name_len)
{
    char *copy = strdup(node_name);

    if (copy == NULL) {
        return false;
    }
    if (target->node != protobuf_c_empty_string) {
        free(target->node);
    }
    target->node = copy;
    memmove(target->name, name, name_len);
    target->name[name_len] = '\0';
    return true;
}

/* The state of a search for a peer by its short name (the NODE in NODE@HOST).
 * Unlike ht_target_resolve(), this search includes Erlang nodes and nodes with
 * restricted rights, since the operator has explicitly asked for the node. */
struct search {
    const char *name; /* not NUL-terminated */
    size_t len;
    unsigned found;
    char node[sizeof(((ht_target *)0)->node)];
};

static void match_short_name(const ht_peer_info *peer, void *arg)
{
    struct search *search = arg;

    if (!peer->hidden && strcmp(peer->state, "ready") == 0 &&
        strncmp(peer->name, search->name, search->len) == 0 &&
        peer->name[search->len] == '@' &&
        strcmp(peer->name, search->node) != 0) {
        (void)snprintf(search->node, sizeof(search->node), "%s", peer->name);
        search->found++;
    }
}

/* Tries each address form on target->name, and splits the name if one matches.
 * NODE:NAME matches only if exactly one connected peer has that short name.
 * Returns false if out of memory. */
static bool expand_address(ht_node *node, Hardtack__Admin__Target *target)
{
    const char *text = target->name, *colon = strchr(text, ':');
    struct search search = {.name = text, .len = strcspn(text, ":")};
    ht_target meant;

    if (ht_target_resolve(node, &meant, text) != NULL) {
        return true;
    }
    if (meant.kind == HT_TARGET_NODE) {
        return split_target(target, meant.node, meant.name, strlen(meant.name));
    }
    if (meant.kind != HT_TARGET_NAME || strchr(text, '/') != NULL ||
        !ht_ref_is_none(ht_target_find(node, &meant))) {
        return true;
    }
    if (colon != NULL && colon[1] != '\0') {
        ht_peer_each(node, match_short_name, &search);
    }
    return search.found != 1 ||
           split_target(target, search.node, colon + 1, strlen(colon + 1));
}

bool hti_admin_complete_target(ht_node *node, ProtobufCMessage *request)
{
    Hardtack__Admin__Target *target = target_of(request);

    return target == NULL || target->node[0] != '\0' ||
           strchr(target->name, ':') == NULL || expand_address(node, target);
}
