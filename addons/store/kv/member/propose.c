/* SPDX-License-Identifier: Apache-2.0 */
/* propose.c - proposes commands to Raft on the leader of the key-value store.
 * The commands of clients are stamped with the logical time by which leases and
 * keys expire (clock.h).  When nobody writes, the leader proposes ticks, which
 * are commands that only advance that time. */
#include <hardtack/layer.h>
#include <string.h>

#include "addons/store/kv/member/member.h"
#include "addons/store/kv/member/revisions.h"
#include "addons/store/kv/request/limits.h"
#include "proto/pb.h"

#define COMMAND(field) HARDTACK__KVLOG__COMMAND__OP_##field

static void on_ticked(void *arg, ht_err, ht_bytes, uint64_t)
{
    struct hts_kv_member *member = arg;

    member->ticking = false;
    hts_kv_member_schedule_tick(member);
}

uint64_t hts_kv_member_now(const struct hts_kv_member *member)
{
    /* Raft starts accepting proposals shortly before it tells us that we are
     * the leader.  Until then, we let the time stand still, which is always
     * safe. */
    return member->leads
               ? hts_kv_clock_now(&member->clock,
                                  ht_now_ms(ht_actor_node(member->self)))
               : member->kv->time_ms;
}

ht_err hts_kv_member_propose(struct hts_kv_member *member,
                             ht_bytes bytes,
                             uint64_t now_ms,
                             ht_raft_done_fn done,
                             void *arg)
{
    struct hti_bytes *buf = &member->kv->answer;
    uint8_t *at;

    buf->len = 0;
    at = hti_bytes_add(buf, bytes.len + 11);
    if (at == NULL) {
        return HT_ENOMEM;
    }
    memcpy(at, bytes.data, bytes.len);
    /* Append the time field.  In protobuf, the last occurrence of a field wins,
     * so ours overrides any time that the caller put in `bytes`. */
    at = hti_pb_put_uint(at + bytes.len, HTI_PB_KEY(1, HTI_PB_VARINT), now_ms);
    buf->len = (size_t)(at - buf->data);
    return member->log_ops->propose(member->log,
                                    (ht_bytes){buf->data, buf->len}, done, arg);
}

/* Packs the command that the leader should propose next on its own, and returns
 * its length.  This is Found, a group's first command, if the group is new.
 * Otherwise it is a tick, which only advances the store's time. */
static size_t make_tick(const struct hts_kv_member *member, uint8_t bytes[64])
{
    Hardtack__Kvlog__Tick tick = HARDTACK__KVLOG__TICK__INIT;
    Command command = HARDTACK__KVLOG__COMMAND__INIT;
    Found found = HARDTACK__KVLOG__FOUND__INIT;

    command.op_case = COMMAND(TICK);
    command.tick = &tick;
    found.group = member->log_ops->group_id(member->log);
    if (member->kv->group != found.group) {
        found.revision = hts_kv_revision_after(member->kv->revision,
                                               ht_wall_ms(member->node));
        command.op_case = COMMAND(FOUND);
        command.found = &found;
    }
    return hardtack__kvlog__command__pack(&command, bytes);
}

/* Returns the store time at which the next tick or Found command is due, or
 * UINT64_MAX if none is. */
static uint64_t tick_ms(const struct hts_kv_member *member)
{
    if (member->kv->group == member->log_ops->group_id(member->log)) {
        return hts_kv_tick_ms(member->kv);
    }
    return member->held ? UINT64_MAX : 0;
}

void hts_kv_member_set_timer(struct hts_kv_member *member,
                             ht_timer_id *timer,
                             uint64_t delay_ms)
{
    uint32_t delay =
        delay_ms < HTI_KV_TTL_MAX ? (uint32_t)delay_ms : HTI_KV_TTL_MAX;

    if (timer->id != 0) {
        (void)ht_timer_cancel(member->self, *timer);
    }
    if (ht_timer_start(member->self, delay, 0, NULL, timer) != HT_OK) {
        timer->id = 0;
    }
}

void hts_kv_member_schedule_tick(struct hts_kv_member *member)
{
    uint64_t due = tick_ms(member);
    uint64_t now;

    if (!member->leads || member->ticking || due == UINT64_MAX ||
        (member->due_timer.id != 0 && member->due_ms <= due)) {
        return;
    }
    now = hts_kv_member_now(member);
    member->due_ms = due;
    hts_kv_member_set_timer(member, &member->due_timer,
                            due > now ? due - now : 0);
}

void hts_kv_member_propose_tick(struct hts_kv_member *member)
{
    uint64_t now = hts_kv_member_now(member);
    uint8_t tick[64];

    member->due_timer.id = 0;
    if (!member->leads || tick_ms(member) > now) {
        hts_kv_member_schedule_tick(member);
        return;
    }
    member->ticking =
        hts_kv_member_propose(member, (ht_bytes){tick, make_tick(member, tick)},
                              now, on_ticked, member) == HT_OK;
    if (!member->ticking) {
        /* Raft's queue is full, or we are no longer the leader.  Try again in a
         * second. */
        member->due_ms = now + 1000;
        hts_kv_member_set_timer(member, &member->due_timer, 1000);
    }
}
