/* SPDX-License-Identifier: Apache-2.0 */
/* decode.c - checks and decodes a usual message in one pass (decode.h).
 *
 * As in read.h, each function is given the place to read at, and returns the
 * place behind what it has read, or NULL to give up.  Each block is linked into
 * the message before it is filled.  So the message can be freed after any step,
 * and no function has to clean up. */
#include "typed/codec/decode.h"

#include <limits.h>

#include "base/data/free_lists.h"
#include "typed/codec/read.h"

/* protobuf-c lists the fields of each message before it decodes them.  It needs
 * memory for that if there are more than STACK_FIELDS, and then less than
 * LISTED_FIELD_BYTES for each. */
#define STACK_FIELDS       16
#define LISTED_FIELD_BYTES 66

typedef ProtobufCFieldDescriptor Field;

struct decoder {
    struct hti_free_lists *lists;
    ptrdiff_t budget; /* the bytes that are left; negative once it has ended */
    size_t keys;      /* how many the innermost open message has had */
    unsigned depth;   /* how many messages are open */
};

static const uint8_t *read_message(struct decoder *decoder,
                                   const ProtobufCMessageDescriptor *type,
                                   const uint8_t *from,
                                   const uint8_t *end,
                                   ProtobufCMessage **ret_message);

/* The input has at most INT_MAX bytes, so no size is large enough to make the
 * subtraction overflow. */
HTI_CODEC_INLINE void *allocate(struct decoder *decoder, size_t size)
{
    decoder->budget -= (ptrdiff_t)size + HTI_BLOCK_OVERHEAD_BYTES;
    return decoder->budget >= 0 ? hti_free_lists_take(decoder->lists, size)
                                : NULL;
}

/* ---- values ------------------------------------------------------------- */

HTI_CODEC_INLINE const uint8_t *read_string(struct decoder *decoder,
                                            const uint8_t *from,
                                            size_t len,
                                            char **value)
{
    char *text = allocate(decoder, len + 1);

    if (text == NULL) {
        return NULL;
    }
    *value = text;
    return hti_copy_text(text, from, len) ? from + len : NULL;
}

HTI_CODEC_INLINE const uint8_t *read_bytes(struct decoder *decoder,
                                           const uint8_t *from,
                                           size_t len,
                                           ProtobufCBinaryData *value)
{
    uint8_t *data = NULL;

    if (len > 0) {
        if ((data = allocate(decoder, len)) == NULL) {
            return NULL;
        }
        memcpy(data, from, len);
    }
    *value = (ProtobufCBinaryData){len, data};
    return from + len;
}

/* Overwrites the value, which holds nothing that has to be freed. */
HTI_CODEC_INLINE const uint8_t *read_value(ProtobufCType type,
                                           struct decoder *decoder,
                                           const Field *field,
                                           const uint8_t *from,
                                           const uint8_t *end,
                                           void *value)
{
    size_t len;

    if (hti_type_wire(type) != HTI_PB_LEN) {
        return hti_read_number(type, from, end, value);
    }
    if ((from = hti_read_length(from, end, &len)) == NULL) {
        return NULL;
    }
    if (type == PROTOBUF_C_TYPE_STRING) {
        return read_string(decoder, from, len, value);
    }
    if (type == PROTOBUF_C_TYPE_BYTES) {
        return read_bytes(decoder, from, len, value);
    }
    return read_message(decoder, field->descriptor, from, from + len, value);
}

/* ---- lists -------------------------------------------------------------- */

/* The members of a repeated field in its struct. */
struct list {
    char **elements;
    size_t *count;
};

/* Reads the varints that fill the bytes up to `end`, of which there are some.
 */
HTI_CODEC_INLINE const uint8_t *read_packed_varints(ProtobufCType type,
                                                    struct decoder *decoder,
                                                    const uint8_t *from,
                                                    const uint8_t *end,
                                                    struct list list)
{
    const size_t count = hti_count_varints(from, end);
    char *element;

    /* The last byte must end a varint, or the loop would read behind it. */
    if (end[-1] >= 0x80 ||
        (element = allocate(decoder, count * hti_type_size(type))) == NULL) {
        return NULL;
    }
    *list.elements = element;
    *list.count = count;
    for (; from != end; element += hti_type_size(type)) {
        uint64_t number;

        if ((from = hti_read_ended_varint(from, &number)) == NULL) {
            return NULL;
        }
        hti_store_number(type, element, number);
    }
    return end;
}

/* Reads a list of numbers that was written as one value. */
HTI_CODEC_INLINE const uint8_t *read_packed(ProtobufCType type,
                                            struct decoder *decoder,
                                            const uint8_t *from,
                                            const uint8_t *end,
                                            struct list list)
{
    size_t len;

    if ((from = hti_read_length(from, end, &len)) == NULL || len == 0) {
        return from;
    }
    if (hti_type_wire(type) == HTI_PB_VARINT) {
        return read_packed_varints(type, decoder, from, from + len, list);
    }
    /* Numbers of a fixed size travel as a little-endian machine stores them. */
    if (BYTE_ORDER != LITTLE_ENDIAN || len % hti_type_size(type) != 0 ||
        (*list.elements = allocate(decoder, len)) == NULL) {
        return NULL;
    }
    memcpy(*list.elements, from, len);
    *list.count = len / hti_type_size(type);
    return from + len;
}

/* Counts the values that follow each other with the same key.  The first key
 * has been read.  Returns 0 if one of the values is malformed. */
HTI_CODEC_INLINE size_t count_elements(uint32_t wire,
                                       uint64_t key,
                                       const uint8_t *from,
                                       const uint8_t *end)
{
    uint64_t next_key;

    for (size_t count = 1;; count++) {
        if ((from = hti_skip_value(wire, from, end)) == NULL) {
            return 0;
        }
        if (from == end ||
            (from = hti_read_varint32(from, end, &next_key)) == NULL ||
            next_key != key) {
            return count;
        }
    }
}

/* Reads the values that follow each other with the same key.  The first key has
 * been read. */
HTI_CODEC_INLINE const uint8_t *read_elements(ProtobufCType type,
                                              struct decoder *decoder,
                                              const Field *field,
                                              uint64_t key,
                                              const uint8_t *from,
                                              const uint8_t *end,
                                              struct list list)
{
    const size_t size = hti_type_size(type);
    size_t left = count_elements(hti_type_wire(type), key, from, end);
    char *element = left > 0 ? allocate(decoder, left * size) : NULL;

    if (element == NULL) {
        return NULL;
    }
    decoder->keys += left - 1;
    for (*list.elements = element;; element += size) {
        /* The element counts before it is read, so that its parts are freed. */
        memset(element, 0, size);
        ++*list.count;
        from = read_value(type, decoder, field, from, end, element);
        if (from == NULL || --left == 0) {
            return from;
        }
        /* This skips the next key, which count_elements() has checked. */
        while (*from++ >= 0x80) {
        }
    }
}

/* A list of numbers may come packed or not, whatever its schema says. */
HTI_CODEC_INLINE const uint8_t *read_list_as(ProtobufCType type,
                                             struct decoder *decoder,
                                             const Field *field,
                                             uint64_t key,
                                             const uint8_t *from,
                                             const uint8_t *end,
                                             struct list list)
{
    if ((key & 7) == hti_type_wire(type)) {
        return read_elements(type, decoder, field, key, from, end, list);
    }
    return (key & 7) == HTI_PB_LEN ? read_packed(type, decoder, from, end, list)
                                   : NULL;
}

HTI_CODEC_APART const uint8_t *read_list(struct decoder *decoder,
                                         const Field *field,
                                         uint64_t key,
                                         const uint8_t *from,
                                         const uint8_t *end,
                                         ProtobufCMessage *message)
{
    const struct list list = {hti_field_member(message, field),
                              hti_field_quantifier(message, field)};

    if (*list.count != 0) {
        return NULL;
    }
    HTI_RETURN_BY_TYPE(field->type, read_list_as, decoder, field, key, from,
                       end, list);
}

/* ---- unknown fields ----------------------------------------------------- */

/* Makes room for another unknown field.  The array's capacity is not stored.
 * It doubles, so the array is full when the count is 0 or a power of two, and
 * only those numbers have no bit in common with their predecessor. */
static bool grow_unknown(struct decoder *decoder, ProtobufCMessage *message)
{
    const size_t count = message->n_unknown_fields;
    ProtobufCMessageUnknownField *larger;

    if ((count & (count - 1)) != 0) {
        return true;
    }
    larger = allocate(decoder, (count > 0 ? 2 * count : 1) * sizeof(*larger));
    if (larger == NULL) {
        return false;
    }
    if (count > 0) {
        memcpy(larger, message->unknown_fields, count * sizeof(*larger));
        hti_free_lists_give(decoder->lists, message->unknown_fields);
    }
    message->unknown_fields = larger;
    return true;
}

/* An unknown field keeps all bytes behind its key, including a length. */
HTI_CODEC_APART const uint8_t *read_unknown(struct decoder *decoder,
                                            uint64_t key,
                                            const uint8_t *from,
                                            const uint8_t *end,
                                            ProtobufCMessage *message)
{
    const uint8_t *next = hti_skip_value(key & 7, from, end);
    ProtobufCMessageUnknownField unknown = {
        .tag = (uint32_t)(key >> 3), .wire_type = (ProtobufCWireType)(key & 7)};

    if (next == NULL || unknown.tag == 0 || !grow_unknown(decoder, message)) {
        return NULL;
    }
    unknown.len = (size_t)(next - from);
    if ((unknown.data = allocate(decoder, unknown.len)) == NULL) {
        return NULL;
    }
    memcpy(unknown.data, from, unknown.len);
    message->unknown_fields[message->n_unknown_fields++] = unknown;
    return next;
}

/* ---- fields ------------------------------------------------------------- */

HTI_CODEC_INLINE const uint8_t *read_single_as(ProtobufCType type,
                                               struct decoder *decoder,
                                               const Field *field,
                                               uint64_t key,
                                               const uint8_t *from,
                                               const uint8_t *end,
                                               void *value)
{
    if ((key & 7) != hti_type_wire(type) ||
        hti_value_owns_memory(type, field, value)) {
        return NULL;
    }
    return read_value(type, decoder, field, from, end, value);
}

/* Reads what follows the key of a known field. */
HTI_CODEC_INLINE const uint8_t *read_field(struct decoder *decoder,
                                           const Field *field,
                                           uint64_t key,
                                           const uint8_t *from,
                                           const uint8_t *end,
                                           ProtobufCMessage *message)
{
    /* The quantifier is the count of a list, the case of a oneof, or the flag
     * has_NAME.  Most fields have none. */
    if (field->quantifier_offset != 0) {
        uint32_t *quantifier = hti_field_quantifier(message, field);

        if (field->label == PROTOBUF_C_LABEL_REPEATED) {
            return read_list(decoder, field, key, from, end, message);
        }
        if (*quantifier != 0) {
            return NULL;
        }
        *quantifier = hti_field_is_in_oneof(field) ? field->id : 1;
    }
    HTI_RETURN_BY_TYPE(field->type, read_single_as, decoder, field, key, from,
                       end, hti_field_member(message, field));
}

/* A descriptor lists its fields by rising number, and encoders write them in
 * that order.  So a cursor in that list usually points to the right field. */
struct cursor {
    const Field *next, *end;
};

/* Moves the cursor over the fields below a number, which have not come.
 * Returns false if one of them is required. */
HTI_CODEC_INLINE bool pass_absent(struct cursor *cursor, uint64_t number)
{
    for (; cursor->next != cursor->end && cursor->next->id < number;
         cursor->next++) {
        if (cursor->next->label == PROTOBUF_C_LABEL_REQUIRED) {
            return false;
        }
    }
    return true;
}

HTI_CODEC_INLINE bool is_next(const struct cursor *cursor, uint64_t number)
{
    return cursor->next != cursor->end && cursor->next->id == number;
}

/* Finds the field with a number, or NULL for an unknown one.  Returns false to
 * give up. */
HTI_CODEC_INLINE bool find_field(struct cursor *cursor,
                                 const ProtobufCMessageDescriptor *type,
                                 uint64_t number,
                                 const Field **ret_field)
{
    if (!is_next(cursor, number)) {
        if (!pass_absent(cursor, number)) {
            return false;
        }
        if (!is_next(cursor, number)) {
            *ret_field =
                protobuf_c_message_descriptor_get_field(type, (unsigned)number);
            return true;
        }
    }
    *ret_field = cursor->next++;
    return true;
}

/* ---- messages ----------------------------------------------------------- */

HTI_CODEC_INLINE const uint8_t *
read_fields(struct decoder *decoder,
            const ProtobufCMessageDescriptor *type,
            const uint8_t *from,
            const uint8_t *end,
            ProtobufCMessage *message)
{
    /* A type without fields has NULL for them, to which nothing may be added.
     */
    struct cursor cursor = {type->fields, type->n_fields > 0
                                              ? type->fields + type->n_fields
                                              : type->fields};

    while (from != end) {
        const Field *field;
        uint64_t key;

        if ((from = hti_read_varint32(from, end, &key)) == NULL ||
            !find_field(&cursor, type, key >> 3, &field)) {
            return NULL;
        }
        decoder->keys++;
        from = field != NULL
                   ? read_field(decoder, field, key, from, end, message)
                   : read_unknown(decoder, key, from, end, message);
        if (from == NULL) {
            return NULL;
        }
    }
    return pass_absent(&cursor, UINT64_MAX) ? end : NULL;
}

/* Sets *ret_message as soon as the struct exists, even if it then gives up. */
static const uint8_t *read_message(struct decoder *decoder,
                                   const ProtobufCMessageDescriptor *type,
                                   const uint8_t *from,
                                   const uint8_t *end,
                                   ProtobufCMessage **ret_message)
{
    const size_t outer_keys = decoder->keys;
    ProtobufCMessage *message;

    /* protobuf-c allocates a bitmap for a type with very many fields.  A byte
     * for each field covers that, so that it could not run out of its budget
     * where this decoder does not. */
    decoder->budget -= type->n_fields;
    if (type->message_init == NULL || ++decoder->depth > HTI_PB_DEPTH_MAX ||
        (message = allocate(decoder, type->sizeof_message)) == NULL) {
        return NULL;
    }
    type->message_init(message);
    *ret_message = message;
    decoder->keys = 0;
    from = read_fields(decoder, type, from, end, message);
    if (decoder->keys > STACK_FIELDS) {
        decoder->budget -= (ptrdiff_t)decoder->keys * LISTED_FIELD_BYTES;
    }
    decoder->keys = outer_keys;
    decoder->depth--;
    return from;
}

ProtobufCMessage *hti_codec_decode(const ProtobufCMessageDescriptor *type,
                                   ht_bytes bytes,
                                   size_t budget)
{
    struct decoder decoder = {.lists = hti_free_lists(),
                              .budget = (ptrdiff_t)budget};
    /* Empty bytes may be NULL, which as a place would mean giving up. */
    const uint8_t *from = bytes.len > 0 ? bytes.data : (const uint8_t *)"";
    ProtobufCMessage *message = NULL;

    /* protobuf-c refuses a length over INT_MAX. */
    if (bytes.len > INT_MAX ||
        read_message(&decoder, type, from, from + bytes.len, &message) ==
            NULL ||
        decoder.budget < 0) {
        hti_codec_release(message);
        return NULL;
    }
    return message;
}
