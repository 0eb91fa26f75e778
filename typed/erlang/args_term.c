/* SPDX-License-Identifier: Apache-2.0 */
/* args_term.c - converts message arguments and reply values built with
 * hardtack/args.h to Erlang terms, for when the receiver is an Erlang process.
 * It also lets the readers of args.h treat an Erlang list as a vector. */
#include "typed/erlang/args_term.h"

#include "actor/remote/erlang.h"
#include "actor/runtime.h"
#include "base/data/bytes.h"
#include "base/text/utf8.h"
#include "typed/erlang/term_text.h"

/* ---- converting an argument block to terms ------------------------------- */

static struct hti_term_int
integer_at(const uint8_t *p, size_t width, bool is_signed)
{
    bool negative = is_signed && p[0] >= 0x80;
    uint8_t wide[16];
    uint64_t low, high;

    memset(wide, negative ? 0xff : 0, sizeof(wide));
    memcpy(wide + sizeof(wide) - width, p, width);
    high = hti_get_be(wide, 8);
    low = hti_get_be(wide + 8, 8);
    return negative ? (struct hti_term_int){0 - low, ~high + (low == 0), true}
                    : (struct hti_term_int){low, high, false};
}

static void
put_number(ht_term *t, hti_note note, const uint8_t *p, size_t width)
{
    if (note == HTI_NOTE_BOOL) {
        ht_term_bool(t, p[0] == 1);
    } else if (note == HTI_NOTE_FLOAT) {
        ht_term_f64(t, width == 4 ? hti_f32_of_bits(hti_get_be(p, 4))
                                  : hti_f64_of_bits(hti_get_be(p, 8)));
    } else {
        hti_term_int(t, integer_at(p, width, note == HTI_NOTE_SIGNED));
    }
}

static void put_plain(ht_term *t, hti_note note, ht_bytes v)
{
    size_t width = note / HTI_NOTE_VEC;

    if (width > 0) {
        ht_term_list(t, v.len / width);
        for (size_t at = 0; at < v.len; at += width) {
            put_number(t, note % HTI_NOTE_VEC, (const uint8_t *)v.data + at,
                       width);
        }
        ht_term_nil(t);
    } else if (note == HTI_NOTE_UNIT) {
        ht_term_atom(t, "ok");
    } else if (note == HTI_NOTE_BYTES) {
        ht_term_binary(t, v.data, v.len);
    } else {
        put_number(t, note, v.data, v.len);
    }
}

static void put_value(ht_term *t, ht_node *node, ht_reader *r, hti_note note)
{
    if (note >= HTI_NOTE_MESSAGE) {
        ProtobufCMessage *m = ht_read_message(r, (const void *)note);

        hti_term_message(t, node, m);
        protobuf_c_message_free_unpacked(m, NULL);
    } else if (note == HTI_NOTE_REF) {
        ht_term_ref(t, node, node != NULL ? ht_read_ref(r, node) : (ht_ref){});
    } else {
        put_plain(t, note, ht_read_bytes(r));
    }
    hti_term_fail(t,
                  r->err == hti_reader_error(r, HT_EARGS) ? HT_EINVAL : r->err);
}

static void put_arguments(ht_term *t, ht_node *node, const ht_args *args)
{
    ht_reader r = {.data = args->data, .len = args->len};
    size_t count = hti_args_note(args, 0);

    ht_term_list(t, count);
    for (size_t i = 1; i <= count && t->err == HT_OK; i++) {
        put_value(t, node, &r, hti_args_note(args, i));
    }
    ht_term_nil(t);
}

void hti_term_of_reply_args(ht_term *t, ht_node *node, const ht_args *args)
{
    ht_reader r = {.data = args->data, .len = args->len, .bare = true};
    size_t count = hti_args_note(args, 0);
    hti_note note = count > 0 ? hti_args_note(args, count) : HTI_NOTE_UNIT;

    if (note != HTI_NOTE_UNIT) {
        ht_term_tuple(t, 2);
        ht_term_atom(t, "ok");
    }
    put_value(t, node, &r, note);
}

void ht_args_as_terms(ht_args *args, ht_node *node)
{
    uint8_t room[256];
    ht_term list = HTI_TERM_ON(room), out = HT_TERM_INIT;

    if (args->err != HT_OK || hti_args_is_closed(args)) {
        return;
    }
    if (args->bare) {
        args->err = HT_EINVAL;
        return;
    }
    put_arguments(&list, node, args);
    out.err = list.err;
    hti_term_list_to_args(&out, (ht_bytes){list.data, list.len});
    ht_term_fini(&list);
    ht_args_fini(args);
    *args = (ht_args){.data = out.data, .len = out.len, .err = out.err};
}

/* ---- reporting type mismatches ------------------------------------------- */

static unsigned argument_number(const ht_reader *r)
{
    ht_term_reader all = ht_term_of_bytes(r->data, r->len);
    unsigned number = 1;

    for ((void)ht_term_read_tuple(&all); all.err == HT_OK && all.at < r->at;
         number++) {
        (void)ht_term_read_raw(&all);
    }
    return number;
}

/* Logs that the next argument does not have the `wanted` type.  This is logged
 * at the info level rather than as a warning, because the handler may go on to
 * try other types. */
void hti_reader_misfit(const ht_reader *r, const char *wanted)
{
    ht_actor *self = ht_current();
    char text[HTI_TERM_REASON_SIZE];
    const ht_msg *msg;

    if (self == NULL || r->bare) {
        return;
    }
    msg = *hti_actor_served(self);
    (void)hti_utf8_format(
        text, sizeof text, "argument %u is %s, where %s is expected",
        argument_number(r), hti_term_describe(hti_reader_terms(r)),
        wanted != NULL ? wanted : "a message");
    hti_rt_log_misfit(ht_actor_node(self), HT_LOG_INFO, ht_self(self),
                      msg != NULL ? ht_msg_variant(msg) : NULL, text);
}

/* ---- reading a list as a vector ------------------------------------------ */

/* Reads one list element, and fails the reader if it does not fit in `width`
 * bytes.  An integer may fit as either signed or unsigned, because the caller
 * of ht_read_vec() does not say which it wants. */
static void check_element(ht_term_reader *r, size_t width)
{
    ht_term_kind kind = ht_term_peek(r);

    if (kind == HT_TERM_ATOM && width == 1) {
        (void)ht_term_read_bool(r);
    } else if (kind == HT_TERM_FLOAT && width == 4) {
        (void)hti_term_read_f32(r);
    } else if (kind == HT_TERM_FLOAT && width == 8) {
        (void)ht_term_read_f64(r);
    } else {
        struct hti_term_int v = hti_term_read_int(r);

        if (!hti_term_int_fits(v, width, v.negative)) {
            hti_term_refuse(r);
        }
    }
}

static ht_vec read_list(ht_term_reader *r, size_t width)
{
    size_t count = ht_term_read_list(r), begin = r->at, stride = 0;

    for (size_t i = 1; i <= count && r->err == HT_OK; i++) {
        check_element(r, width);
        stride = i == 1 ? r->at - begin : stride;
        if (r->at != begin + i * stride) {
            hti_term_refuse(r);
        }
    }
    ht_term_read_nil(r);
    return (ht_vec){r->data + begin, r->err == HT_OK ? count : 0,
                    (uint32_t)width, (uint32_t)stride};
}

ht_vec hti_term_read_vec(ht_term_reader *r, size_t width)
{
    ht_bytes bytes;

    if (width != 1 || ht_term_peek(r) != HT_TERM_BINARY) {
        return read_list(r, width);
    }
    bytes = ht_term_read_binary(r);
    return (ht_vec){bytes.data, bytes.len, 1, 0};
}

ht_term_reader hti_vec_term(const ht_vec *v, size_t i)
{
    ht_term_reader r = {.err = HT_EARGS};

    if (i < v->count) {
        r = ht_term_of_bytes(v->data + i * v->stride, v->stride);
        r.string = v->stride == 1 ? 2 : 0;
    }
    return r;
}
