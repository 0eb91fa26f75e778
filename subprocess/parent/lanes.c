/* SPDX-License-Identifier: Apache-2.0 */
/* lanes.c - flow control for the messages that a subprocess sends.
 *
 * The sender has been told that its message was accepted before the parent
 * finds the target full.  So the parent keeps the message, and opens a *lane*
 * for the target.  While the lane exists, the subprocess refuses further
 * messages for that target with HT_EBUSY, and those that were under way queue
 * up in the lane. Other targets are not held up.
 *
 * A local mailbox takes the messages above its limits, as it does for a peer,
 * so its lane stays empty and only marks the pause. */
#include <stdlib.h>

#include "actor/lifecycle/slot.h"
#include "subprocess/parent/state.h"

/* A process that ignores the pause loses casts beyond these limits, which apply
 * to all its lanes together, and to what a mailbox has above its own limits. */
#define EXCESS_BYTES_MAX    ((size_t)64 << 20)
#define EXCESS_MESSAGES_MAX (1u << 19)

struct parked {
    STAILQ_ENTRY(parked) entry;
    uint64_t sender;
    uint64_t since_ms;
    size_t size;
    uint8_t bytes[];
};

struct hti_lane {
    UT_hash_handle hh;
    ht_ref to;
    STAILQ_HEAD(, parked) records;
};

static void tell(struct hti_relay *relay, uint16_t kind, ht_ref to)
{
    (void)hti_wire_send(&relay->wire,
                        &(struct hti_record){.kind = kind, .to = to});
}

static struct hti_lane *find(const struct hti_relay *relay, ht_ref to)
{
    struct hti_lane *lane;

    HASH_FIND(hh, relay->lanes, &to, sizeof(to), lane);
    return lane;
}

/* Returns NULL if memory is short, which ends the process. */
static struct hti_lane *open_lane(struct hti_relay *relay, ht_ref to)
{
    struct hti_lane *lane = find(relay, to);

    if (lane != NULL) {
        return lane;
    }
    lane = calloc(1, sizeof(*lane));
    if (lane != NULL) {
        lane->to = to;
        STAILQ_INIT(&lane->records);
        HASH_ADD(hh, relay->lanes, to, sizeof(to), lane);
    }
    if (lane == NULL || !hti_in_table(&lane->hh)) {
        free(lane);
        return NULL;
    }
    tell(relay, HTI_RECORD_FULL, to);
    relay->pause_ms = 0;
    hti_relay_poke(relay);
    return lane;
}

static void park(struct hti_relay *relay,
                 struct hti_lane *lane,
                 const struct hti_record *record)
{
    size_t size = hti_record_size(record, NULL, 0);
    bool is_over = relay->lanes_bytes > EXCESS_BYTES_MAX;
    struct parked *parked;

    if (is_over && record->kind == HTI_RECORD_CAST) {
        relay->node->dropped++;
        return;
    }
    parked = lane != NULL && relay->lanes_bytes <= HTI_WIRE_BYTES_MAX
                 ? malloc(sizeof(*parked) + size)
                 : NULL;
    if (parked == NULL) {
        hti_wire_break(&relay->wire, HT_EOVERLOAD,
                       "too many of its messages wait for other nodes");
        return;
    }
    parked->sender = record->kind == HTI_RECORD_ENDED ? 0 : record->pid;
    parked->since_ms = ht_now_ms(relay->node);
    parked->size = size;
    hti_record_write(parked->bytes, record, NULL, 0);
    STAILQ_INSERT_TAIL(&lane->records, parked, entry);
    relay->lanes_bytes += size;
}

void hti_lane_pass(struct hti_relay *relay,
                   ht_ref to,
                   const struct hti_record *record)
{
    struct hti_lane *lane = relay->lanes != NULL ? find(relay, to) : NULL;

    if (lane != NULL && !STAILQ_EMPTY(&lane->records)) {
        park(relay, lane, record);
    } else if (hti_relay_carry_out(relay, record, false) == HT_EBUSY) {
        park(relay, open_lane(relay, to), record);
    }
}

bool hti_lane_delay_end(struct hti_relay *relay,
                        const struct hti_record *record)
{
    const struct parked *parked;

    for (struct hti_lane *lane = relay->lanes; lane != NULL;
         lane = lane->hh.next) {
        STAILQ_FOREACH (parked, &lane->records, entry) {
            if (parked->sender == record->pid) {
                park(relay, lane, record);
                return true;
            }
        }
    }
    return false;
}

ht_ref hti_lane_of(struct hti_relay *relay, const struct hti_record *record)
{
    ht_ref to = record->to;

    if (to.pid == 0 && record->name.data != NULL) {
        to.pid = hti_rt_name_on(relay->node, to.node, record->name);
    }
    return to;
}

/* ---- local mailboxes ---------------------------------------------------- */

static bool is_flooded(const ht_actor *a)
{
    uint64_t load = a->load;

    return HTI_LOAD_MESSAGES(load) > a->messages_max + EXCESS_MESSAGES_MAX ||
           HTI_LOAD_BYTES(load) > a->bytes_max + EXCESS_BYTES_MAX;
}

static ht_err put(ht_node *node, uint64_t pid, ht_msg *msg, bool *ret_full)
{
    ht_actor *a = hti_actor_find(node, pid);

    if (a == NULL) {
        return HT_ENOPROC;
    }
    if (is_flooded(a)) {
        hti_count_dropped(a);
        return HT_EOVERLOAD;
    }
    return hti_mailbox_take(a, pid, msg, ret_full);
}

ht_err hti_lane_put(struct hti_relay *relay,
                    const struct hti_record *record,
                    ht_msg *msg)
{
    ht_node *node = relay->node;
    bool full = false, is_entity;
    ht_bytes name = record->name;
    ht_err err = put(node, record->to.pid, msg, &full);

    if (err == HT_ENOPROC) {
        err = put(node,
                  name.data != NULL
                      ? hti_receiver_of(node, name, &is_entity)
                      : hti_successor_of(node, record->to.pid, name),
                  msg, &full);
    }
    if (err == HT_OK && full) {
        (void)open_lane(relay, record->to);
    }
    return err;
}

/* ---- trying again ------------------------------------------------------- */

static bool has_room(ht_node *node, ht_ref to)
{
    const ht_actor *a;

    if (!hti_is_local(node, to)) {
        return true;
    }
    a = hti_actor_find(node, to.pid);
    if (a == NULL || (a->control & HTI_CONTROL_DRAIN) != 0) {
        a = hti_actor_find(node, hti_successor_of(node, to.pid, (ht_bytes){0}));
    }
    return a == NULL || !hti_is_half_full(a, a->load);
}

static void unpark(struct hti_relay *relay, struct hti_lane *lane)
{
    struct parked *parked = STAILQ_FIRST(&lane->records);

    STAILQ_REMOVE_HEAD(&lane->records, entry);
    relay->lanes_bytes -= parked->size;
    free(parked);
}

/* Returns false if the record must wait longer.  A call that has waited has
 * less time left, and is dropped if its caller has given up. */
static bool retry(struct hti_relay *relay, const struct parked *parked)
{
    uint64_t waited_ms = ht_now_ms(relay->node) - parked->since_ms;
    struct hti_record record;

    (void)hti_record_read(parked->bytes, &record);
    if (record.kind == HTI_RECORD_CALL && record.number != HT_INFINITE) {
        if (waited_ms >= record.number) {
            return true;
        }
        record.number -= (uint32_t)waited_ms;
    }
    return hti_relay_carry_out(relay, &record, true) != HT_EBUSY;
}

static void close_lane(struct hti_relay *relay, struct hti_lane *lane)
{
    tell(relay, HTI_RECORD_WRITABLE, lane->to);
    HASH_DEL(relay->lanes, lane);
    free(lane);
}

bool hti_lanes_retry(struct hti_relay *relay)
{
    struct hti_lane *lane, *next;
    bool moved = false;

    HASH_ITER(hh, relay->lanes, lane, next)
    {
        while (!STAILQ_EMPTY(&lane->records) &&
               retry(relay, STAILQ_FIRST(&lane->records))) {
            unpark(relay, lane);
            moved = true;
        }
        if (STAILQ_EMPTY(&lane->records) && has_room(relay->node, lane->to)) {
            close_lane(relay, lane);
            moved = true;
        }
    }
    return moved;
}

void hti_lanes_end(struct hti_relay *relay)
{
    struct hti_lane *lane, *next;

    HASH_ITER(hh, relay->lanes, lane, next)
    {
        while (!STAILQ_EMPTY(&lane->records)) {
            relay->node->dropped++;
            unpark(relay, lane);
        }
        close_lane(relay, lane);
    }
}
