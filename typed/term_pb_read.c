/* SPDX-License-Identifier: Apache-2.0 */
/* term_pb_read.c - a message from a term.  The term is first turned into
 * protobuf's bytes, so that it passes the same checks and limits as those. */
#include <strings.h>

#include "actor/runtime.h"
#include "base/bytes.h"
#include "proto/pb.h"
#include "typed/args_message.h"
#include "typed/term_pb.h"

#define LENGTH_BYTES 5 /* a varint that is filled in later */

typedef const ProtobufCMessageDescriptor Type;
typedef const ProtobufCFieldDescriptor Field;

struct coder {
    ht_term_reader *r;
    ht_node *node;
    ht_term out; /* only as a buffer */
    unsigned depth;
};

static void put_fields(struct coder *c, Type *type);

/* ---- bytes -------------------------------------------------------------- */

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

static size_t begin_message(struct coder *c, uint32_t id)
{
    if (++c->depth > HT_TERM_DEPTH_MAX) {
        hti_term_refuse(c->r);
    }
    put_key(c, id, HTI_PB_LEN, UINT32_MAX);
    return c->out.len;
}

static void end_message(struct coder *c, size_t begin)
{
    size_t len = c->out.len - begin;

    c->depth--;
    if (len > INT32_MAX) {
        hti_term_refuse(c->r);
    }
    for (size_t i = LENGTH_BYTES; i > 0 && c->out.err == HT_OK; i--) {
        c->out.data[begin - i] = (uint8_t)((len & 0x7f) | (i > 1 ? 0x80 : 0));
        len >>= 7;
    }
}

/* ---- values ------------------------------------------------------------- */

/* Code that was generated for size has no names. */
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
            forms[type].zigzag ? v << 1 ^ (0 - (v >> 63)) : v);
}

static void put_value(struct coder *c, Field *field)
{
    ProtobufCType type = field->type;
    uint32_t id = field->id;

    if (type == PROTOBUF_C_TYPE_MESSAGE) {
        size_t begin = begin_message(c, id);

        put_fields(c, field->descriptor);
        end_message(c, begin);
    } else if (type == PROTOBUF_C_TYPE_STRING) {
        put_bytes(c, id, hti_term_read_str(c->r));
    } else if (type == PROTOBUF_C_TYPE_BYTES) {
        put_bytes(c, id, hti_term_read_bytes(c->r));
    } else if (type == PROTOBUF_C_TYPE_ENUM) {
        put_key(c, id, HTI_PB_VARINT, read_enum(c->r, field->descriptor));
    } else if (type == PROTOBUF_C_TYPE_BOOL) {
        put_key(c, id, HTI_PB_VARINT, ht_term_read_bool(c->r));
    } else if (type == PROTOBUF_C_TYPE_FLOAT) {
        put_key(c, id, HTI_PB_FIXED32, hti_f32_bits(hti_term_read_f32(c->r)));
    } else if (type == PROTOBUF_C_TYPE_DOUBLE) {
        put_key(c, id, HTI_PB_FIXED64, hti_f64_bits(ht_term_read_f64(c->r)));
    } else {
        put_integer(c, field);
    }
}

/* ---- fields ------------------------------------------------------------- */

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

static void put_field(struct coder *c, Type *type, Field *field)
{
    ht_term_reader *r = c->r;

    if (ht_term_match_atom(r, "nil") || ht_term_match_atom(r, "undefined")) {
        return;
    }
    if (field->label != PROTOBUF_C_LABEL_REPEATED) {
        put_value(c, field);
    } else if (ht_term_peek(r) == HT_TERM_MAP && hti_is_map(type, field)) {
        put_entries(c, field);
    } else {
        for (size_t n = ht_term_read_list(r); n > 0 && r->err == HT_OK; n--) {
            put_value(c, field);
        }
        ht_term_read_nil(r);
    }
}

static void put_in_order(struct coder *c, Type *type, size_t count)
{
    if (count > type->n_fields) {
        hti_term_refuse(c->r);
    }
    for (size_t i = 0; i < count && c->r->err == HT_OK; i++) {
        put_field(c, type, &type->fields[i]);
    }
}

static void put_pair(struct coder *c, Type *type)
{
    ht_bytes key = hti_term_read_str(c->r);

    for (unsigned i = 0; i < type->n_fields; i++) {
        if (is_named(type->fields[i].name, key, strncmp)) {
            put_field(c, type, &type->fields[i]);
            return;
        }
    }
    if (is_named("__struct__", key, strncmp)) { /* of Elixir */
        (void)ht_term_read_atom(c->r);
    } else {
        hti_term_refuse(c->r);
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

static void put_fields(struct coder *c, Type *type)
{
    ht_term_reader *r = c->r;

    if (ht_term_peek(r) == HT_TERM_MAP) {
        for (size_t n = ht_term_read_map(r); n > 0 && r->err == HT_OK; n--) {
            put_pair(c, type);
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
    struct coder c = {r, node, HTI_TERM_ON(room), 0};
    ht_term_kind kind = ht_term_peek(r);

    if (desc->n_fields != 1 || kind == HT_TERM_MAP || kind == HT_TERM_TUPLE) {
        put_fields(&c, desc);
    } else if (!hti_term_match_unit(r)) {
        put_in_order(&c, desc, 1);
    }
    return finish(&c, desc);
}

ProtobufCMessage *hti_term_read_request(ht_term_reader *r,
                                        size_t count,
                                        ht_node *node,
                                        Type *desc)
{
    uint8_t room[256];
    struct coder c = {r, node, HTI_TERM_ON(room), 0};

    if (count == 1 && (ht_term_peek(r) == HT_TERM_MAP || desc->n_fields == 0 ||
                       hti_is_ref(desc))) {
        put_fields(&c, desc);
    } else {
        put_in_order(&c, desc, count);
    }
    r->err = ht_term_read_end(r);
    return finish(&c, desc);
}
