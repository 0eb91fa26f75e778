/* SPDX-License-Identifier: Apache-2.0 */
/* join.c - joins the occurrences of message fields (join.h).
 *
 * Most fields of a message are copied as they are read.  A message field that
 * is not repeated is held back instead, with a list of its occurrences, and is
 * written behind the others.  Those lists point into the input, so each byte is
 * copied once, however deep it lies. */
#include "proto/join.h"

#include <stdlib.h>

#include "proto/pb.h"

#define NO_PART SIZE_MAX

/* The content of one occurrence of a message field. */
struct part {
    ht_bytes bytes;
    size_t next; /* the index of the next occurrence, or NO_PART */
};

/* A message field with its occurrences.  The fields of a oneof share one. */
struct held {
    const void *type; /* NULL after another field of the oneof has come */
    uint32_t number, oneof;
    size_t first, last; /* indexes of parts */
    size_t len;         /* of all parts together */
};

/* Both arrays are stacks, on which each open message has a stretch.  They move
 * when they grow, so only indexes are kept. */
struct joiner {
    struct hti_join_schema schema;
    uint8_t *out; /* the place of the next byte */
    unsigned depth;
    struct part *parts;
    size_t parts_count, parts_cap;
    struct held *held;
    size_t held_count, held_cap;
};

static ht_err put_content(struct joiner *joiner, struct held message);

static struct held without_parts(struct hti_join_field field, uint32_t number)
{
    return (struct held){
        field.message_type, number, field.oneof, NO_PART, NO_PART, 0};
}

static ht_err add_part(struct joiner *joiner, struct held *to, ht_bytes bytes)
{
    const size_t index = joiner->parts_count;
    struct part *parts =
        hti_grow(joiner->parts, &joiner->parts_cap, index + 1, sizeof(*parts));

    if (parts == NULL) {
        return HT_ENOMEM;
    }
    joiner->parts = parts;
    parts[joiner->parts_count++] = (struct part){bytes, NO_PART};
    *(to->first == NO_PART ? &to->first : &parts[to->last].next) = index;
    to->last = index;
    to->len += bytes.len;
    return HT_OK;
}

/* ---- writing ------------------------------------------------------------ */

/* Writes a varint of exactly `width` bytes, which may be more than it needs. */
static void put_padded_varint(uint8_t *to, size_t number, size_t width)
{
    for (; width > 1; width--, number >>= 7) {
        *to++ = (uint8_t)(number | 0x80);
    }
    *to = (uint8_t)number;
}

/* The length is known only after the content has been written.  The content is
 * at most as long as its parts, so their length says how much room to leave.
 * That room is no more than the lengths of the parts have taken. */
static ht_err put_message_field(struct joiner *joiner, struct held field)
{
    const size_t width = hti_pb_varint_size(field.len);
    uint8_t *length =
        hti_pb_put_varint(joiner->out, HTI_PB_KEY(field.number, HTI_PB_LEN));
    ht_err err;

    joiner->out = length + width;
    err = put_content(joiner, field);
    put_padded_varint(length, (size_t)(joiner->out - length) - width, width);
    return err;
}

/* An element of a list is not merged, but the fields within it may be. */
static ht_err
put_element(struct joiner *joiner, struct held element, ht_bytes bytes)
{
    ht_err err = add_part(joiner, &element, bytes);

    if (err == HT_OK) {
        err = put_message_field(joiner, element);
        joiner->parts_count--;
    }
    return err;
}

/* ---- holding back ------------------------------------------------------- */

/* Finds the entry of a field or of its oneof, or returns NULL.  The entries of
 * the open message begin at the index `own`. */
static struct held *
find_held(const struct joiner *joiner, size_t own, struct held field)
{
    for (size_t i = own; i < joiner->held_count; i++) {
        struct held *held = &joiner->held[i];

        if (field.oneof != 0 ? held->oneof == field.oneof
                             : held->number == field.number) {
            return held;
        }
    }
    return NULL;
}

static ht_err
hold(struct joiner *joiner, size_t own, struct held field, ht_bytes bytes)
{
    struct held *held = find_held(joiner, own, field);

    if (held == NULL) {
        held = hti_grow(joiner->held, &joiner->held_cap, joiner->held_count + 1,
                        sizeof(*held));
        if (held == NULL) {
            return HT_ENOMEM;
        }
        joiner->held = held;
        held += joiner->held_count++;
        *held = field;
    } else if (held->type == NULL || held->number != field.number) {
        *held = field;
    }
    return add_part(joiner, held, bytes);
}

/* A message that is held back would be written behind a later field of its
 * oneof, and would wrongly win over that. */
static void displace(struct joiner *joiner, size_t own, struct held field)
{
    struct held *held = field.oneof != 0 ? find_held(joiner, own, field) : NULL;

    if (held != NULL) {
        held->type = NULL;
    }
}

/* ---- messages ----------------------------------------------------------- */

/* Reads one field of a message of that type, and writes it or holds it back. */
static ht_err take_field(struct joiner *joiner,
                         const void *type,
                         size_t own,
                         struct hti_pb_in *in)
{
    const uint8_t *start = in->p;
    struct hti_join_field field;
    struct held entry;
    ht_bytes bytes;
    uint32_t key;

    if (!hti_pb_key(in, &key)) {
        return HT_EARGS;
    }
    field = joiner->schema.field(joiner->schema.arg, type, key >> 3);
    entry = without_parts(field, key >> 3);
    if (field.message_type != NULL && (key & 7) == HTI_PB_LEN) {
        return !hti_pb_len(in, &bytes) ? HT_EARGS
               : field.is_repeated     ? put_element(joiner, entry, bytes)
                                       : hold(joiner, own, entry, bytes);
    }
    if (!hti_pb_skip(in, key, joiner->depth - 1)) {
        return HT_EARGS;
    }
    displace(joiner, own, entry);
    memcpy(joiner->out, start, (size_t)(in->p - start));
    joiner->out += in->p - start;
    return HT_OK;
}

/* Writes the fields of all parts of a message. */
static ht_err put_content(struct joiner *joiner, struct held message)
{
    const size_t own = joiner->held_count, outer_parts = joiner->parts_count;
    ht_err err = ++joiner->depth <= HTI_PB_DEPTH_MAX ? HT_OK : HT_EARGS;

    for (size_t i = message.first; err == HT_OK && i != NO_PART;
         i = joiner->parts[i].next) {
        struct hti_pb_in in = hti_pb_open(joiner->parts[i].bytes);

        while (err == HT_OK && in.p != in.end) {
            err = take_field(joiner, message.type, own, &in);
        }
    }
    for (size_t i = own; err == HT_OK && i < joiner->held_count; i++) {
        if (joiner->held[i].type != NULL) {
            err = put_message_field(joiner, joiner->held[i]);
        }
    }
    joiner->held_count = own;
    joiner->parts_count = outer_parts;
    joiner->depth--;
    return err;
}

ht_err hti_pb_join(struct hti_join_schema schema,
                   const void *message_type,
                   ht_bytes bytes,
                   uint8_t *out,
                   size_t *ret_len)
{
    struct joiner joiner = {.schema = schema, .out = out};
    struct held whole = {.type = message_type, .first = NO_PART};
    ht_err err = add_part(&joiner, &whole, bytes);

    if (err == HT_OK) {
        err = put_content(&joiner, whole);
    }
    if (err == HT_OK) {
        *ret_len = (size_t)(joiner.out - out);
    }
    free(joiner.parts);
    free(joiner.held);
    return err;
}
