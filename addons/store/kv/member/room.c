/* SPDX-License-Identifier: Apache-2.0 */
/* room.c - enforces the size limits of the key-value store on its leader.  It
 * books space for each accepted write until the write has been applied or has
 * failed, and decides when the store counts as full.  room.h describes the
 * rules. */
#include "addons/store/kv/member/room.h"

#include <inttypes.h>
#include <sys/param.h>

#include "addons/store/kv/request/system_keys.h"
#include "addons/store/kv/state/growth.h"

#define SMALL_KEY_BYTES 512u

static uint64_t reserve_of(const struct hts_kv_room *room)
{
    uint64_t part = room->bytes_max / 16;

    return part > HTI_KV_RESERVE_BYTES_MIN ? part : HTI_KV_RESERVE_BYTES_MIN;
}

/* Returns whether used <= max + reserve, without computing the sum, which could
 * overflow. */
static bool is_within(uint64_t used, uint64_t max, uint64_t reserve)
{
    return used <= reserve || used - reserve <= max;
}

/* Returns whether the store has room for `more` bytes.  Depending on its
 * purpose, a write may also use some or all of the reserve, which is extra
 * space beyond the size limit.  Less important writes get a smaller share, so
 * that some is left for more important ones. */
static bool fits(const struct hts_kv_room *room,
                 const struct hts_kv *kv,
                 enum hts_kv_purpose purpose,
                 uint64_t more)
{
    static const unsigned quarters[] = {[HTI_KV_FOR_DATA] = 0,
                                        [HTI_KV_FOR_CLEANUP] = 1,
                                        [HTI_KV_FOR_NAMES] = 2,
                                        [HTI_KV_FOR_SHARDS] = 4};
    uint64_t system_bytes = kv->map.system_bytes;
    uint64_t data = hts_kv_bytes(kv) - system_bytes;

    /* Ordinary data can be far above the limit if the operator has lowered it.
     * Do not let that excess use up the reserve for system keys. */
    if (purpose >= HTI_KV_FOR_NAMES) {
        data = MIN(data, room->bytes_max);
    }
    return is_within(data + system_bytes + room->booked.bytes + more,
                     room->bytes_max, reserve_of(room) / 4 * quarters[purpose]);
}

/* Returns whether a write may be credited with the space that it deletes.  Two
 * transactions in progress could both count on deleting the same key, which
 * would let the store grow without bound.  Once the store has exceeded its
 * limit by more than the reserve, we therefore allow only one such write at a
 * time. */
static bool may_trade(const struct hts_kv_room *room, const struct hts_kv *kv)
{
    return room->booked.trades == 0 ||
           is_within(hts_kv_bytes(kv), room->bytes_max, reserve_of(room));
}

/* Estimates how much a command would grow the store, and records that in
 * `booking`.  If it does not fit, writes a refusal and returns false. */
static bool book_bytes(struct hts_kv_room *room,
                       struct hts_kv *kv,
                       const Command *command,
                       struct hts_kv_booking *booking)
{
    struct hts_kv_growth growth = hts_kv_growth_of(NULL, command);
    uint64_t used = hts_kv_bytes(kv) + room->booked.bytes;
    int64_t bytes = growth.bytes;

    /* The estimate above treats every key as new.  Refine it by looking up the
     * keys only if the store would be more than half full. */
    if (bytes > 0 && used + (uint64_t)bytes > room->bytes_max / 2) {
        growth = hts_kv_growth_of(kv, command);
        booking->trades = growth.bytes < growth.bytes_if_none_left &&
                          growth.bytes_if_none_left > 0 && may_trade(room, kv);
        bytes = booking->trades ? growth.bytes : growth.bytes_if_none_left;
    }
    booking->bytes = bytes > 0 ? (uint64_t)bytes : 0;
    if (bytes <= 0 || fits(room, kv, growth.purpose, booking->bytes)) {
        return true;
    }
    return hts_kv_refuse(&kv->answer, HTI_KV_FULL,
                         "the store holds %" PRIu64 " of %" PRIu64
                         " bytes of memory, and this needs %" PRIu64 " more",
                         used, room->bytes_max, booking->bytes);
}

static bool book_lease(const struct hts_kv_room *room,
                       struct hts_kv *kv,
                       const LeaseGrantRequest *grant,
                       struct hts_kv_booking *booking)
{
    uint64_t count = kv->leases.count + room->booked.leases;
    bool is_system = grant->request != NULL &&
                     hti_begins(grant->request->client, HTI_KV_LEASE_CLIENT);

    booking->leases = 1;
    return count < room->leases_max + (is_system ? HTI_KV_RESERVE_LEASES : 0) ||
           hts_kv_refuse(&kv->answer, HTI_KV_FULL,
                         "there are %" PRIu64 " leases, as many as may be",
                         count);
}

bool hts_kv_room_book(struct hts_kv_room *room,
                      struct hts_kv *kv,
                      const Command *command,
                      struct hts_kv_booking *ret_booking)
{
    struct hts_kv_booking booking = {};
    bool accepted = command->op_case == HARDTACK__KVLOG__COMMAND__OP_GRANT
                        ? book_lease(room, kv, command->grant, &booking)
                        : book_bytes(room, kv, command, &booking);

    /* Let a retry of an already applied request through even if it does not
     * fit.  Refusing it as "full" would wrongly tell the caller that it had no
     * effect. */
    if (!accepted && !hts_kv_is_repeated(kv, command)) {
        /* Cap the recorded size, because refusing a write that is huge for this
         * store does not mean that the store is full. */
        if (booking.bytes > 0) {
            room->refused_bytes = MIN(booking.bytes, room->bytes_max / 4);
        }
        return false;
    }
    *ret_booking = accepted ? booking : (struct hts_kv_booking){};
    room->booked.bytes += ret_booking->bytes;
    room->booked.leases += ret_booking->leases;
    room->booked.trades += ret_booking->trades;
    return true;
}

void hts_kv_room_release(struct hts_kv_room *room,
                         const struct hts_kv_booking *booking)
{
    room->booked.bytes -= booking->bytes;
    room->booked.leases -= booking->leases;
    room->booked.trades -= booking->trades;
}

bool hts_kv_room_update(struct hts_kv_room *room, const struct hts_kv *kv)
{
    bool was = room->full;
    uint64_t bytes = hts_kv_bytes(kv) + (was ? room->bytes_max / 100 : 0);
    uint64_t leases = kv->leases.count + (was ? room->leases_max / 100 : 0);
    uint64_t wanted = room->refused_bytes > SMALL_KEY_BYTES
                          ? room->refused_bytes
                          : SMALL_KEY_BYTES;

    room->full = bytes + wanted > room->bytes_max || leases >= room->leases_max;
    if (!room->full && room->booked.bytes == 0) {
        room->refused_bytes = 0;
    }
    return room->full != was;
}
