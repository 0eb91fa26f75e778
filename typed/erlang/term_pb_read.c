/* SPDX-License-Identifier: Apache-2.0 */
/* term_pb_read.c - converts an Erlang term to a protobuf message.  The term is
 * first encoded in the protobuf wire format and then decoded, so that it is
 * subject to the same checks and limits as any other received message. */
#include <math.h>
#include <stdarg.h>
#include <strings.h>

#include "actor/runtime.h"
#include "base/data/bytes.h"
#include "base/text/utf8.h"
#include "proto/pb.h"
#include "proto/validate.h"
#include "typed/args_message.h"
#include "typed/erlang/term_pb.h"
#include "typed/erlang/term_text.h"

#define LENGTH_BYTES 5 /* size of a length varint that is filled in later */

typedef const ProtobufCMessageDescriptor Type;
typedef const ProtobufCFieldDescriptor Field;

/* Describes where and why a term does not match the message type. */
struct misfit {
    char path[HTI_TERM_NAME_SIZE]; /* the offending field, such as user.age */
    char what[HTI_TERM_NAME_SIZE];
};

/* The state of one conversion from a term to the protobuf wire format. */
struct coder {
    ht_term_reader *r;
    ht_node *node;
    ht_term out; /* the protobuf bytes; used as a plain buffer, not a term */
    unsigned depth;
    struct misfit *misfit; /* NULL if no explanation is wanted */
};

static void put_fields(struct coder *c, Type *type);

/* ---- error explanations -------------------------------------------------- */

/* Rejects the term, and records an explanation if one is wanted.  Only the
 * first explanation is kept, since it comes from the innermost value. */
static __attribute__((format(printf, 2, 3))) void
refuse(struct coder *c, const char *format, ...)
{
    va_list args;

    hti_term_refuse(c->r);
    if (c->misfit != NULL && c->misfit->what[0] == '\0') {
        va_start(args, format);
        (void)hti_utf8_format_v(c->misfit->what, sizeof c->misfit->what, format,
                                args);
        va_end(args);
    }
}

static void explain(struct coder *c, ht_term_reader value, const char *wanted)
{
    if (c->misfit != NULL) {
        refuse(c, "is %s, where %s is expected", hti_term_describe(value),
               wanted);
    }
}

/* After an error, prepends the field's name to the path in the explanation. */
static void explain_path(struct coder *c, Field *field)
{
    if (c->r->err != HT_OK && c->misfit != NULL && field->name != NULL) {
        const struct misfit inner = *c->misfit;

        (void)hti_utf8_format(c->misfit->path, sizeof inner.path, "%s%s%s",
                              field->name, inner.path[0] != '\0' ? "." : "",
                              inner.path);
    }
}

static const char *wanted_for(Field *field)
{
    static const char *const texts[] = {
        [PROTOBUF_C_TYPE_INT32] = "an integer in the range of int32",
        [PROTOBUF_C_TYPE_SINT32] = "an integer in the range of int32",
        [PROTOBUF_C_TYPE_SFIXED32] = "an integer in the range of int32",
        [PROTOBUF_C_TYPE_INT64] = "an integer in the range of int64",
        [PROTOBUF_C_TYPE_SINT64] = "an integer in the range of int64",
        [PROTOBUF_C_TYPE_SFIXED64] = "an integer in the range of int64",
        [PROTOBUF_C_TYPE_UINT32] = "an integer in the range of uint32",
        [PROTOBUF_C_TYPE_FIXED32] = "an integer in the range of uint32",
        [PROTOBUF_C_TYPE_UINT64] = "an integer in the range of uint64",
        [PROTOBUF_C_TYPE_FIXED64] = "an integer in the range of uint64",
        [PROTOBUF_C_TYPE_FLOAT] = "a number in the range of float",
        [PROTOBUF_C_TYPE_DOUBLE] = "a number",
        [PROTOBUF_C_TYPE_BOOL] = "true or false",
        [PROTOBUF_C_TYPE_ENUM] = "a name or a number of its enum",
        [PROTOBUF_C_TYPE_STRING] = "text",
        [PROTOBUF_C_TYPE_BYTES] = "a binary",
        [PROTOBUF_C_TYPE_MESSAGE] = "a map or a tuple",
    };

    return texts[field->type];
}

/* ---- wire format --------------------------------------------------------- */

static void put_key(struct coder *c, uint32_t id, uint32_t wire, uint64_t v)
{
    uint8_t bytes[20], *end = hti_pb_put_varint(bytes, HTI_PB_KEY(id, wire));

    if (wire == HTI_PB_FIXED32 || wire == HTI_PB_FIXED64) {
        hti_put_le(end, v, 8);
        end += wire == HTI_PB_FIXED32 ? 4 : 8;
    } else {
        end = hti_pb_put_varint(end, v);
    }
    ht_term_raw(&c->out, (ht_bytes){bytes, (size_t)(end - bytes)});
}

static void put_bytes(struct coder *c, uint32_t id, ht_bytes v)
{
    put_key(c, id, HTI_PB_LEN, v.len);
    ht_term_raw(&c->out, v);
}

/* Starts a length-delimited field with a placeholder for its length.  Returns
 * the offset of the contents, to be passed to end_length(). */
static size_t begin_length(struct coder *c, uint32_t id)
{
    put_key(c, id, HTI_PB_LEN, UINT32_MAX);
    return c->out.len;
}

static void end_length(struct coder *c, size_t begin)
{
    size_t len = c->out.len - begin;

    if (len > INT32_MAX) {
        refuse(c, "is too large");
    }
    for (size_t i = LENGTH_BYTES; i > 0 && c->out.err == HT_OK; i--) {
        c->out.data[begin - i] = (uint8_t)((len & 0x7f) | (i > 1 ? 0x80 : 0));
        len >>= 7;
    }
}

static size_t begin_message(struct coder *c, uint32_t id)
{
    if (++c->depth > HT_TERM_DEPTH_MAX) {
        refuse(c, "is nested more than %d deep", HT_TERM_DEPTH_MAX);
    }
    return begin_length(c, id);
}

static void end_message(struct coder *c, size_t begin)
{
    c->depth--;
    end_length(c, begin);
}

/* ---- values ------------------------------------------------------------- */

/* Returns whether `name` equals `text` according to `compare`.  `name` may be
 * NULL, because protobuf-c omits names from code that is optimized for size. */
static bool is_named(const char *name,
                     ht_bytes text,
                     int (*compare)(const char *, const char *, size_t))
{
    return name != NULL && strlen(name) == text.len &&
           compare(name, text.data, text.len) == 0;
}

static uint64_t read_enum(ht_term_reader *r, const ProtobufCEnumDescriptor *e)
{
    ht_bytes name;

    if (ht_term_peek(r) == HT_TERM_INTEGER) {
        return hti_term_read_sized(r, 4, true);
    }
    name = hti_term_read_str(r);
    for (unsigned i = 0; i < e->n_value_names; i++) {
        if (is_named(e->values_by_name[i].name, name, strncasecmp)) {
            return (uint64_t)e->values[e->values_by_name[i].index].value;
        }
    }
    hti_term_refuse(r);
    return 0;
}

static void put_integer(struct coder *c, Field *field)
{
    static const struct {
        uint8_t wire, width;
        bool is_signed, zigzag;
    } forms[] = {
        [PROTOBUF_C_TYPE_INT32] = {HTI_PB_VARINT, 4, true, false},
        [PROTOBUF_C_TYPE_SINT32] = {HTI_PB_VARINT, 4, true, true},
        [PROTOBUF_C_TYPE_SFIXED32] = {HTI_PB_FIXED32, 4, true, false},
        [PROTOBUF_C_TYPE_INT64] = {HTI_PB_VARINT, 8, true, false},
        [PROTOBUF_C_TYPE_SINT64] = {HTI_PB_VARINT, 8, true, true},
        [PROTOBUF_C_TYPE_SFIXED64] = {HTI_PB_FIXED64, 8, true, false},
        [PROTOBUF_C_TYPE_UINT32] = {HTI_PB_VARINT, 4, false, false},
        [PROTOBUF_C_TYPE_FIXED32] = {HTI_PB_FIXED32, 4, false, false},
        [PROTOBUF_C_TYPE_UINT64] = {HTI_PB_VARINT, 8, false, false},
        [PROTOBUF_C_TYPE_FIXED64] = {HTI_PB_FIXED64, 8, false, false},
    };
    ProtobufCType type = field->type;
    uint64_t v =
        hti_term_read_sized(c->r, forms[type].width, forms[type].is_signed);

    put_key(c, field->id, forms[type].wire,
            forms[type].zigzag ? hti_pb_zigzag((int64_t)v) : v);
}

/* Encodes a string field.  A list, which is what Erlang calls a string, is
 * treated as code points and converted to UTF-8. */
static void put_string(struct coder *c, uint32_t id)
{
    ht_term_reader *r = c->r;
    uint8_t bytes[4];
    size_t begin;

    if (ht_term_peek(r) != HT_TERM_LIST) {
        ht_bytes text = hti_term_read_str(r);

        if (text.len > 0 && memchr(text.data, '\0', text.len) != NULL) {
            refuse(c, HTI_PB_NUL_TEXT);
        }
        put_bytes(c, id, text);
        return;
    }
    begin = begin_length(c, id);
    for (size_t n = ht_term_read_list(r); n > 0 && r->err == HT_OK; n--) {
        uint32_t character = (uint32_t)hti_term_read_sized(r, 4, false);

        if (character == 0 && r->err == HT_OK) {
            refuse(c, HTI_PB_NUL_TEXT);
        } else if (hti_is_scalar(character)) {
            ht_term_raw(&c->out,
                        (ht_bytes){bytes, hti_utf8_encode(bytes, character)});
        } else {
            hti_term_refuse(r);
        }
    }
    ht_term_read_nil(r);
    end_length(c, begin);
}

/* Reads one of the atoms infinity, negative_infinity and nan, if it comes next.
 * Erlang has no non-finite floats, so its protobuf libraries use atoms
 * instead. */
static bool match_not_finite(ht_term_reader *r, double *ret)
{
    if (ht_term_peek(r) != HT_TERM_ATOM) {
        return false;
    }
    *ret = ht_term_match_atom(r, "infinity")            ? INFINITY
           : ht_term_match_atom(r, "negative_infinity") ? -INFINITY
           : ht_term_match_atom(r, "nan")               ? NAN
                                                        : 0;
    return !isfinite(*ret);
}

static void put_float(struct coder *c, Field *field)
{
    double v = 0;
    bool is_read = match_not_finite(c->r, &v);

    if (field->type == PROTOBUF_C_TYPE_FLOAT) {
        put_key(c, field->id, HTI_PB_FIXED32,
                hti_f32_bits(is_read ? (float)v : hti_term_read_f32(c->r)));
    } else {
        put_key(c, field->id, HTI_PB_FIXED64,
                hti_f64_bits(is_read ? v : ht_term_read_f64(c->r)));
    }
}

static void put_value(struct coder *c, Field *field)
{
    const ht_term_reader value = *c->r;
    ProtobufCType type = field->type;
    uint32_t id = field->id;

    if (type == PROTOBUF_C_TYPE_MESSAGE) {
        size_t begin = begin_message(c, id);

        put_fields(c, field->descriptor);
        end_message(c, begin);
    } else if (type == PROTOBUF_C_TYPE_STRING) {
        put_string(c, id);
    } else if (type == PROTOBUF_C_TYPE_BYTES) {
        put_bytes(c, id, hti_term_read_bytes(c->r));
    } else if (type == PROTOBUF_C_TYPE_ENUM) {
        put_key(c, id, HTI_PB_VARINT, read_enum(c->r, field->descriptor));
    } else if (type == PROTOBUF_C_TYPE_BOOL) {
        put_key(c, id, HTI_PB_VARINT, ht_term_read_bool(c->r));
    } else if (type == PROTOBUF_C_TYPE_FLOAT ||
               type == PROTOBUF_C_TYPE_DOUBLE) {
        put_float(c, field);
    } else {
        put_integer(c, field);
    }
    if (c->r->err != HT_OK) {
        explain(c, value, wanted_for(field));
    }
}

/* ---- fields ------------------------------------------------------------- */

/* Returns whether a repeated field can be given as an Erlang map.  This holds
 * for any list of key-value messages, even if the field was not declared as a
 * map. */
static bool accepts_map(Field *field)
{
    Type *entry = field->descriptor;

    return field->type == PROTOBUF_C_TYPE_MESSAGE && entry->n_fields == 2 &&
           entry->name != NULL && strcmp(entry->fields[0].name, "key") == 0 &&
           entry->fields[0].label != PROTOBUF_C_LABEL_REPEATED &&
           entry->fields[1].label != PROTOBUF_C_LABEL_REPEATED;
}

static void put_entries(struct coder *c, Field *field)
{
    Type *entry = field->descriptor;

    for (size_t n = ht_term_read_map(c->r); n > 0 && c->r->err == HT_OK; n--) {
        size_t begin = begin_message(c, field->id);

        put_value(c, &entry->fields[0]);
        put_value(c, &entry->fields[1]);
        end_message(c, begin);
    }
}

static void put_field(struct coder *c, Field *field)
{
    ht_term_reader *r = c->r;

    if (ht_term_match_atom(r, "nil") || ht_term_match_atom(r, "undefined")) {
        return;
    }
    if (field->label != PROTOBUF_C_LABEL_REPEATED) {
        put_value(c, field);
    } else if (ht_term_peek(r) == HT_TERM_MAP && accepts_map(field)) {
        put_entries(c, field);
    } else {
        const ht_term_reader value = *r;

        for (size_t n = ht_term_read_list(r); n > 0 && r->err == HT_OK; n--) {
            put_value(c, field);
        }
        ht_term_read_nil(r);
        if (r->err != HT_OK) {
            explain(c, value, "a proper list");
        }
    }
    explain_path(c, field);
}

static void put_in_order(struct coder *c, Type *type, size_t count)
{
    if (count > type->n_fields) {
        refuse(c, "has %zu values, but only %u fields", count, type->n_fields);
    }
    for (size_t i = 0; i < count && c->r->err == HT_OK; i++) {
        put_field(c, &type->fields[i]);
    }
}

/* ---- maps and Elixir protobuf structs ------------------------------------ */

struct map {
    ht_term_reader r; /* positioned at the start of the map */
    bool is_struct;   /* a __struct__ key was found; false if not known yet */
};

static Field *field_named(Type *type, ht_bytes name)
{
    for (unsigned i = 0; i < type->n_fields; i++) {
        if (is_named(type->fields[i].name, name, strncmp)) {
            return &type->fields[i];
        }
    }
    return NULL;
}

static bool is_struct(struct map *map)
{
    ht_term_reader r = map->r;

    for (size_t n = 2 * ht_term_read_map(&r);
         n > 0 && !map->is_struct && r.err == HT_OK; n--) {
        map->is_struct = n % 2 == 0 && ht_term_match_atom(&r, "__struct__");
        (void)ht_term_read_raw(&r);
    }
    return map->is_struct;
}

/* Encodes a {Number, WireType, Value} tuple, which represents a field that the
 * Elixir side did not recognise when it decoded the struct.  Our version of the
 * message may know that field. */
static void put_unknown_field(struct coder *c)
{
    ht_term_reader *r = c->r;
    size_t count = ht_term_read_tuple(r);
    uint64_t id = ht_term_read_u64(r), wire = ht_term_read_u64(r);
    ht_bytes v = wire != HTI_PB_VARINT ? ht_term_read_binary(r) : (ht_bytes){};

    if (count != 3 || id > UINT32_MAX >> 3) {
        hti_term_refuse(r);
    } else if (wire == HTI_PB_VARINT) {
        put_key(c, (uint32_t)id, HTI_PB_VARINT, ht_term_read_u64(r));
    } else if (wire == HTI_PB_LEN) {
        put_bytes(c, (uint32_t)id, v);
    } else if ((wire == HTI_PB_FIXED32 && v.len == 4) ||
               (wire == HTI_PB_FIXED64 && v.len == 8)) {
        put_key(c, (uint32_t)id, (uint32_t)wire, hti_get_le(v.data, v.len));
    } else {
        hti_term_refuse(r);
    }
}

/* Tries to encode a map value as a oneof, and returns false if it is not one.
 * In an Elixir struct, a oneof has its own key, whose value is {Field, Value}
 * or nil.  We have to recognise it by that value, because protobuf-c does not
 * know the names of oneofs. */
static bool put_oneof(struct coder *c, Type *type, struct map *map)
{
    ht_term_reader next = *c->r;
    Field *field = ht_term_read_tuple(&next) == 2
                       ? field_named(type, ht_term_read_atom(&next))
                       : NULL;
    bool has_oneof = false;

    if (field != NULL && (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0) {
        *c->r = next;
        put_field(c, field);
        return true;
    }
    for (unsigned i = 0; i < type->n_fields; i++) {
        has_oneof |= (type->fields[i].flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0;
    }
    return has_oneof && is_struct(map) && ht_term_match_atom(c->r, "nil");
}

/* Handles the special keys of an Elixir protobuf struct, such as __struct__.
 * Returns false if `key` is not one of them. */
static bool put_struct_key(struct coder *c, ht_bytes key)
{
    ht_term_reader *r = c->r;

    if (is_named("__struct__", key, strncmp) ||
        is_named("__protobuf__", key, strncmp)) {
        (void)ht_term_read_atom(r);
    } else if (is_named("__unknown_fields__", key, strncmp)) {
        for (size_t n = ht_term_read_list(r); n > 0 && r->err == HT_OK; n--) {
            put_unknown_field(c);
        }
        ht_term_read_nil(r);
    } else if (!is_named("__pb_extensions__", key, strncmp)) {
        return false;
    } else if (ht_term_read_map(r) > 0) {
        refuse(c, "has extensions, which protobuf-c does not support");
    }
    if (r->err != HT_OK) {
        refuse(c, "has a malformed %.*s", (int)key.len, (const char *)key.data);
    }
    return true;
}

static void put_pair(struct coder *c, Type *type, struct map *map)
{
    ht_bytes key = hti_term_read_str(c->r);
    Field *field = field_named(type, key);

    if (c->r->err != HT_OK) {
        refuse(c, "has a key that is neither an atom nor text");
    } else if (field != NULL) {
        put_field(c, field);
    } else if (!put_struct_key(c, key) && !put_oneof(c, type, map)) {
        refuse(
            c, "has the unknown key %.*s",
            (int)(key.len < HTI_TERM_NAME_SIZE ? key.len : HTI_TERM_NAME_SIZE),
            (const char *)key.data);
    }
}

static void put_ref(struct coder *c)
{
    ht_ref ref = ht_term_read_ref(c->r, c->node);
    uint8_t instance[16];

    if (c->r->err != HT_OK || hti_rt_ref_out(c->node, ref, instance) != HT_OK) {
        hti_term_refuse(c->r);
        return;
    }
    put_bytes(c, 1, (ht_bytes){instance, sizeof(instance)});
    put_key(c, 2, HTI_PB_VARINT, ref.pid);
}

/* Encodes the next term as the fields of a message.  The term may be a map, a
 * tuple of values in field order, a unit value such as ok, or a pid if the
 * message is a hardtack.Ref. */
static void put_fields(struct coder *c, Type *type)
{
    ht_term_reader *r = c->r;

    if (ht_term_peek(r) == HT_TERM_MAP) {
        struct map map = {.r = *r};

        for (size_t n = ht_term_read_map(r); n > 0 && r->err == HT_OK; n--) {
            put_pair(c, type, &map);
        }
    } else if (ht_term_peek(r) == HT_TERM_PID && hti_is_ref(type)) {
        put_ref(c);
    } else if (!hti_term_match_unit(r)) {
        put_in_order(c, type, ht_term_read_tuple(r));
    }
}

/* ---- messages ----------------------------------------------------------- */

static ProtobufCMessage *finish(struct coder *c, Type *type)
{
    ProtobufCMessage *m = NULL;

    if (c->r->err == HT_OK) {
        c->r->err = c->out.err != HT_OK
                        ? c->out.err
                        : hti_message_decode(
                              type, (ht_bytes){c->out.data, c->out.len}, &m);
    }
    ht_term_fini(&c->out);
    return m;
}

ProtobufCMessage *
hti_term_read_message(ht_term_reader *r, ht_node *node, Type *desc)
{
    uint8_t room[256];
    struct coder c = {r, node, HTI_TERM_ON(room), 0, NULL};
    ht_term_kind kind = ht_term_peek(r);

    if (desc->n_fields != 1 || kind == HT_TERM_MAP || kind == HT_TERM_TUPLE) {
        put_fields(&c, desc);
    } else if (!hti_term_match_unit(r)) {
        put_in_order(&c, desc, 1);
    }
    return finish(&c, desc);
}

static ProtobufCMessage *read_request(struct coder *c, size_t count, Type *desc)
{
    if (count == 1 && (ht_term_peek(c->r) == HT_TERM_MAP ||
                       desc->n_fields == 0 || hti_is_ref(desc))) {
        const ht_term_reader value = *c->r;

        put_fields(c, desc);
        if (c->r->err != HT_OK) {
            explain(c, value, hti_is_ref(desc) ? "a pid" : "a map");
        }
    } else {
        put_in_order(c, desc, count);
    }
    c->r->err = ht_term_read_end(c->r);
    return finish(c, desc);
}

ProtobufCMessage *hti_term_read_request(ht_term_reader *r,
                                        size_t count,
                                        ht_node *node,
                                        Type *desc)
{
    uint8_t room[256];
    struct coder c = {r, node, HTI_TERM_ON(room), 0, NULL};

    return read_request(&c, count, desc);
}

void hti_term_explain_request(ht_bytes args,
                              ht_node *node,
                              Type *desc,
                              char ret_text[HTI_TERM_REASON_SIZE])
{
    size_t count;
    ht_term_reader r = hti_term_open_args(args, &count);
    struct misfit misfit = {"", ""};
    struct coder c = {&r, node, HT_TERM_INIT, 0, &misfit};

    protobuf_c_message_free_unpacked(read_request(&c, count, desc), NULL);
    refuse(&c, "lacks a required field, or needs too much memory");
    (void)hti_utf8_format(ret_text, HTI_TERM_REASON_SIZE, "%s%s%s%s %s",
                          misfit.path[0] != '\0' ? "the field " : "",
                          misfit.path, misfit.path[0] != '\0' ? " of " : "",
                          desc->name, misfit.what);
}
