/* SPDX-License-Identifier: Apache-2.0 */
/* validate.c - checks an encoded protobuf message before protobuf-c decodes it.
 * It walks the fields using protobuf-c's descriptor for the message type, and
 * rejects the kinds of malformed input listed in validate.h.  A second, slower
 * walk identifies the field that caused a message to be rejected. */
#include "proto/validate.h"

#include "base/text/utf8.h"
#include "proto/member.h"
#include "proto/pb.h"

static bool has_nul(const ProtobufCFieldDescriptor *field, ht_bytes value)
{
    return field->type == PROTOBUF_C_TYPE_STRING && value.len > 0 &&
           memchr(value.data, '\0', value.len) != NULL;
}

/* Returns the field with this number, or NULL.  Most schemas number their
 * fields consecutively from 1, so we try indexing directly before searching. */
static const ProtobufCFieldDescriptor *
field_of(const ProtobufCMessageDescriptor *message, uint32_t number)
{
    return number <= message->n_fields &&
                   message->fields[number - 1].id == number
               ? &message->fields[number - 1]
               : protobuf_c_message_descriptor_get_field(message, number);
}

struct check {
    hti_is_text_fn is_text;
    bool may_recur; /* a non-repeated submessage field may occur twice */
};

/* The non-repeated submessage fields seen so far in one message. */
struct seen {
    uint64_t bits;    /* bitmap of their field numbers, modulo 64 */
    uint32_t highest; /* highest of those field numbers */
};

static bool is_valid(struct check *check,
                     const ProtobufCMessageDescriptor *message,
                     ht_bytes bytes,
                     unsigned depth);

/* Records an occurrence of a non-repeated submessage field, and sets may_recur
 * if it may have been seen before.  Two field numbers can share a bit, which
 * can cause a false positive.  But a number higher than all earlier ones must
 * be new, so this never happens with the ascending order that most encoders
 * use. */
static void note_field(struct check *check, struct seen *seen, uint32_t number)
{
    const uint64_t bit = UINT64_C(1) << number % 64;

    if (number > seen->highest) {
        seen->highest = number;
    } else if ((seen->bits & bit) != 0) {
        check->may_recur = true;
    }
    seen->bits |= bit;
}

/* Validates one field, whose key has already been read. */
static bool is_field_valid(struct check *check,
                           const ProtobufCMessageDescriptor *message,
                           struct seen *seen,
                           struct hti_pb_in *in,
                           uint32_t key,
                           unsigned depth)
{
    const ProtobufCFieldDescriptor *field;
    ht_bytes value;
    uint64_t number;

    if ((key & 7) == HTI_PB_VARINT) {
        return hti_pb_varint(in, &number);
    }
    if ((key & 7) != HTI_PB_LEN) {
        return hti_pb_skip(in, key, depth);
    }
    if (!hti_pb_len(in, &value)) {
        return false;
    }
    field = field_of(message, key >> 3);
    if (field == NULL) {
        return true;
    }
    if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
        if (field->label != PROTOBUF_C_LABEL_REPEATED) {
            note_field(check, seen, field->id);
        }
        return is_valid(check, field->descriptor, value, depth + 1);
    }
    if (check->is_text != NULL ? !check->is_text(message, field)
                               : field->type != PROTOBUF_C_TYPE_STRING) {
        return true;
    }
    return hti_utf8_valid(value.data, value.len) && !has_nul(field, value);
}

static bool is_valid(struct check *check,
                     const ProtobufCMessageDescriptor *message,
                     ht_bytes bytes,
                     unsigned depth)
{
    struct hti_pb_in in = hti_pb_open(bytes);
    struct seen seen = {};
    uint32_t key;

    if (depth >= HTI_PB_DEPTH_MAX) {
        return false;
    }
    while (in.p != in.end) {
        if (!hti_pb_key(&in, &key) ||
            !is_field_valid(check, message, &seen, &in, key, depth)) {
            return false;
        }
    }
    return true;
}

bool hti_pb_validate(const ProtobufCMessageDescriptor *message,
                     ht_bytes bytes,
                     unsigned depth,
                     hti_is_text_fn is_text)
{
    return is_valid(&(struct check){.is_text = is_text}, message, bytes, depth);
}

bool hti_pb_validate_for_join(const ProtobufCMessageDescriptor *message,
                              ht_bytes bytes,
                              bool *ret_may_recur)
{
    struct check check = {};

    if (!is_valid(&check, message, bytes, 0)) {
        return false;
    }
    *ret_may_recur = check.may_recur;
    return true;
}

/* ---- diagnosing a rejected message --------------------------------------- */

struct diagnosis {
    const char *what;
    char path[HTI_PB_FAULT_SIZE / 2]; /* path to the field, e.g. lines.count */
};

static enum hti_pb_fault diagnose(struct diagnosis *d,
                                  const ProtobufCMessageDescriptor *message,
                                  ht_bytes bytes,
                                  unsigned depth);

static enum hti_pb_fault misfit(struct diagnosis *d, const char *what)
{
    d->what = what;
    return HTI_PB_MISFIT;
}

/* Prepends a field's name to the path in the diagnosis.  Uses the field number
 * instead if there is no name, as in generated code that was optimized for
 * size. */
static void prepend(struct diagnosis *d, const ProtobufCFieldDescriptor *field)
{
    const struct diagnosis inner = *d;
    const char *dot = inner.path[0] != '\0' ? "." : "";

    if (field->name != NULL) {
        (void)hti_utf8_format(d->path, sizeof(d->path), "%s%s%s", field->name,
                              dot, inner.path);
    } else {
        (void)hti_utf8_format(d->path, sizeof(d->path), "%u%s%s",
                              (unsigned)field->id, dot, inner.path);
    }
}

static bool is_packed_list(const ProtobufCFieldDescriptor *field,
                           ht_bytes bytes)
{
    struct hti_pb_in in = hti_pb_open(bytes);
    bool good = field->label == PROTOBUF_C_LABEL_REPEATED;

    while (good && in.p != in.end) {
        good = hti_pb_skip(&in, HTI_PB_KEY(1, hti_type_wire(field->type)), 0);
    }
    return good;
}

/* Diagnoses one known field.  If a submessage's bytes do not parse, we report a
 * type mismatch rather than malformed input, because they may be a perfectly
 * good string in a different schema. */
static enum hti_pb_fault diagnose_field(struct diagnosis *d,
                                        const ProtobufCFieldDescriptor *field,
                                        uint32_t wire,
                                        ht_bytes value,
                                        unsigned depth)
{
    enum hti_pb_fault fault = HTI_PB_SOUND;

    if (wire != hti_type_wire(field->type)) {
        fault = wire == HTI_PB_LEN && is_packed_list(field, value)
                    ? HTI_PB_SOUND
                    : HTI_PB_MALFORMED;
    } else if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
        fault = diagnose(d, field->descriptor, value, depth + 1);
    } else if (field->type == PROTOBUF_C_TYPE_STRING &&
               !hti_utf8_valid(value.data, value.len)) {
        fault = misfit(d, "is not text in UTF-8");
    } else if (has_nul(field, value)) {
        d->what = HTI_PB_NUL_TEXT;
        fault = HTI_PB_NUL;
    }
    return fault == HTI_PB_MALFORMED ? misfit(d, "has another type") : fault;
}

/* Reads the next field's key and, if the field is length-delimited, its value.
 * Otherwise the value is skipped and *ret is left empty.  Like protobuf-c, this
 * rejects a key or length that is padded to more than five bytes. */
static bool next_field(struct hti_pb_in *in, uint32_t *ret_key, ht_bytes *ret)
{
    const ptrdiff_t widest = 5;
    const uint8_t *start = in->p;

    *ret = (ht_bytes){NULL, 0};
    if (!hti_pb_key(in, ret_key) || in->p - start > widest) {
        return false;
    }
    if ((*ret_key & 7) != HTI_PB_LEN) {
        return hti_pb_skip(in, *ret_key, 0);
    }
    start = in->p;
    return hti_pb_len(in, ret) && (const uint8_t *)ret->data - start <= widest;
}

static bool is_well_formed(ht_bytes bytes)
{
    struct hti_pb_in in = hti_pb_open(bytes);
    bool good = true;
    ht_bytes value;
    uint32_t key;

    while (good && in.p != in.end) {
        good = next_field(&in, &key, &value);
    }
    return good;
}

/* Returns whether `field` is required but absent from the message.  protobuf-c
 * allows a required field to be absent if it has a default, so we do too. */
static bool is_missing(const ProtobufCFieldDescriptor *field, ht_bytes bytes)
{
    struct hti_pb_in in = hti_pb_open(bytes);
    bool missing = field->label == PROTOBUF_C_LABEL_REQUIRED &&
                   field->default_value == NULL;
    ht_bytes value;
    uint32_t key;

    while (missing && in.p != in.end && next_field(&in, &key, &value)) {
        missing = key >> 3 != field->id;
    }
    return missing;
}

static enum hti_pb_fault diagnose(struct diagnosis *d,
                                  const ProtobufCMessageDescriptor *message,
                                  ht_bytes bytes,
                                  unsigned depth)
{
    struct hti_pb_in in = hti_pb_open(bytes);
    const ProtobufCFieldDescriptor *field = NULL;
    enum hti_pb_fault fault = HTI_PB_SOUND;
    ht_bytes value;
    uint32_t key;

    if (!is_well_formed(bytes)) {
        return HTI_PB_MALFORMED;
    }
    if (depth >= HTI_PB_DEPTH_MAX) {
        return misfit(d, "is nested too deep");
    }
    while (fault == HTI_PB_SOUND && in.p != in.end &&
           next_field(&in, &key, &value)) {
        field = protobuf_c_message_descriptor_get_field(message, key >> 3);
        if (field != NULL) {
            fault = diagnose_field(d, field, key & 7, value, depth);
        } else if ((key & 7) == HTI_PB_GROUP) {
            prepend(d, &(ProtobufCFieldDescriptor){.id = key >> 3});
            return misfit(d, "is a group, which protobuf-c cannot read");
        }
    }
    for (unsigned i = 0; fault == HTI_PB_SOUND && i < message->n_fields; i++) {
        field = &message->fields[i];
        if (is_missing(field, bytes)) {
            fault = misfit(d, "is required, but absent");
        }
    }
    if (fault != HTI_PB_SOUND) {
        prepend(d, field);
    }
    return fault;
}

enum hti_pb_fault hti_pb_diagnose(const ProtobufCMessageDescriptor *message,
                                  ht_bytes bytes,
                                  char ret_text[HTI_PB_FAULT_SIZE])
{
    const char *name = message->name != NULL ? message->name : "the message";
    struct diagnosis d = {"", ""};
    enum hti_pb_fault fault = diagnose(&d, message, bytes, 0);

    if (fault == HTI_PB_MALFORMED) {
        (void)hti_utf8_format(ret_text, HTI_PB_FAULT_SIZE,
                              "the bytes of %s are not valid protobuf", name);
    } else if (fault != HTI_PB_SOUND) {
        (void)hti_utf8_format(ret_text, HTI_PB_FAULT_SIZE,
                              "the field %s of %s %s", d.path, name, d.what);
    }
    return fault;
}
