/* SPDX-License-Identifier: Apache-2.0 */
/* wire.h - the encoding of the messages between the members of a Raft group.
 *
 * Each message is sent as one cast, which is an actor message without a reply.
 * It starts with a header that has these fields:
 *
 *   version   the version of this encoding
 *   kind      the type of the message, an enum hts_wire_kind
 *   group     the id of the Raft group
 *   from, to  the ids of the sending and the receiving member
 *   term      a Raft term
 *   proof     a keyed hash of the fields from kind to term, which shows that
 *             the sender knows the group's secret
 *
 * The header is followed by fields that depend on the kind.  All integers are
 * little-endian.  The messages of libraft, the Raft library, are encoded field
 * by field.  We add messages of our own for reads, for the chunks (*pieces*) of
 * a snapshot, for admitting new members, and for members that have lost
 * entries.
 *
 * hts_wire_decode() is safe to call on any input, and returns only well-formed
 * messages: their lengths are consistent, their member lists are valid, and the
 * terms of their log entries do not decrease.  Before a message reaches
 * libraft, core/recv.c also checks that it makes sense in the member's current
 * state. */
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
    HTI_WIRE_READ,      /* leader asks whether its term is still the latest */
    HTI_WIRE_READ_ACK,  /* confirms that no later term is known */
    HTI_WIRE_PIECE,     /* a chunk of a snapshot file */
    HTI_WIRE_PIECE_ACK, /* the snapshot has arrived up to `offset` */
    /* Asks a member to identify itself.  It carries the group's secret, and
     * `to` is 0. */
    HTI_WIRE_HELLO,
    HTI_WIRE_HELLO_ACK, /* identifies the member in `from` and `group` */
    HTI_WIRE_REMOVED,   /* tells a member that it has been removed */
    HTI_WIRE_LEAVE,     /* the sender asks to be removed from the group */

    /* Asks whether a member still has an entry that it has acknowledged. */
    HTI_WIRE_PROBE,
    /* The sender has lost entries, and no longer participates in the group. */
    HTI_WIRE_LOST,
};

/* A decoded message.  `kind` selects the member of the union. */
struct hts_wire {
    enum hts_wire_kind kind;
    uint64_t group; /* 0 if the sender is not in a group yet */
    uint64_t from;
    uint64_t to; /* 0 addresses whichever member runs on the node */
    uint64_t term;
    uint8_t proof[HTI_WIRE_PROOF_BYTES];
    union {
        struct {
            uint64_t prev_index;
            uint64_t prev_term;
            uint64_t commit;
            /* After decoding, `entries` points into the received message. */
            uint32_t count;
            const uint8_t *entries; /* `count` encoded entries, back to back */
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
            /* The entry's term; 0 if the leader no longer knows it. */
            uint64_t term;
        } probe;
        struct {
            uint64_t round;
        } read;
        struct {
            uint64_t index; /* index of the snapshot's last entry */
            uint64_t size;  /* size of the whole snapshot file */
            uint64_t offset;
            ht_bytes data; /* not owned by this struct */
            /* An acknowledgement has no data, and its `offset` is the number of
             * bytes received. */
        } piece;
        struct {
            uint8_t secret[HTI_SECRET_BYTES];
        } hello;
    } u;
};

/* hts_wire_prove() fills in wire->proof, a keyed hash of the header that shows
 * that the sender knows the group's secret.  hts_wire_is_proven() verifies it,
 * and always returns false if the secret is all zeros. */
void hts_wire_prove(struct hts_wire *wire,
                    const uint8_t secret[HTI_SECRET_BYTES]);
bool hts_wire_is_proven(const struct hts_wire *wire,
                        const uint8_t secret[HTI_SECRET_BYTES]);

/* One log entry of an HTI_WIRE_APPEND message, as returned by
 * hts_wire_next_entry(). */
struct hts_wire_entry {
    uint64_t term;
    uint8_t type;
    ht_bytes data; /* points into the message */
};
#define HTI_WIRE_ENTRY_HEAD 13
void hts_wire_put_entry(struct hti_bytes *buf, const struct hts_entry *entry);
bool hts_wire_next_entry(struct hti_cursor *buf,
                         struct hts_wire_entry *ret_entry);

/* Encodes a message and appends it to `buf`.  Sets buf->failed if out of
 * memory. */
void hts_wire_encode(struct hti_bytes *buf, const struct hts_wire *wire);
/* Decodes and validates a message, returning HT_EPROTO if it is malformed.  The
 * result contains pointers into `bytes`. */
HT_MUSTUSE ht_err hts_wire_decode(ht_bytes bytes, struct hts_wire *ret_wire);

#endif /* HTI_RAFT_FORMAT_WIRE_H */
