/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_link.c - a peer that has the cookie sends any sequence of the frames
 * that steer a link, between cuts, full mailboxes and honest traffic.  The node
 * keeps its link to a third one, answers it, and leaves no call open.
 *
 * The hostile peer is a real node, into whose streams the frames are put.
 *
 * Input: steps of three bytes: what to do, and two arguments. */
#include <endian.h>
#include <string.h>

#include "cluster/link/link.h"
#include "tests/fuzz/fuzz.h"
#include "tests/lib/probe.h"

enum { VICTIM, HOSTILE, THIRD, NODES };

static struct pipe_world *w;
static struct pipe_node *nodes[NODES];
static struct probe probes[NODES];
static ht_ref narrow; /* on the victim; its mailbox is soon full */
static unsigned calls;
static const uint8_t zeros[256 * 300];

/* ---- forged frames ------------------------------------------------------ */

/* The hostile node has links only to the victim; later ones are handshakes. */
static struct hti_link *hostile_link(void)
{
    return TAILQ_FIRST(&nodes[HOSTILE]->cluster->links);
}

static void send_in_stream(struct hti_frame *frame)
{
    struct hti_link *link = hostile_link();

    if (link != NULL && link->attached && !link->detached) {
        ht_err err = hti_link_write_first(link, frame->bytes, frame->len);

        /* The hostile node's own outbox has a limit, too. */
        require(err == HT_OK || err == HT_EOVERLOAD);
    }
    hti_frame_free(frame);
}

#define EXTENSION(CASE, field, m)                                              \
    hti_frame_ext(                                                             \
        &(Hardtack__Wire__Extension){                                          \
            .base = PROTOBUF_C_MESSAGE_INIT(                                   \
                &hardtack__wire__extension__descriptor),                       \
            .msg_case = HARDTACK__WIRE__EXTENSION__MSG_##CASE,                 \
            .field = (m)},                                                     \
        HTI_PAIR_CONTROL)

/* A number near the true one, near 0, or huge. */
static uint64_t near(uint64_t truth, uint8_t x, uint8_t y)
{
    const uint64_t bases[] = {truth, truth - 256, 0, UINT64_MAX - 255};

    return bases[x % 4] + y;
}

static ProtobufCBinaryData instance(uint8_t x)
{
    return x < 192 ? hti_pb_bytes(nodes[x % NODES]->cluster->identity.instance,
                                  HTI_INSTANCE_BYTES)
                   : hti_pb_bytes(zeros, x % 32);
}

/* On a new connection, at any point of its handshake or after it. */
static void send_from(uint8_t x, uint8_t y)
{
    Hardtack__Wire__From m = HARDTACK__WIRE__FROM__INIT;
    struct hti_link *link;
    struct hti_frame *frame;

    pipe_break(nodes[HOSTILE], nodes[VICTIM]);
    pipe_run(w, x / 4 % 8);
    link = TAILQ_LAST(&nodes[HOSTILE]->cluster->links, hti_link_list);
    if (link != NULL && link->writer != NULL) {
        m.has_offset = true;
        m.offset = near(hostile_link()->stream.out.at, x, y);
        frame = EXTENSION(FROM, from, &m);
        require(hti_link_conn_send(link->writer, frame->bytes, frame->len) ==
                HT_OK);
        hti_frame_free(frame);
    }
}

static void send_ack(uint8_t x, uint8_t y)
{
    Hardtack__Wire__Ack m = HARDTACK__WIRE__ACK__INIT;

    m.has_received = m.has_last = true;
    m.received = near(
        hostile_link() != NULL ? hostile_link()->stream.received : 0, x, y);
    m.last = x >= 224;
    m.has_every = (x & 4) != 0;
    m.has_handled = m.has_ended = m.has_dropped = (x & 8) != 0;
    m.every = m.handled = m.ended = m.dropped = near(0, x / 16, y);
    m.has_listed = y % 16 == 15;
    m.listed = x;
    send_in_stream(EXTENSION(ACK, ack, &m));
}

static void send_mailbox(uint8_t x, uint8_t y)
{
    Hardtack__Wire__Mailbox m = HARDTACK__WIRE__MAILBOX__INIT;

    m.has_pid = true;
    m.pid = x < 128 ? probes[HOSTILE].ref.pid : near(0, x / 2, y);
    send_in_stream(x % 2 ? EXTENSION(FULL, full, &m)
                         : EXTENSION(WRITABLE, writable, &m));
}

static void send_leave(uint8_t x, uint8_t y)
{
    Hardtack__Wire__Leave m = HARDTACK__WIRE__LEAVE__INIT;
    Hardtack__Wire__Flush flush = HARDTACK__WIRE__FLUSH__INIT;
    uint8_t why[256];

    memset(why, y, sizeof why);
    m.has_why = m.has_within_ms = true;
    m.why = hti_pb_bytes(why, x);
    m.within_ms = (uint32_t)near(0, x, y);
    send_in_stream(EXTENSION(LEAVE, leave, &m));
    flush.has_number = true;
    flush.number = near(0, x, y);
    send_in_stream(y % 2 == 0 ? EXTENSION(FLUSH, flush, &flush)
                              : EXTENSION(FLUSHED, flushed, &flush));
}

static void send_ask(uint8_t x, uint8_t y)
{
    Hardtack__Wire__Ask m = HARDTACK__WIRE__ASK__INIT;

    m.has_instance = true;
    m.instance = instance(x);
    for (unsigned i = 0; i <= y % 16u; i++) {
        send_in_stream(EXTENSION(ASK, ask, &m));
    }
}

static void send_tell(uint8_t x, uint8_t y)
{
    Hardtack__Wire__Tell m = HARDTACK__WIRE__TELL__INIT;

    m.has_instance = true;
    m.instance = instance(x);
    m.has_heard_ms = y != 0;
    m.heard_ms = near(pipe_now_ms(w), x, y);
    send_in_stream(EXTENSION(TELL, tell, &m));
}

/* Whether or not it was told to stop. */
static void send_casts(uint8_t x, uint8_t y)
{
    const struct hti_wire_cast cast = {
        .to = narrow.pid, .variant = {"x", 1}, .what = {zeros, (size_t)y * 32}};

    for (unsigned i = 0; i <= x % 16u; i++) {
        send_in_stream(hti_frame_cast(&cast, 0));
    }
}

/* To members twice, to nobody, and with a part of a pid at the end. */
static void send_group_cast(uint8_t x, uint8_t y)
{
    const uint64_t some[] = {narrow.pid, probes[VICTIM].ref.pid, 0, UINT64_MAX};
    uint64_t pids[32];
    const struct hti_wire_cast cast = {
        .variant = {"x", 1},
        .what = {zeros, (size_t)y * 32},
        .to_many = {pids, x < 192 ? x / 8u * 8 : x}};

    for (unsigned i = 0; i < 32; i++) {
        pids[i] = htole64(some[(y >> i % 4 * 2) % 4]);
    }
    send_in_stream(hti_frame_cast(&cast, 0));
}

/* Few numbers are used, so that casts often meet their lists. */
static void send_list(uint8_t x, uint8_t y)
{
    Hardtack__Wire__List m = HARDTACK__WIRE__LIST__INIT;
    const uint64_t pids[] = {htole64(y % 2 ? narrow.pid : y),
                             htole64(UINT64_MAX - y / 2)};

    m.has_number = m.has_pids = true;
    m.number = x < 240 ? x % 4u : 1015u + x % 16u;
    m.pids = hti_pb_bytes(pids, y < 224 ? 8 + x / 4 % 2 * 8u : y % 16u);
    send_in_stream(EXTENSION(LIST, list, &m));
}

static void send_cast_to_lists(uint8_t x, uint8_t y)
{
    const uint8_t numbers[] = {x % 4, 0, x / 4 % 4, 0, x, x / 64};
    const struct hti_wire_cast cast = {
        .variant = {"x", 1},
        .what = {zeros, (size_t)y * 32},
        .to_lists = {numbers, y < 192 ? 2 + y % 2 * 2u : y % 7u}};

    send_in_stream(hti_frame_cast(&cast, 0));
}

/* ---- what else happens -------------------------------------------------- */

static void cast_to_group(uint8_t x, uint8_t y)
{
    (void)ht_group_cast(nodes[x % 2]->node, NULL, "g", "x", zeros,
                        (size_t)y * (x < 224 ? 1 : 300));
}

static void victim_sends(uint8_t x, uint8_t y)
{
    struct pipe_node *victim = nodes[VICTIM];
    ht_ref to = ht_find(victim->node, "hostile");

    pipe_hold(victim, false);
    if (x % 2 == 0) {
        calls += probe_call(victim, &probes[VICTIM], to,
                            y % 2 ? "echo" : "hold", "", HT_INFINITE) == HT_OK;
    } else if (ht_cast(victim->node, to, "x", zeros, (size_t)y * 300) ==
               HT_EBUSY) {
        (void)probe_notify_writable(victim, &probes[VICTIM], to);
    }
}

static void disturb(uint8_t x, uint8_t y)
{
    if (x % 4 == 0) {
        pipe_break(nodes[HOSTILE], nodes[VICTIM]);
    } else if (x % 4 == 1) {
        pipe_hold(nodes[VICTIM], y % 2);
    } else {
        pipe_stall(nodes[x % 2], nodes[1 - x % 2], y % 2);
    }
}

/* For less than the grace.  The hostile node is the only witness. */
static void break_third(uint8_t x, uint8_t y)
{
    pipe_set_listening(nodes[THIRD], false);
    pipe_break(nodes[VICTIM], nodes[THIRD]);
    pipe_run(w, 600);
    send_tell(x, y);
    pipe_run(w, 2);
    pipe_set_listening(nodes[THIRD], true);
    pipe_run(w, 300);
}

static void let_time_pass(uint8_t x, uint8_t y)
{
    pipe_run(w, x < 192 ? y % 8u : y * 25u);
}

static void (*const steps[])(uint8_t x, uint8_t y) = {
    let_time_pass,   send_from,  send_ack,
    send_mailbox,    send_leave, send_ask,
    send_tell,       send_casts, cast_to_group,
    victim_sends,    disturb,    break_third,
    send_group_cast, send_list,  send_cast_to_lists,
};

/* ---- a run -------------------------------------------------------------- */

static void start(void)
{
    static const char *const names[] = {"victim", "hostile", "third"};
    static const ht_behavior idle = {};
    const ht_actor_spec spec = {.behavior = &idle, .mailbox_messages_max = 4};

    w = pipe_new(1);
    calls = 0;
    memset(probes, 0, sizeof probes);
    for (unsigned i = 0; i < NODES; i++) {
        nodes[i] = pipe_start(
            w, names[i], &(struct pipe_opts){.outbox_bytes_max = 32 * 1024});
        require(probe_spawn(nodes[i], names[i], false, &probes[i]) == HT_OK);
        require(ht_group_join(nodes[i]->node, NULL, "g", probes[i].ref) ==
                HT_OK);
    }
    require(ht_spawn(nodes[VICTIM]->node, &spec, &narrow) == HT_OK);
    require(ht_group_join(nodes[VICTIM]->node, NULL, "g", narrow) == HT_OK);
    require(probe_watch_nodes(nodes[THIRD], &probes[THIRD]) == HT_OK);
    require(pipe_connect(nodes[HOSTILE], "victim:1", NULL, false, NULL, NULL) ==
            HT_OK);
    require(pipe_connect(nodes[VICTIM], "third:1", NULL, false, NULL, NULL) ==
            HT_OK);
    pipe_settle(w);
    pipe_set_latency(w, 1);
}

static void finish(void)
{
    struct probe *third = &probes[THIRD];

    pipe_hold(nodes[VICTIM], false);
    pipe_run(w, 20);
    pipe_stop(nodes[HOSTILE]);
    pipe_run(w, 6000);
    require(probe_call(nodes[THIRD], third, ht_find(third->node, "victim"),
                       "echo", "", 1000) == HT_OK);
    pipe_run(w, 20);
    require(third->replies == 1 && third->reply_err == HT_OK);
    require(third->ups == 1);
    require(probes[VICTIM].replies == calls);
    pipe_free(w);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    start();
    for (; size >= 3; data += 3, size -= 3) {
        steps[data[0] % (sizeof steps / sizeof steps[0])](data[1], data[2]);
    }
    finish();
    return 0;
}
