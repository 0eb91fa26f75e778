/* SPDX-License-Identifier: Apache-2.0 */
/* flood.c - decides whether a receiver that is far behind accepts another
 * message from an Erlang node.
 *
 * An Erlang process cannot be told to slow down, so a full mailbox accepts its
 * messages until it is *flooded* (hti_is_flooded()).  Casts to an entity wait
 * in the entity manager instead, which tells us when an entity is full.  The
 * manager cannot refuse these casts itself, because the sender's next ones may
 * already be in its mailbox, and would arrive after a gap.
 *
 * Even then each process has a small *allowance*, so that a flood does not end
 * the processes that send only now and then.  An allowance is renewed once the
 * receiver that it was spent on has room again, or once every receiver has.
 *
 * A process whose cast is lost gets an exit signal.  Anything else that it
 * sends to that receiver before the signal arrives is lost too; see
 * hti_erl_bar(). */
#include <hardtack/layer.h>
#include <string.h>

#include "actor/remote/erlang.h"
#include "cluster/erlang/erlang.h"

/* The allowance of one process, and of all the processes of a link. */
#define SENDER_BYTES_MAX (UINT64_C(1) << 20)
#define LINK_BYTES_MAX   (UINT64_C(64) << 20)
/* The approximate size of a message apart from its arguments. */
#define MESSAGE_BYTES 128
/* The metadata that marks a cast to an entity as checked by this file. */
#define CHECKED "hardtack.erlang"

/* ---- entities ------------------------------------------------------------ */

static struct hti_erl_key key_of(ht_bytes entity)
{
    return HTI_ERL_KEY(FULL, hti_hash_stable(entity.data, entity.len, 0), 0);
}

bool ht_entities_must_accept(ht_node *node, const ht_msg *msg)
{
    return hti_bytes_equal(ht_msg_metadata(msg), hti_bytes_of(CHECKED)) &&
           hti_rt_is_erlang(node, ht_msg_from(msg).node);
}

void ht_entities_set_full(ht_node *node, const char *name, bool is_full)
{
    const struct hti_cluster *c = hti_rt_slot(node, HTI_SLOT_CLUSTER);
    const struct hti_erl_key key = key_of(hti_bytes_of(name));

    if (c == NULL || c->erl == NULL) {
        return;
    }
    if (!is_full) {
        c->erl->full_entities -= hti_erl_take(&c->erl->table, key, NULL);
    } else if (!hti_erl_get(&c->erl->table, key, NULL)) {
        c->erl->full_entities +=
            hti_erl_put(&c->erl->table, key, "", 0) == HT_OK;
    }
}

static bool is_entity_full(struct hti_erl_cluster *erl, ht_bytes name)
{
    return erl->full_entities > 0 &&
           (hti_erl_get(&erl->table, key_of(name), NULL) ||
            hti_erl_get(&erl->table, key_of(hti_bytes_of("")), NULL));
}

/* ---- allowances ---------------------------------------------------------- */

/* Returns the sender's entry, after moving it to the front.  A new sender
 * replaces the one that has been silent longest. */
static struct hti_erl_sender *sender_of(struct hti_erl_allowance *a,
                                        uint64_t pid)
{
    struct hti_erl_sender found = {.pid = pid};
    size_t i = 0;

    while (i < HTI_ERL_SENDERS - 1 && a->senders[i].pid != pid) {
        i++;
    }
    if (a->senders[i].pid == pid) {
        found = a->senders[i];
    }
    memmove(a->senders + 1, a->senders, i * sizeof found);
    a->senders[0] = found;
    return a->senders;
}

static uint64_t receiver_of(const struct hti_view *view)
{
    return view->to_name.data != NULL ? hti_erl_name_pid(view->to_name)
                                      : view->to;
}

/* Renews the sender's allowance if it was all spent on this cast's receiver,
 * which has room again. */
static void renew(struct hti_erl_allowance *a, const struct hti_view *view)
{
    for (size_t i = 0; i < HTI_ERL_SENDERS; i++) {
        struct hti_erl_sender *sender = &a->senders[i];

        if (sender->pid == view->from && sender->bytes > 0 &&
            sender->receiver != 0 && sender->receiver == receiver_of(view)) {
            a->bytes -= sender->bytes;
            sender->bytes = 0;
        }
    }
}

/* Charges a message to its sender's allowance, or returns false if it does not
 * fit. */
static bool charge(struct hti_erl_allowance *a, const struct hti_view *view)
{
    const uint64_t bytes = MESSAGE_BYTES + view->args.len;
    const uint64_t to = receiver_of(view);
    struct hti_erl_sender *sender = sender_of(a, view->from);

    if (sender->bytes + bytes > SENDER_BYTES_MAX ||
        a->bytes + bytes > LINK_BYTES_MAX) {
        return false;
    }
    sender->receiver = sender->bytes == 0 || sender->receiver == to ? to : 0;
    sender->bytes += bytes;
    a->bytes += bytes;
    return true;
}

ht_err
hti_erl_check_flood(struct hti_link *link, struct hti_view *view, bool is_cast)
{
    struct hti_erl_allowance *allowance = &link->erl->allowance;
    struct hti_erl_cluster *erl = link->cluster->erl;
    bool is_full = false, has_room;

    if (allowance->bytes > 0 && link->flow.above == 0 &&
        erl->full_entities == 0) {
        memset(allowance, 0, sizeof *allowance);
    }
    if (is_cast && view->to_name.data != NULL) {
        view->metadata = hti_bytes_of(CHECKED);
        is_full = is_entity_full(erl, view->to_name);
    }
    has_room = !is_full && !hti_rt_is_flooded(link->cluster->node, view);
    if (has_room && is_cast && allowance->bytes > 0) {
        renew(allowance, view);
    }
    if (has_room || charge(allowance, view)) {
        view->above = &link->flow.above;
        return HT_OK;
    }
    /* Without view->above, the flooded mailbox refuses the message itself. */
    return is_full ? HT_EOVERLOAD : HT_OK;
}
