/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/erl.h"

#include <stdio.h>
#include <stdlib.h>

#include <openssl/evp.h>
#include <sodium.h>

#define CHALLENGE 77

static void require(bool condition, const char *what)
{
    if (!condition) {
        fprintf(stderr, "erl: %s\n", what);
        abort();
    }
}

/* ---- terms -------------------------------------------------------------- */

ht_bytes erl_keep(const ht_term *t)
{
    static uint8_t ring[64][ERL_TERM_MAX];
    static unsigned next;

    require(t->err == HT_OK && t->len <= ERL_TERM_MAX,
            "the test's term is bad");
    return (ht_bytes){memcpy(ring[next++ % 64], t->data, t->len), t->len};
}

ht_bytes erl_hex(const char *digits)
{
    uint8_t room[ERL_TERM_MAX];
    ht_term t = HTI_TERM_ON(room);

    require(sodium_hex2bin(room, sizeof room, digits, strlen(digits), NULL,
                           &t.len, NULL) == 0,
            "the test's digits are bad");
    return erl_keep(&t);
}

ht_bytes erl_pid(const struct erl *e, uint64_t pid)
{
    uint8_t room[ERL_TERM_MAX];
    ht_term t = HTI_TERM_ON(room);

    hti_term_pid(
        &t, &(struct hti_term_pid){hti_bytes_of(e->name), e->creation, pid});
    return erl_keep(&t);
}

ht_bytes erl_actor(uint64_t pid)
{
    return erl_pid(&(struct erl){.name = "c@h", .creation = 0x0c0c0c0c}, pid);
}

ht_bytes erl_encode_ref(const struct hti_term_reference *ref)
{
    uint8_t room[ERL_TERM_MAX];
    ht_term t = HTI_TERM_ON(room);

    hti_term_reference(&t, ref);
    return erl_keep(&t);
}

ht_bytes erl_ref(const struct erl *e, uint32_t number)
{
    return erl_encode_ref(&(struct hti_term_reference){
        hti_bytes_of(e->name), e->creation, 5, {1, 2, 3, 4, number}});
}

/* ---- the stream --------------------------------------------------------- */

struct pipe_node *erl_start_node(struct pipe_world *w, struct pipe_opts opts)
{
    opts.erlang_cookie = ERL_COOKIE;
    opts.incarnation = 0x0c0c0c0c;
    opts.address = "c:1";
    return pipe_start(w, "c@h", &opts);
}

struct erl erl_of(struct pipe_node *node)
{
    return (struct erl){.node = node,
                        .name = "e@h",
                        .cookie = ERL_COOKIE,
                        .creation = 0x0e0e0e0e,
                        .flags = ERL_FLAGS_25};
}

void erl_close(struct erl *e)
{
    if (e->end != NULL) {
        pipe_raw_close(e->end);
        pipe_settle(e->node->world);
    }
    e->end = NULL;
    e->is_closed = false;
    hti_bytes_fini(&e->frame);
    for (unsigned i = 0; i < ERL_LANES; i++) {
        hti_bytes_fini(&e->lanes[i]);
        e->numbers[i] = 0;
    }
}

static bool read_bytes(struct erl *e, size_t len)
{
    uint8_t *at = hti_bytes_add(&e->frame, len);
    long n = 0;

    while (len > 0 && (n = pipe_raw_read(e->end, at, len)) > 0) {
        at += n;
        len -= (size_t)n;
    }
    e->is_closed = n < 0;
    return len == 0;
}

static bool read_frame(struct erl *e, size_t width)
{
    pipe_settle(e->node->world);
    e->frame.len = 0;
    return e->end != NULL && read_bytes(e, width) &&
           read_bytes(e, (size_t)hti_get_be(e->frame.data, width));
}

static void put(struct hti_bytes *b, uint64_t value, size_t width)
{
    hti_put_be(hti_bytes_add(b, width), value, width);
}

/* Sends `b` after a length prefix of `width` bytes, and frees it. */
static void write_frame(struct erl *e, struct hti_bytes *b, size_t width)
{
    uint8_t head[4];

    hti_put_be(head, b->len, width);
    pipe_raw_send(e->end, head, width);
    pipe_raw_send(e->end, b->data, b->len);
    hti_bytes_fini(b);
}

/* ---- the handshake ------------------------------------------------------ */

static void say_name(struct erl *e, const uint32_t *challenge)
{
    struct hti_bytes b = {};

    put(&b, 'N', 1);
    put(&b, e->flags, 8);
    if (challenge != NULL) {
        put(&b, *challenge, 4);
    }
    put(&b, e->creation, 4);
    put(&b, strlen(e->name), 2);
    hti_bytes_put(&b, e->name, strlen(e->name));
    write_frame(e, &b, 2);
}

/* Sends the digest of the challenge at offset `at` in the last frame read. */
static void say_digest(struct erl *e, uint8_t kind, size_t at)
{
    struct hti_bytes b = {};
    char text[128];
    int len = snprintf(text, sizeof text, "%s%u", e->cookie,
                       (unsigned)hti_get_be(e->frame.data + at, 4));

    put(&b, kind, 1);
    if (kind == 'r') {
        put(&b, CHALLENGE, 4);
    }
    EVP_Digest(text, (size_t)len, hti_bytes_add(&b, 16), NULL, EVP_md5(), NULL);
    write_frame(e, &b, 2);
}

void erl_say_status(struct erl *e, const char *status)
{
    struct hti_bytes b = {};

    put(&b, 's', 1);
    hti_bytes_put(&b, status, strlen(status));
    write_frame(e, &b, 2);
}

const char *erl_read_status(struct erl *e)
{
    if (!read_frame(e, 2)) {
        return "";
    }
    put(&e->frame, 0, 1);
    return (const char *)e->frame.data + 3;
}

const char *erl_greet(struct erl *e)
{
    erl_close(e);
    e->end = pipe_raw_erlang(e->node);
    say_name(e, NULL);
    return erl_read_status(e);
}

bool erl_prove(struct erl *e)
{
    if (!read_frame(e, 2)) {
        return false;
    }
    say_digest(e, 'r', 11);
    return read_frame(e, 2) && e->frame.data[2] == 'a';
}

bool erl_dial(struct erl *e)
{
    if (strcmp(erl_greet(e), "alive") == 0) {
        erl_say_status(e, "true");
    }
    return erl_prove(e);
}

bool erl_accept(struct erl *e)
{
    erl_close(e);
    pipe_settle(e->node->world);
    e->end = pipe_raw_accept(e->node->world);
    return read_frame(e, 2);
}

bool erl_challenge(struct erl *e, uint32_t challenge)
{
    say_name(e, &challenge);
    if (!read_frame(e, 2)) {
        return false;
    }
    say_digest(e, 'a', 3);
    return true;
}

/* ---- messages ----------------------------------------------------------- */

void erl_send(struct erl *e, ht_bytes control, ht_bytes payload)
{
    struct hti_bytes b = {};

    put(&b, 0x834400, 3);
    hti_bytes_put(&b, control.data, control.len);
    hti_bytes_put(&b, payload.data, payload.len);
    write_frame(e, &b, 4);
}

void erl_send_fragment(struct erl *e,
                       bool is_first,
                       uint64_t sequence,
                       uint64_t number,
                       ht_bytes body)
{
    struct hti_bytes b = {};

    put(&b, is_first ? 0x8345 : 0x8346, 2);
    put(&b, sequence, 8);
    put(&b, number, 8);
    if (is_first) {
        put(&b, 0, 1);
    }
    hti_bytes_put(&b, body.data, body.len);
    write_frame(e, &b, 4);
}

/* Adds the fragment just read to its message.  Returns true if that completes
 * the message. */
static bool assemble(struct erl *e)
{
    struct hti_erl_fragment f;
    struct hti_bytes *lane;

    require(hti_erl_fragment_decode(
                (ht_bytes){e->frame.data + 4, e->frame.len - 4}, &f) == HT_OK &&
                f.sequence < ERL_LANES,
            "bad header");
    require(e->numbers[f.sequence] == (f.is_first ? 0 : f.number),
            "fragment out of order");
    lane = &e->lanes[f.sequence];
    lane->len = f.is_first ? 0 : lane->len;
    hti_bytes_put(lane, f.body.data, f.body.len);
    e->numbers[f.sequence] = f.number - 1;
    e->body = (ht_bytes){lane->data, lane->len};
    return f.number == 1;
}

static bool is_routine(struct erl *e)
{
    const struct hti_erl_control *m = &e->m;
    bool is_ping = m->to.name.data != NULL && m->to.name.len == 0;

    if (m->op == HTI_ERL_SPAWN && m->ref.words[0] == HTI_ERL_FOR_IDS) {
        erl_send(e,
                 TERM("{28, %t, %t, %t}", erl_pid(e, 1),
                      erl_actor(m->from.pid.pid), erl_encode_ref(&m->ref)),
                 TERM(e->has_wide_pids ? "{%t, return, pid}"
                                       : "{%t, error, badarg, []}",
                      erl_encode_ref(&m->ref)));
        return true;
    }
    if (m->op != HTI_ERL_MONITOR ||
        (!is_ping && !hti_erl_is(m->to.name, "pg"))) {
        return false;
    }
    e->pings += is_ping;
    if (is_ping || !e->runs_pg) {
        erl_send(e,
                 TERM("{28, %a, %t, %t}", is_ping ? "" : "pg",
                      erl_actor(m->from.pid.pid), erl_encode_ref(&m->ref)),
                 TERM("noproc"));
    }
    return true;
}

bool erl_next(struct erl *e)
{
    while (read_frame(e, 4)) {
        ht_term_reader r;

        if (!assemble(e)) {
            continue;
        }
        require(hti_erl_control_decode(e->body, false, &e->m) == HT_OK,
                "bad control tuple");
        r = ht_term_of_bytes(e->m.payload.data, e->m.payload.len);
        require(r.len == 0 || ht_term_read_raw(&r).len == r.len, "bad payload");
        require(e->m.op != HTI_ERL_EXIT || e->m.to.pid.creation == e->creation,
                "exit signal to an earlier life");
        if (!is_routine(e)) {
            return true;
        }
    }
    return false;
}
