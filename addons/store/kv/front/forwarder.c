/* SPDX-License-Identifier: Apache-2.0 */
/* forwarder.c - the forwarder, an actor on a member's node that stands in for
 * the holder of a global name, and the table of these actors.  See reach.h for
 * how they are used. */
#include "addons/store/kv/front/forwarder.h"

#include <hardtack/call.h>
#include <stdlib.h>

#include "base/data/table.h"

#define FORWARDERS_MAX 65536u

struct hts_kv_forwarder {
    UT_hash_handle by_target, by_ref;
    ht_ref target, ref;
};

/* ---- the forwarder actor (its state is the target's ref) ----------------- */

static ht_err on_init(ht_actor *self, void *target)
{
    ht_monitor_id monitor;

    return ht_monitor(self, *(ht_ref *)target, &monitor);
}

static ht_err handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const ht_dest to = {.ref = *(ht_ref *)ht_state(self)};
    ht_bytes args = ht_msg_args(msg);

    /* The target sees this forwarder as the sender of the messages that we pass
     * on.  If it sends something back to us, we must not bounce that back to
     * the target. */
    if (ht_ref_equal(ht_msg_from(msg), to.ref)) {
        return HT_ENOVARIANT;
    }
    (void)ht_forward(self, call, &to, ht_msg_variant(msg), args.data, args.len);
    return HT_OK;
}

/* Ends the forwarder when its target goes down.  We stop normally if the target
 * ended normally, was shut down or was drained.  Otherwise we kill
 * ourselves. */
static ht_err on_event(ht_actor *self, const ht_event *event)
{
    ht_node *node = ht_actor_node(self);

    if (event->kind != HT_EVENT_DOWN) {
        return HT_OK;
    }
    if (event->u.down.why.kind <= HT_EXIT_DRAINED) {
        (void)ht_stop(node, ht_self(self), event->u.down.why.text);
    } else {
        (void)ht_kill(node, ht_self(self));
    }
    return HT_OK;
}

static void on_terminate(ht_actor *self, const ht_exit *)
{
    free(ht_state(self));
}

static ht_err start(ht_node *node, ht_ref target, ht_ref *ret_ref)
{
    static const ht_behavior behavior = {.init = on_init,
                                         .handle = handle,
                                         .on_event = on_event,
                                         .terminate = on_terminate};
    ht_ref *state = malloc(sizeof(*state));
    const ht_actor_spec spec = {
        .behavior = &behavior, .arg = state, .system = true};
    ht_err err = HT_ENOMEM;

    if (state != NULL) {
        *state = target;
        err = ht_spawn(node, &spec, ret_ref);
    }
    if (err != HT_OK) {
        free(state);
    }
    return err;
}

/* ---- the table ----------------------------------------------------------- */

static void remove_entry(struct hts_kv_forwarders *all,
                         struct hts_kv_forwarder *entry)
{
    if (hti_in_table(&entry->by_target)) {
        HASH_DELETE(by_target, all->by_target, entry);
    }
    if (hti_in_table(&entry->by_ref)) {
        HASH_DELETE(by_ref, all->by_ref, entry);
    }
    free(entry);
}

static ht_ref add(struct hts_kv_forwarders *all, ht_actor *self, ht_ref target)
{
    struct hts_kv_forwarder *entry = calloc(1, sizeof(*entry));
    ht_monitor_id monitor;

    if (entry == NULL ||
        start(ht_actor_node(self), target, &entry->ref) != HT_OK) {
        free(entry);
        return (ht_ref){0, 0};
    }
    entry->target = target;
    HASH_ADD(by_target, all->by_target, target, sizeof(ht_ref), entry);
    HASH_ADD(by_ref, all->by_ref, ref, sizeof(ht_ref), entry);
    if (hti_in_table(&entry->by_target) && hti_in_table(&entry->by_ref) &&
        ht_monitor(self, entry->ref, &monitor) == HT_OK) {
        return entry->ref;
    }
    (void)ht_stop(ht_actor_node(self), entry->ref, NULL);
    remove_entry(all, entry);
    return (ht_ref){0, 0};
}

ht_ref hts_kv_forwarder_for(struct hts_kv_forwarders *all,
                            ht_actor *self,
                            ht_ref target)
{
    ht_node *node = ht_actor_node(self);
    struct hts_kv_forwarder *entry;

    HASH_FIND(by_target, all->by_target, &target, sizeof(target), entry);
    if (entry != NULL && ht_is_alive(node, entry->ref)) {
        return entry->ref;
    }
    if (entry != NULL) {
        remove_entry(all, entry);
    }
    return HASH_CNT(by_target, all->by_target) < FORWARDERS_MAX
               ? add(all, self, target)
               : (ht_ref){0, 0};
}

void hts_kv_forwarder_ended(struct hts_kv_forwarders *all, ht_ref ref)
{
    struct hts_kv_forwarder *entry;

    HASH_FIND(by_ref, all->by_ref, &ref, sizeof(ref), entry);
    if (entry != NULL) {
        remove_entry(all, entry);
    }
}

void hts_kv_forwarders_fini(struct hts_kv_forwarders *all)
{
    while (all->by_ref != NULL) {
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): each leaves the table */
        remove_entry(all, all->by_ref);
    }
}
