/* SPDX-License-Identifier: Apache-2.0 */
/* decode.c - validates and decodes an ordinary protobuf message in a single
 * pass.  See decode.h.
 *
 * As in read.h, each function takes the position to read from, and returns the
 * position just past what it has read, or NULL to give up and fall back on
 * protobuf-c.  Every allocation is linked into the message before it is filled
 * in.  The message can therefore be freed after any step, and no function needs
 * its own cleanup code. */
#include "typed/codec/decode.h"

#include <limits.h>

#include "base/data/free_lists.h"
#include "typed/codec/read.h"

/* protobuf-c builds a table of a message's fields before decoding them.  If
 * there are more than STACK_FIELDS, it allocates memory for that table, using
 * less than LISTED_FIELD_BYTES per field.  We charge our budget accordingly. */
#define STACK_FIELDS       16
#define LISTED_FIELD_BYTES 66

typedef ProtobufCFieldDescriptor Field;

struct decoder {
    struct hti_free_lists *lists;
    ptrdiff_t budget; /* bytes left to allocate; negative if exceeded */
    size_t keys;      /* field keys seen so far in the current message */
    unsigned depth;   /* current nesting depth */
};

static const uint8_t *read_message(struct decoder *decoder,
                                   const ProtobufCMessageDescriptor *type,
                                   const uint8_t *from,
                                   const uint8_t *end,
                                   ProtobufCMessage **ret_message);

/* Allocates `size` bytes and charges them to the budget.  Returns NULL if over
 * budget or out of memory.  The subtraction cannot overflow, because `size`
 * derives from an input of at most INT_MAX bytes. */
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

/* Reads one value of the given type into *value.  The old contents are
 * overwritten, so they must not own any memory. */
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

/* ---- repeated fields ----------------------------------------------------- */

/* Pointers to the two struct members that make up a repeated field. */
struct list {
    char **elements;
    size_t *count;
};

/* Reads the packed varints between `from` and `end` into `list`.  The range
 * must not be empty. */
HTI_CODEC_INLINE const uint8_t *read_packed_varints(ProtobufCType type,
                                                    struct decoder *decoder,
                                                    const uint8_t *from,
                                                    const uint8_t *end,
                                                    struct list list)
{
    const size_t count = hti_count_varints(from, end);
    char *element;

    /* The last byte must terminate a varint, or the loop below would read past
     * the end. */
    if (end[-1] >= 0x80 ||
        (element = allocate(decoder, count * hti_type_size(type))) == NULL) {
        return NULL;
    }
    *list.elements = element;
    *list.count = count;
    for (; from != end; element += hti_type_size(type)) {
        uint64_t number;

        if ((from = hti_read_varint_unchecked(from, &number)) == NULL) {
            return NULL;
        }
        hti_store_number(type, element, number);
    }
    return end;
}

/* Reads a packed repeated field, in which all the numbers are encoded as one
 * length-delimited value. */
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
    /* Fixed-size numbers are little-endian on the wire, so a little-endian
     * machine can copy them directly.  Other machines fall back on
     * protobuf-c. */
    if (BYTE_ORDER != LITTLE_ENDIAN || len % hti_type_size(type) != 0 ||
        (*list.elements = allocate(decoder, len)) == NULL) {
        return NULL;
    }
    memcpy(*list.elements, from, len);
    *list.count = len / hti_type_size(type);
    return from + len;
}

/* Counts the consecutive values that have the field key `key`.  `from` points
 * just past the first key.  Returns 0 if any of the values is malformed. */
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

/* Reads the elements of an unpacked repeated field, that is, all consecutive
 * values that have the field key `key`.  `from` points just past the first
 * key. */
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
        /* Count the element before reading it, so that it is freed with the
         * message if we give up halfway. */
        memset(element, 0, size);
        ++*list.count;
        from = read_value(type, decoder, field, from, end, element);
        if (from == NULL || --left == 0) {
            return from;
        }
        /* Skip the next key, which count_elements() has already validated. */
        while (*from++ >= 0x80) {
        }
    }
}

/* Reads a repeated field of the given type.  Numbers may arrive either packed
 * or unpacked, regardless of how the field is declared. */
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

HTI_CODEC_NOINLINE const uint8_t *read_list(struct decoder *decoder,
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

/* Makes room for one more unknown field.  The array's capacity is not stored.
 * Since it grows by doubling, the array is full exactly when the count is 0 or
 * a power of two. */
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

/* Reads a field that is not in the descriptor, and appends it to the message's
 * unknown fields.  All bytes after the key are saved, including any length
 * prefix. */
HTI_CODEC_NOINLINE const uint8_t *read_unknown(struct decoder *decoder,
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

/* Reads the value of a non-repeated field.  Gives up if the wire type is wrong,
 * or if the field already holds a value that owns memory. */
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

/* Reads the value of a known field.  `from` points just past the field's
 * key. */
HTI_CODEC_INLINE const uint8_t *read_field(struct decoder *decoder,
                                           const Field *field,
                                           uint64_t key,
                                           const uint8_t *from,
                                           const uint8_t *end,
                                           ProtobufCMessage *message)
{
    /* protobuf-c's "quantifier" is the struct member that holds a repeated
     * field's count, a oneof's case, or a has_NAME flag.  Most fields don't
     * have one. */
    if (field->quantifier_offset != 0) {
        uint32_t *quantifier = hti_field_quantifier(message, field);

        if (field->label == PROTOBUF_C_LABEL_REPEATED) {
            return read_list(decoder, field, key, from, end, message);
        }
        if (*quantifier != 0) {
            return NULL;
        }
        *quantifier = 1;
        if (hti_field_is_in_oneof(field)) {
            /* The init function may have cleared only the oneof's first member
             * (proto/unpack.h), and this one is freed if we fail. */
            memset(hti_field_member(message, field), 0, hti_field_size(field));
            *quantifier = field->id;
        }
    }
    HTI_RETURN_BY_TYPE(field->type, read_single_as, decoder, field, key, from,
                       end, hti_field_member(message, field));
}

/* A position in a descriptor's array of fields.  The array is sorted by field
 * number, and encoders write fields in the same order, so `next` is usually the
 * field that comes next in the input. */
struct cursor {
    const Field *next, *end;
};

/* Advances the cursor past all fields numbered below `number`, which have not
 * appeared in the input.  Returns false if any of them is required. */
HTI_CODEC_INLINE bool skip_absent_fields(struct cursor *cursor, uint64_t number)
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

/* Looks up the field with the given number, and stores it in *ret_field, or
 * NULL if it is unknown.  Returns false if a required field has been skipped,
 * in which case the decoder must give up. */
HTI_CODEC_INLINE bool find_field(struct cursor *cursor,
                                 const ProtobufCMessageDescriptor *type,
                                 uint64_t number,
                                 const Field **ret_field)
{
    if (!is_next(cursor, number)) {
        if (!skip_absent_fields(cursor, number)) {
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
    /* If the type has no fields, type->fields is NULL, and pointer arithmetic
     * on NULL is undefined. */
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
    return skip_absent_fields(&cursor, UINT64_MAX) ? end : NULL;
}

/* Allocates and decodes a message.  *ret_message is set as soon as the struct
 * is allocated, so that the caller can free it even if decoding fails. */
static const uint8_t *read_message(struct decoder *decoder,
                                   const ProtobufCMessageDescriptor *type,
                                   const uint8_t *from,
                                   const uint8_t *end,
                                   ProtobufCMessage **ret_message)
{
    const size_t outer_keys = decoder->keys;
    ProtobufCMessage *message;

    /* protobuf-c allocates a bitmap for types with very many fields.  We charge
     * one byte per field to cover that, so that protobuf-c could not exceed the
     * budget on a message that we accept. */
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
    /* Empty input may have a NULL data pointer.  Replace it, since the read
     * functions use a NULL position to signal failure. */
    const uint8_t *from = bytes.len > 0 ? bytes.data : (const uint8_t *)"";
    ProtobufCMessage *message = NULL;

    /* protobuf-c rejects lengths above INT_MAX, so we don't accept them
     * either. */
    if (bytes.len > INT_MAX ||
        read_message(&decoder, type, from, from + bytes.len, &message) ==
            NULL ||
        decoder.budget < 0) {
        hti_codec_release(message);
        return NULL;
    }
    return message;
}
