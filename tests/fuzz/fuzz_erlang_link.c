/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_erlang_link.c - an Erlang node that has the cookie sends any sequence of
 * control tuples, messages, fragments and bytes, and strangers send any
 * handshake.  All that the node sends decodes, its calls end once, and an actor
 * that was never shown gets nothing.
 *
 * Input: steps of four bytes: what to do, and three arguments. */
#include "cluster/erlang/erlang.h"
#include "tests/fuzz/fuzz.h"
#include "tests/lib/erl.h"
#include "tests/lib/erl_vectors.h"
#include "tests/lib/probe.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static struct pipe_node *c;
static struct erl e;
static struct probe caller, named, secret;
static struct hti_term_reference last_ref; /* that the node has made */
static unsigned calls;

/* ---- terms -------------------------------------------------------------- */

static ht_bytes target(unsigned x)
{
    static const char *const names[] = {"named", "pg", "net_kernel",
                                        "global_name_server", ""};
    const uint64_t pids[] = {
        named.ref.pid,    hti_erl_name_pid(hti_bytes_of("pg")),
        HTI_ERL_PID_NODE, caller.ref.pid,
        secret.ref.pid,   0,
        UINT64_MAX};

    x %= COUNT(pids) + COUNT(names);
    return x < COUNT(pids) ? erl_actor(pids[x])
                           : TERM("%a", names[x - COUNT(pids)]);
}

/* Its elements: p a process there, t a target here, r and R a reference from
 * there and from here, g a group. */
struct form {
    const char *text, *elements;
};

static ht_bytes fill(const struct form *form, unsigned x)
{
    static const char *const groups[] = {"g", "<<\"g\">>", "<<>>", "{g}"};
    ht_bytes v[4] = {{0}};

    for (unsigned i = 0; form->elements[i] != '\0'; i++) {
        char element = form->elements[i];

        v[i] = element == 'p'   ? erl_pid(&e, 1 + (x >> (4 + i)) % 2)
               : element == 't' ? target(x % 16)
               : element == 'r' ? erl_ref(&e, x >> 7)
               : element == 'g' ? TERM(groups[(x >> 5) % 4])
                                : erl_encode_ref(&last_ref);
    }
    return TERM(form->text, v[0], v[1], v[2], v[3]);
}

/* The first WITH_PAYLOAD have one. */
enum { WITH_PAYLOAD = 9 };
static const struct form controls[] = {
    {"{22, %t, %t}", "pt"},
    {"{6, %t, '', %t}", "pt"},
    {"{33, %t, %t}", "pR"},
    {"{24, %t, %t}", "pt"},
    {"{37, 16, %t, %t}", "pt"},
    {"{28, %t, %t, %t}", "ptR"},
    {"{2, '', %t}", "t"},
    {"{29, %t, %t, %t, {erpc, execute_call, 4}, [monitor]}", "rpp"},
    {"{29, %t, %t, %t, {erpc, execute_cast, 3}, []}", "rpp"},
    {"{1, %t, %t}", "pt"},
    {"{35, 1, %t, %t}", "pt"},
    {"{36, 1, %t, %t}", "pt"},
    {"{19, %t, %t, %t}", "ptr"},
    {"{20, %t, %t, %t}", "ptr"},
    {"{31, %t, %t, 0, notsup}", "Rt"},
    {"{21, server, %t, %t, noproc}", "tR"},
};

static const struct form payloads[] = {
    {"kill", ""},
    {"{'$gen_call', {%t, [alias | %t]}, hold}", "pr"},
    {"{'$gen_call', {%t, %t}, {is_auth, x}}", "pt"},
    {"{'$gen_call', {%t, \"tag\"}, fail}", "t"},
    {"{'$gen_cast', {init_connect, 1, 2, 3}}", ""},
    {"{[alias | %t], {ok, [1, 300]}}", "R"},
    {"{%t, return, ['f@h']}", "R"},
    {"[%t, named, hold, \"ab\"]", "r"},
    {"[named, fail, []]", ""},
    {"{io_request, %t, %t, {put_chars, unicode, \"x\"}}", "pr"},
    {"{discover, %t}", "p"},
    {"{discover, %t, 1}", "p"},
    {"{'$gen_cast', {sync, %t, [{%t, [%t, %t]}]}}", "pgpp"},
    {"{'$gen_cast', {local_data, %t, 1, #{%t => [%t]}}}", "pgp"},
    {"{join, %t, %t, %t}", "pgp"},
    {"{leave, %t, [%t], [%t, g]}", "ppg"},
    {"{update, %t, [{%t, [%t], [%t]}]}", "pgpp"},
    {"{system, {%t, [alias | %t]}, get_state}", "pr"},
};

/* ---- steps -------------------------------------------------------------- */

static struct hti_bytes body; /* of the last message */

static void make_body(const uint8_t *a)
{
    size_t i = a[0] % COUNT(controls);
    ht_bytes part = fill(&controls[i], a[1]);

    body.len = 0;
    hti_bytes_put(&body, part.data, part.len);
    part = i < WITH_PAYLOAD ? fill(&payloads[a[2] % COUNT(payloads)], a[1])
                            : NOTHING;
    hti_bytes_put(&body, part.data, part.len);
}

static void send_message(const uint8_t *a)
{
    make_body(a);
    erl_send(&e, (ht_bytes){body.data, body.len}, NOTHING);
}

static void send_damaged(const uint8_t *a)
{
    body.data[a[0] % body.len] = a[1];
    erl_send(&e,
             (ht_bytes){body.data,
                        a[2] < 64 ? body.len - a[2] % body.len : body.len},
             NOTHING);
}

static void send_fragment(const uint8_t *a)
{
    static const uint8_t zeros[256 * 64];

    erl_send_fragment(&e, a[0] % 2, a[0] / 2u % 4, a[1] % 4u,
                      a[0] % 2 ? (ht_bytes){body.data, body.len}
                               : (ht_bytes){zeros, (size_t)a[2] * 64});
}

static void send_bytes(const uint8_t *a)
{
    pipe_raw_send(e.end, (uint8_t[]){0, 0, 0, a[0] % 4, a[1], a[2]}, 6);
}

/* The recorded digests are not those of the node's challenges. */
static void stranger_greets(const uint8_t *a)
{
    struct pipe_end *dialled = pipe_raw_accept(c->world);
    struct pipe_end *end = dialled != NULL ? dialled : pipe_raw_erlang(c);
    ht_bytes good = erl_hex(dialled != NULL ? E_OK E_CHALLENGE E_ACK
                            : a[2] % 2      ? E_NAME "00057374727565" E_REPLY
                                            : E_NAME E_REPLY);
    unsigned before = secret.authenticated;
    uint8_t bytes[ERL_TERM_MAX];

    memcpy(bytes, good.data, good.len);
    bytes[a[0] % good.len] = a[1];
    pipe_raw_send(end, bytes, good.len);
    pipe_raw_close(end);
    pipe_settle(c->world);
    require(secret.authenticated == before);
}

static void node_acts(const uint8_t *a)
{
    ht_ref to = a[1] % 4 < 2
                    ? (ht_ref){hti_rt_find_node(c->node, "e@h"), 1u + a[1] % 2}
                    : ht_find(c->node, a[1] % 2 ? "e@h:server" : "e@h:rpc:m");

    switch (a[0] % 8) {
    case 0:
        calls += probe_call(c, &caller, to, "f", "", a[2] * 10u) == HT_OK;
        break;
    case 1:
        (void)probe_monitor(c, &caller, to);
        break;
    case 2:
        (void)(a[2] % 2 ? probe_link : probe_unlink)(c, &caller, to);
        break;
    case 3:
        (void)(a[2] % 2 ? ht_group_join : ht_group_leave)(c->node, NULL, "g",
                                                          named.ref);
        break;
    case 4:
        (void)probe_reply_held(c, &named);
        break;
    case 5:
        (void)ht_group_cast(c->node, NULL, a[2] % 2 ? "g" : ":g", "x", NULL, 0);
        break;
    case 6:
        e.creation += a[2] % 2u;
        erl_close(&e);
        break;
    default:
        pipe_run(c->world, (uint64_t)a[2] * 25);
        break;
    }
}

/* ---- a run -------------------------------------------------------------- */

static void listen_to_node(void)
{
    for (unsigned i = 0; i < 2; i++) {
        if (e.end == NULL || e.is_closed) {
            require(erl_dial(&e));
        }
        while (erl_next(&e)) {
            if (e.m.op == HTI_ERL_MONITOR || e.m.op == HTI_ERL_SPAWN) {
                memcpy(last_ref.words, e.m.ref.words, sizeof last_ref.words);
            }
        }
    }
    if (named.ended) {
        require(probe_spawn(c, "named", false, &named) == HT_OK);
    }
}

static void start(void)
{
    c = erl_start_node(pipe_new(1), (struct pipe_opts){.transitive = true,
                                                       .message_max = 4096});
    e = erl_of(c);
    calls = 0;
    last_ref = (struct hti_term_reference){{"c@h", 3}, 0x0c0c0c0c, 3, {0}};
    caller.trap_exit = named.ended = true;
    require(probe_spawn(c, NULL, false, &caller) == HT_OK);
    require(probe_spawn(c, NULL, false, &secret) == HT_OK);
    require(probe_watch_nodes(c, &secret) == HT_OK);
    listen_to_node();
    make_body((uint8_t[3]){});
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const steps[])(const uint8_t *) = {
        send_message,  send_message, send_message,    send_damaged,
        send_fragment, send_bytes,   stranger_greets, node_acts};

    start();
    for (; size >= 4; data += 4, size -= 4) {
        steps[data[0] % COUNT(steps)](data + 1);
        listen_to_node();
    }
    erl_close(&e);
    require(!caller.ended && caller.replies == calls);
    require(!secret.ended && secret.casts + secret.calls == 0);
    require(ht_group_members(c->node, NULL, ":g", NULL, 0) == 0);
    hti_bytes_fini(&body);
    pipe_free(c->world);
    return 0;
}
