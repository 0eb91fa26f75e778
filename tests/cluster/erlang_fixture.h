/* SPDX-License-Identifier: Apache-2.0 */
/* erlang_fixture.h - a Hardtack node with a few actors, and fake Erlang nodes
 * (tests/lib/erl.h) through which a test talks to it. */
#ifndef TESTS_CLUSTER_ERLANG_FIXTURE_H
#define TESTS_CLUSTER_ERLANG_FIXTURE_H

#include "cluster/erlang/erlang.h"
#include "tests/lib/check.h"
#include "tests/lib/erl.h"
#include "tests/lib/erl_vectors.h"
#include "tests/lib/probe.h"

static struct pipe_world *w;
static struct pipe_node *c;
static struct erl e, f; /* f is not connected at first */
/* The actors, indexed by pid.  The pids match those in erl_vectors.h. */
static struct probe probes[7];
enum { WATCHER = 1, NAMELESS, LOCAL_ONLY, MEMBER, CALCULATOR, NAMED };

#define P (erl_pid(&e, 9))

/* Replies with the sum of two numbers.  Any other message ends the actor. */
static inline ht_err calculate(ht_actor *self, const ht_msg *msg, ht_call call)
{
    ht_term_reader r = ht_term_args(msg);
    int64_t a = ht_term_read_i64(&r), b = ht_term_read_i64(&r);
    ht_term t = HT_TERM_INIT;

    if (r.err != HT_OK) {
        return HT_EIO;
    }
    ht_term_i64(&t, a + b);
    return ht_term_reply(self, call, &t);
}

static inline void start(struct pipe_opts opts)
{
    static const ht_behavior calculator = {.handle = calculate};
    static const char *const names[7] = {[LOCAL_ONLY] = "secret",
                                         [NAMED] = "named"};

    w = pipe_new(1);
    c = erl_start_node(w, opts);
    e = f = erl_of(c);
    for (unsigned i = 1; i < 7; i++) {
        probes[i].trap_exit = true;
        CHECK_OK(i == CALCULATOR
                     ? ht_spawn(c->node,
                                &(ht_actor_spec){.behavior = &calculator,
                                                 .name = "calculator"},
                                &probes[i].ref)
                     : probe_spawn(c, names[i], i == LOCAL_ONLY, &probes[i]));
        assert_int_equal(probes[i].ref.pid, i);
    }
    CHECK_OK(probe_watch_nodes(c, &probes[WATCHER]));
}

static inline void hears_nothing(struct erl *who)
{
    CHECK(!erl_next(who));
    CHECK(!who->is_closed);
}

static inline void is_closed(struct erl *who)
{
    while (erl_next(who)) {
    }
    CHECK(who->is_closed);
}

static inline void connected(struct pipe_opts opts)
{
    start(opts);
    CHECK(erl_dial(&e));
    hears_nothing(&e);
}
#define USUAL ((struct pipe_opts){})

static inline int finish(void **)
{
    erl_close(&e);
    erl_close(&f);
    pipe_free(w);
    return 0;
}

static inline ht_ref process(const struct erl *of, uint64_t pid)
{
    ht_ref ref = {};

    CHECK_OK(hti_rt_pid_in(c->node, hti_bytes_of(of->name), of->creation, pid,
                           &ref));
    return ref;
}

#define SAME(got, want)                                                        \
    do {                                                                       \
        ht_bytes got_ = (got), want_ = (want);                                 \
        assert_int_equal(got_.len, want_.len);                                 \
        assert_memory_equal(got_.data, want_.data, got_.len);                  \
    } while (0)
#define HEARS_OP(who, want)                                                    \
    do {                                                                       \
        CHECK(erl_next(who));                                                  \
        assert_int_equal((who)->m.op, HTI_ERL_##want);                         \
    } while (0)
#define HEARS(who, op, ...)                                                    \
    do {                                                                       \
        HEARS_OP(who, op);                                                     \
        SAME((who)->m.payload, TERM(__VA_ARGS__));                             \
    } while (0)
#define HEARS_FRAME(want)                                                      \
    do {                                                                       \
        CHECK(erl_next(&e));                                                   \
        SAME(((ht_bytes){e.frame.data, e.frame.len}), want);                   \
    } while (0)

/* Decodes a test vector, replacing the pid `was` of c@h with the pid `is`. */
static inline ht_bytes with_pid(const char *digits, uint64_t was, uint64_t is)
{
    ht_bytes frame = erl_hex(digits), old = erl_actor(was), new = erl_actor(is);
    uint8_t *at;

    while ((at = memmem(frame.data, frame.len, old.data, old.len)) != NULL) {
        memcpy(at, new.data, new.len);
    }
    return frame;
}

static inline void say(ht_bytes frames)
{
    pipe_raw_send(e.end, frames.data, frames.len);
    pipe_settle(w);
}

/* Sends what gen_server:call/2 does: a monitor, followed by the request. */
static inline void call(ht_bytes to, ht_bytes request)
{
    bool is_pid = *(const uint8_t *)to.data == HTI_TAG_PID;

    erl_send(&e, TERM("{19, %t, %t, %t}", P, to, erl_ref(&e, 1)), NOTHING);
    erl_send(&e, TERM(is_pid ? "{22, %t, %t}" : "{6, %t, '', %t}", P, to),
             TERM("{'$gen_call', {%t, [alias | %t]}, %t}", P, erl_ref(&e, 1),
                  request));
}

#endif /* TESTS_CLUSTER_ERLANG_FIXTURE_H */
