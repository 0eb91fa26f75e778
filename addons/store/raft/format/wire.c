/* SPDX-License-Identifier: Apache-2.0 */
/* wire.c - encodes and decodes the messages between the members of a Raft group
 * (wire.h).  It also computes the keyed hash by which a sender proves that it
 * knows the group's secret. */
#include "addons/store/raft/format/wire.h"

#include <sodium.h>
#include <string.h>

void hts_wire_prove(struct hts_wire *wire,
                    const uint8_t secret[HTI_SECRET_BYTES])
{
    uint8_t head[33];

    head[0] = (uint8_t)wire->kind;
    hti_put_le(head + 1, wire->group, 8);
    hti_put_le(head + 9, wire->from, 8);
    hti_put_le(head + 17, wire->to, 8);
    hti_put_le(head + 25, wire->term, 8);
    (void)crypto_generichash(wire->proof, sizeof(wire->proof), head,
                             sizeof(head), secret, HTI_SECRET_BYTES);
}

bool hts_wire_is_proven(const struct hts_wire *wire,
                        const uint8_t secret[HTI_SECRET_BYTES])
{
    struct hts_wire right = {.kind = wire->kind,
                             .group = wire->group,
                             .from = wire->from,
                             .to = wire->to,
                             .term = wire->term};

    hts_wire_prove(&right, secret);
    return !sodium_is_zero(secret, HTI_SECRET_BYTES) &&
           sodium_memcmp(right.proof, wire->proof, sizeof(right.proof)) == 0;
}

void hts_wire_put_entry(struct hti_bytes *buf, const struct hts_entry *entry)
{
    hti_put_u64(buf, entry->term);
    hti_put_u8(buf, entry->type);
    hti_put_u32(buf, (uint32_t)entry->len);
    hti_bytes_put(buf, entry->data, entry->len);
}

bool hts_wire_next_entry(struct hti_cursor *buf,
                         struct hts_wire_entry *ret_entry)
{
    struct hts_wire_entry entry = {};
    uint32_t len;

    entry.term = hti_get_u64(buf);
    entry.type = hti_get_u8(buf);
    len = hti_get_u32(buf);
    entry.data.data = hti_get_bytes(buf, len);
    entry.data.len = len;
    if (buf->failed) {
        return false;
    }
    *ret_entry = entry;
    return true;
}

static void put_u16(struct hti_bytes *buf, uint16_t value)
{
    hti_put_u8(buf, (uint8_t)value);
    hti_put_u8(buf, (uint8_t)(value >> 8));
}

static uint16_t get_u16(struct hti_cursor *buf)
{
    uint16_t low = hti_get_u8(buf);

    return (uint16_t)(low | hti_get_u8(buf) << 8);
}

static void encode_append(struct hti_bytes *buf, const struct hts_wire *wire)
{
    hti_put_u64(buf, wire->u.append.prev_index);
    hti_put_u64(buf, wire->u.append.prev_term);
    hti_put_u64(buf, wire->u.append.commit);
    hti_put_u32(buf, wire->u.append.count);
    hti_bytes_put(buf, wire->u.append.entries, wire->u.append.entries_len);
}

static void encode_result(struct hti_bytes *buf, const struct hts_wire *wire)
{
    hti_put_u64(buf, wire->u.append_result.rejected);
    hti_put_u64(buf, wire->u.append_result.last_index);
    put_u16(buf, wire->u.append_result.features);
    put_u16(buf, wire->u.append_result.capacity);
}

static void encode_vote(struct hti_bytes *buf, const struct hts_wire *wire)
{
    hti_put_u64(buf, wire->u.vote.candidate);
    hti_put_u64(buf, wire->u.vote.last_index);
    hti_put_u64(buf, wire->u.vote.last_term);
    hti_put_u8(buf, wire->u.vote.disrupt);
    hti_put_u8(buf, wire->u.vote.pre);
}

static void encode_piece(struct hti_bytes *buf, const struct hts_wire *wire)
{
    hti_put_u64(buf, wire->u.piece.index);
    hti_put_u64(buf, wire->u.piece.size);
    hti_put_u64(buf, wire->u.piece.offset);
    if (wire->kind == HTI_WIRE_PIECE) {
        hti_put_u32(buf, (uint32_t)wire->u.piece.data.len);
        hti_bytes_put(buf, wire->u.piece.data.data, wire->u.piece.data.len);
    }
}

void hts_wire_encode(struct hti_bytes *buf, const struct hts_wire *wire)
{
    hti_put_u8(buf, HTI_WIRE_VERSION);
    hti_put_u8(buf, (uint8_t)wire->kind);
    hti_put_u64(buf, wire->group);
    hti_put_u64(buf, wire->from);
    hti_put_u64(buf, wire->to);
    hti_put_u64(buf, wire->term);
    hti_bytes_put(buf, wire->proof, sizeof(wire->proof));
    switch (wire->kind) {
    case HTI_WIRE_APPEND:
        encode_append(buf, wire);
        break;
    case HTI_WIRE_APPEND_RESULT:
        encode_result(buf, wire);
        break;
    case HTI_WIRE_VOTE:
        encode_vote(buf, wire);
        break;
    case HTI_WIRE_VOTE_RESULT:
        hti_put_u8(buf, wire->u.vote_result.granted);
        hti_put_u8(buf, wire->u.vote_result.pre);
        put_u16(buf, wire->u.vote_result.features);
        put_u16(buf, wire->u.vote_result.capacity);
        break;
    case HTI_WIRE_TIMEOUT_NOW:
        hti_put_u64(buf, wire->u.timeout_now.last_index);
        hti_put_u64(buf, wire->u.timeout_now.last_term);
        break;
    case HTI_WIRE_READ:
    case HTI_WIRE_READ_ACK:
        hti_put_u64(buf, wire->u.read.round);
        break;
    case HTI_WIRE_PIECE:
    case HTI_WIRE_PIECE_ACK:
        encode_piece(buf, wire);
        break;
    case HTI_WIRE_PROBE:
        hti_put_u64(buf, wire->u.probe.index);
        hti_put_u64(buf, wire->u.probe.term);
        break;
    case HTI_WIRE_HELLO:
        hti_bytes_put(buf, wire->u.hello.secret, HTI_SECRET_BYTES);
        break;
    case HTI_WIRE_HELLO_ACK:
    case HTI_WIRE_REMOVED:
    case HTI_WIRE_LEAVE:
    case HTI_WIRE_LOST:
        break;
    }
}

/* Returns whether the entries of an append message are well formed: they must
 * be complete, their terms must not decrease, any configurations must be valid,
 * and the very first entry of the log must be a configuration. */
static bool entries_valid(const struct hts_wire *wire)
{
    struct hti_cursor buf = {.data = wire->u.append.entries,
                             .len = wire->u.append.entries_len};
    uint64_t term = wire->u.append.prev_term;

    for (uint32_t i = 0; i < wire->u.append.count; i++) {
        struct hts_wire_entry entry;

        if (!hts_wire_next_entry(&buf, &entry) || entry.term == 0 ||
            entry.term < term || entry.term > wire->term ||
            entry.type < HTI_ENTRY_COMMAND || entry.type > HTI_ENTRY_CHANGE) {
            return false;
        }
        if (wire->u.append.prev_index == 0 && i == 0 &&
            entry.type != HTI_ENTRY_CHANGE) {
            return false;
        }
        /* Commands and barriers must be long enough for their 8-byte
         * timestamp. */
        if (entry.type == HTI_ENTRY_CHANGE
                ? !hts_conf_valid(entry.data.data, entry.data.len)
                : entry.data.len < 8) {
            return false;
        }
        term = entry.term;
    }
    return buf.at == buf.len;
}

static bool decode_append(struct hti_cursor *buf, struct hts_wire *wire)
{
    wire->u.append.prev_index = hti_get_u64(buf);
    wire->u.append.prev_term = hti_get_u64(buf);
    wire->u.append.commit = hti_get_u64(buf);
    wire->u.append.count = hti_get_u32(buf);
    if (buf->failed || wire->u.append.count > HTI_WIRE_ENTRIES_MAX ||
        wire->u.append.prev_index > HTI_NUMBER_MAX ||
        (wire->u.append.prev_index == 0) != (wire->u.append.prev_term == 0) ||
        wire->u.append.prev_term > wire->term) {
        return false;
    }
    wire->u.append.entries_len = buf->len - buf->at;
    wire->u.append.entries = hti_get_bytes(buf, wire->u.append.entries_len);
    return entries_valid(wire);
}

static void decode_result(struct hti_cursor *buf, struct hts_wire *wire)
{
    wire->u.append_result.rejected = hti_get_u64(buf);
    wire->u.append_result.last_index = hti_get_u64(buf);
    wire->u.append_result.features = get_u16(buf);
    wire->u.append_result.capacity = get_u16(buf);
}

static void decode_vote(struct hti_cursor *buf, struct hts_wire *wire)
{
    wire->u.vote.candidate = hti_get_u64(buf);
    wire->u.vote.last_index = hti_get_u64(buf);
    wire->u.vote.last_term = hti_get_u64(buf);
    wire->u.vote.disrupt = hti_get_u8(buf) != 0;
    wire->u.vote.pre = hti_get_u8(buf) != 0;
}

static bool decode_piece(struct hti_cursor *buf, struct hts_wire *wire)
{
    wire->u.piece.index = hti_get_u64(buf);
    wire->u.piece.size = hti_get_u64(buf);
    wire->u.piece.offset = hti_get_u64(buf);
    if (wire->kind == HTI_WIRE_PIECE) {
        uint32_t len = hti_get_u32(buf);

        wire->u.piece.data.len = len;
        wire->u.piece.data.data = hti_get_bytes(buf, len);
        return !buf->failed && len > 0 && len <= HTI_WIRE_PIECE_MAX &&
               wire->u.piece.index > 0 &&
               wire->u.piece.size <= HTI_NUMBER_MAX &&
               wire->u.piece.offset <= wire->u.piece.size &&
               len <= wire->u.piece.size - wire->u.piece.offset;
    }
    return wire->u.piece.offset <= wire->u.piece.size;
}

static void read_bytes(struct hti_cursor *buf, uint8_t *to, size_t len)
{
    const uint8_t *from = hti_get_bytes(buf, len);

    if (from != NULL) {
        memcpy(to, from, len);
    }
}

static bool decode_body(struct hti_cursor *buf, struct hts_wire *wire)
{
    switch (wire->kind) {
    case HTI_WIRE_APPEND:
        return decode_append(buf, wire);
    case HTI_WIRE_APPEND_RESULT:
        decode_result(buf, wire);
        return true;
    case HTI_WIRE_VOTE:
        decode_vote(buf, wire);
        return wire->u.vote.candidate == wire->from &&
               wire->u.vote.last_term <= wire->term;
    case HTI_WIRE_VOTE_RESULT:
        wire->u.vote_result.granted = hti_get_u8(buf) != 0;
        wire->u.vote_result.pre = hti_get_u8(buf) != 0;
        wire->u.vote_result.features = get_u16(buf);
        wire->u.vote_result.capacity = get_u16(buf);
        return true;
    case HTI_WIRE_TIMEOUT_NOW:
        wire->u.timeout_now.last_index = hti_get_u64(buf);
        wire->u.timeout_now.last_term = hti_get_u64(buf);
        return true;
    case HTI_WIRE_READ:
    case HTI_WIRE_READ_ACK:
        wire->u.read.round = hti_get_u64(buf);
        return true;
    case HTI_WIRE_PIECE:
    case HTI_WIRE_PIECE_ACK:
        return decode_piece(buf, wire);
    case HTI_WIRE_PROBE:
        wire->u.probe.index = hti_get_u64(buf);
        wire->u.probe.term = hti_get_u64(buf);
        return wire->u.probe.index <= HTI_NUMBER_MAX;
    case HTI_WIRE_HELLO:
        read_bytes(buf, wire->u.hello.secret, HTI_SECRET_BYTES);
        return true;
    case HTI_WIRE_HELLO_ACK:
    case HTI_WIRE_REMOVED:
    case HTI_WIRE_LEAVE:
    case HTI_WIRE_LOST:
        return true;
    }
    return false;
}

ht_err hts_wire_decode(ht_bytes bytes, struct hts_wire *ret_wire)
{
    struct hti_cursor buf = {.data = bytes.data, .len = bytes.len};
    struct hts_wire wire = {};
    uint8_t version = hti_get_u8(&buf);
    uint8_t kind = hti_get_u8(&buf);

    if (buf.failed || version != HTI_WIRE_VERSION || kind < HTI_WIRE_APPEND ||
        kind > HTI_WIRE_LOST) {
        return HT_EPROTO;
    }
    wire.kind = (enum hts_wire_kind)kind;
    wire.group = hti_get_u64(&buf);
    wire.from = hti_get_u64(&buf);
    wire.to = hti_get_u64(&buf);
    wire.term = hti_get_u64(&buf);
    read_bytes(&buf, wire.proof, sizeof(wire.proof));
    if (buf.failed || wire.from == 0 || wire.term > HTI_NUMBER_MAX ||
        !decode_body(&buf, &wire) || buf.failed || buf.at != buf.len) {
        return HT_EPROTO;
    }
    *ret_wire = wire;
    return HT_OK;
}
