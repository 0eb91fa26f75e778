/* SPDX-License-Identifier: Apache-2.0 */
/* wire.h - the encoding of the messages between the members of a Raft group.
 *
 * Each message is sent as one cast, which is an actor message without a reply.
 * It begins with a header that has these fields:
 *
 *   version   the version of this encoding
 *   kind      the type of the message, an enum hts_wire_kind
 *   group     the id of the Raft group
 *   from, to  the ids of the sending and the receiving member
 *   term      a Raft term
 *   proof     a keyed hash of the rest of the header, which shows that the
 *             sender knows the group's secret
 *
 * The fields of the message's kind follow, and all numbers are little-endian.
 * The messages of libraft, the Raft library, are encoded field by field.  There
 * are additional messages for reads, for the chunks of a snapshot, for
 * admitting new members, and for members that have lost entries.
 *
 * hts_wire_decode() is safe for any input, and returns only well-formed
 * messages: their lengths fit, their lists of members are valid, and the terms
 * of their log entries do not decrease.  Before libraft sees a message,
 * core/recv.c also checks that it makes sense in the member's present state. */
#ifndef HTI_RAFT_FORMAT_WIRE_H
#define HTI_RAFT_FORMAT_WIRE_H

#include "addons/store/raft/format/bytes.h"
#include "addons/store/raft/format/conf.h"
#include "addons/store/raft/format/entry.h"

#define HTI_WIRE_VERSION     2
#define HTI_WIRE_ENTRIES_MAX 8192
#define HTI_WIRE_PIECE_MAX   (1u << 20)
#define HTI_WIRE_PROOF_BYTES 16

enum hts_wire_kind {
    HTI_WIRE_APPEND = 1,
    HTI_WIRE_APPEND_RESULT,
    HTI_WIRE_VOTE,
    HTI_WIRE_VOTE_RESULT,
    HTI_WIRE_TIMEOUT_NOW,
    HTI_WIRE_READ,      /* does the leader of this term still lead? */
    HTI_WIRE_READ_ACK,  /* yes, no later term is known */
    HTI_WIRE_PIECE,     /* of a snapshot's file */
    HTI_WIRE_PIECE_ACK, /* everything up to offset has arrived */
    HTI_WIRE_HELLO,     /* who are you? (to is 0); contains the secret */
    HTI_WIRE_HELLO_ACK, /* the answer is in from and group */
    HTI_WIRE_REMOVED,   /* you were removed from the group */
    HTI_WIRE_LEAVE,     /* please remove me from the group */
    /* Releases before 0.5.0 drop the next two as unreadable. */
    HTI_WIRE_PROBE, /* do you still have this entry, which you acknowledged? */
    HTI_WIRE_LOST,  /* I have lost entries, and take no part any more */
};

struct hts_wire {
    enum hts_wire_kind kind;
    uint64_t group; /* 0: in no group yet */
    uint64_t from;
    uint64_t to; /* 0: whichever member is there */
    uint64_t term;
    uint8_t proof[HTI_WIRE_PROOF_BYTES];
    union {
        struct {
            uint64_t prev_index;
            uint64_t prev_term;
            uint64_t commit;
            /* When decoded, points into the message. */
            uint32_t count;
            const uint8_t *entries; /* one after another, encoded */
            size_t entries_len;
        } append;
        struct {
            uint64_t rejected;
            uint64_t last_index;
            uint16_t features;
            uint16_t capacity;
        } append_result;
        struct {
            uint64_t candidate;
            uint64_t last_index;
            uint64_t last_term;
            bool disrupt;
            bool pre;
        } vote;
        struct {
            bool granted;
            bool pre;
            uint16_t features;
            uint16_t capacity;
        } vote_result;
        struct {
            uint64_t last_index;
            uint64_t last_term;
        } timeout_now;
        struct {
            uint64_t index;
            uint64_t term; /* 0: the leader does not know it any more */
        } probe;
        struct {
            uint64_t round;
        } read;
        struct {
            uint64_t index; /* the snapshot's */
            uint64_t size;  /* the file's */
            uint64_t offset;
            ht_bytes data; /* borrowed */
            /* In an ack, offset is the bytes received, and there is no data. */
        } piece;
        struct {
            uint8_t secret[HTI_SECRET_BYTES];
        } hello;
    } u;
};

/* Adds, or checks, the proof that the sender knows the group's secret; it
 * covers the rest of the head.  A secret of zeros is never proved. */
void hts_wire_prove(struct hts_wire *wire,
                    const uint8_t secret[HTI_SECRET_BYTES]);
bool hts_wire_is_proven(const struct hts_wire *wire,
                        const uint8_t secret[HTI_SECRET_BYTES]);

/* Reads the entries of an append one by one. */
struct hts_wire_entry {
    uint64_t term;
    uint8_t type;
    ht_bytes data; /* borrowed */
};
#define HTI_WIRE_ENTRY_HEAD 13
void hts_wire_put_entry(struct hti_bytes *buf, const struct hts_entry *entry);
bool hts_wire_next_entry(struct hti_cursor *buf,
                         struct hts_wire_entry *ret_entry);

/* Appends the message to buf; check buf->failed for lack of memory. */
void hts_wire_encode(struct hti_bytes *buf, const struct hts_wire *wire);
/* HT_EPROTO: the bytes are not a valid message.  The result points into
 * bytes. */
HT_MUSTUSE ht_err hts_wire_decode(ht_bytes bytes, struct hts_wire *ret_wire);

#endif /* HTI_RAFT_FORMAT_WIRE_H */
