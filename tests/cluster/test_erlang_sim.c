/* SPDX-License-Identifier: Apache-2.0 */
/* A node and an Erlang node do what a seed says, on simulated time.  The peer
 * cuts, stalls, restarts its pg, and comes back with a new creation.  It is as
 * strict as OTP: pg takes no unknown form, and no leave without a join.  In the
 * end both agree on groups and monitors, and each call has ended once.
 *
 * HT_ERLANG_SEEDS says how many seeds are run. */
#include "tests/cluster/erlang_fixture.h"

enum { ACTORS = 4, PROCESSES = 4, GROUPS = 3, STEPS = 300, FIRST = 100 };

static const char *const groups[GROUPS] = {"a", "b", ":c"};
static const char *const group_terms[GROUPS] = {"<<\"a\">>", "<<\"b\">>", "c"};

static struct {
    uint64_t seed, rng;
    struct probe actors[ACTORS];
    bool joined[GROUPS][ACTORS];
    unsigned calls; /* that were accepted here */

    /* The peer's side. */
    unsigned times[GROUPS][PROCESSES];
    uint64_t scope;
    struct {
        uint64_t node_scope; /* 0: not known */
        uint64_t view[GROUPS][ACTORS];
    } pg;
    struct {
        int monitors; /* of the node's calls */
        int waiting;  /* its own calls, and its monitors of what has ended */
        bool watches[ACTORS];
    } link;
    uint32_t refs;
} s;

static unsigned below(unsigned n)
{
    return (unsigned)(hti_hash_stable(&s.seed, sizeof s.seed, s.rng++) % n);
}

static bool is_29(void)
{
    return e.flags == ERL_FLAGS_29;
}

/* ---- the peer's pg ------------------------------------------------------ */

static void replace(uint64_t *view, uint64_t old, uint64_t new)
{
    unsigned at = ACTORS;

    for (unsigned i = 0; i < ACTORS; i++) {
        CHECK(new == 0 || view[i] != new);
        at = view[i] == old ? i : at;
    }
    CHECK(at < ACTORS);
    view[at % ACTORS] = new;
}

static uint64_t *read_group(ht_term_reader *r)
{
    ht_bytes term = ht_term_read_raw(r);
    unsigned g = 0;

    while (g < GROUPS - 1 && !hti_bytes_equal(term, TERM(group_terms[g]))) {
        g++;
    }
    SAME(term, TERM(group_terms[g]));
    return s.pg.view[g];
}

static void read_pids(ht_term_reader *r, uint64_t *view, bool joined)
{
    for (size_t n = ht_term_read_list(r); n > 0; n--) {
        uint64_t pid = hti_term_read_pid(r).pid;

        replace(view, joined ? 0 : pid, joined ? pid : 0);
    }
    ht_term_read_nil(r);
}

static void read_all(ht_term_reader *r)
{
    CHECK(
        hti_term_match_tuple(r, is_29() ? "local_data" : "sync", 3u + is_29()));
    s.pg.node_scope = hti_term_read_pid(r).pid;
    CHECK(!is_29() || ht_term_read_u64(r) == 1);
    memset(s.pg.view, 0, sizeof s.pg.view);
    for (size_t n = is_29() ? ht_term_read_map(r) : ht_term_read_list(r); n > 0;
         n--) {
        CHECK(is_29() || ht_term_read_tuple(r) == 2);
        read_pids(r, read_group(r), true);
    }
    if (!is_29()) {
        ht_term_read_nil(r);
    }
}

static void read_change(ht_term_reader *r)
{
    bool joins = !is_29() && hti_term_match_tuple(r, "join", 4);
    ht_term_reader pids;
    uint64_t *view;

    CHECK(joins ||
          hti_term_match_tuple(r, is_29() ? "update" : "leave", 4u - is_29()));
    CHECK(hti_term_read_pid(r).pid == s.pg.node_scope);
    pids = *r;
    if (joins) {
        read_pids(r, read_group(r), true);
        return;
    }
    if (is_29()) {
        CHECK(ht_term_read_list(r) == 1 && ht_term_read_tuple(r) == 3);
        view = read_group(r);
        read_pids(r, view, true);
        read_pids(r, view, false);
    } else {
        CHECK(ht_term_read_raw(r).len > 0 && ht_term_read_list(r) == 1);
        read_pids(&pids, read_group(r), false);
    }
    ht_term_read_nil(r);
}

static void pg_says(ht_bytes message)
{
    if (s.pg.node_scope != 0) {
        erl_send(&e,
                 TERM("{22, %t, %t}", erl_pid(&e, s.scope),
                      erl_actor(s.pg.node_scope)),
                 message);
    }
}

static ht_bytes members_of(unsigned g)
{
    uint8_t room[ERL_TERM_MAX];
    ht_term t = HTI_TERM_ON(room);
    size_t count = 0;

    for (unsigned p = 0; p < PROCESSES; p++) {
        count += s.times[g][p];
    }
    ht_term_list(&t, count);
    for (unsigned p = 0; p < PROCESSES; p++) {
        for (unsigned i = 0; i < s.times[g][p]; i++) {
            ht_term_raw(&t, erl_pid(&e, FIRST + p));
        }
    }
    ht_term_nil(&t);
    return erl_keep(&t);
}

static void pg_receives(ht_term_reader *r)
{
    if (hti_term_match_tuple(r, "discover", 2u + is_29())) {
        pg_says(TERM(is_29() ? "{'$gen_cast', {local_data, %t, 1, #{<<\"a\">> "
                               "=> %t, <<\"b\">> => %t, c => %t}}}"
                             : "{'$gen_cast', {sync, %t, [{<<\"a\">>, %t}, "
                               "{<<\"b\">>, %t}, {c, %t}]}}",
                     erl_pid(&e, s.scope), members_of(0), members_of(1),
                     members_of(2)));
        return;
    }
    (hti_term_match_tuple(r, "$gen_cast", 2) ? read_all : read_change)(r);
    CHECK_OK(ht_term_read_end(r));
}

static void pg_discovers(void)
{
    memset(&s.pg, 0, sizeof s.pg);
    erl_send(&e, TERM("{6, %t, '', pg}", erl_pid(&e, s.scope)),
             TERM(is_29() ? "{discover, %t, 1}" : "{discover, %t}",
                  erl_pid(&e, s.scope)));
}

/* ---- the rest of the peer ----------------------------------------------- */

static void serve(ht_term_reader *r)
{
    struct hti_term_reference alias;
    ht_bytes ref;

    CHECK(ht_term_read_tuple(r) == 2 && hti_term_read_pid(r).pid == NAMED);
    CHECK(ht_term_read_list(r) == 1 && ht_term_match_atom(r, "alias"));
    alias = hti_term_read_reference(r);
    ref = erl_encode_ref(&alias);
    for (unsigned n = below(3); n > 0; n--) {
        erl_send(&e, TERM("{33, %t, %t}", P, ref),
                 TERM("{[alias | %t], ok}", ref));
    }
}

static void receive(void)
{
    ht_term_reader r = ht_term_of_bytes(e.m.payload.data, e.m.payload.len);

    CHECK(e.m.to.pid.node.data == NULL || e.m.to.pid.creation == e.creation);
    if (e.m.op == HTI_ERL_SEND && e.m.to.pid.pid == s.scope) {
        pg_receives(&r);
    } else if (hti_term_match_tuple(&r, "$gen_call", 3)) {
        serve(&r);
    } else if (e.m.from.pid.pid == NAMED) {
        s.link.monitors +=
            (e.m.op == HTI_ERL_MONITOR) - (e.m.op == HTI_ERL_DEMONITOR);
    }
    s.link.waiting -= e.m.op == HTI_ERL_DOWN || e.m.op == HTI_ERL_ALIAS_SEND;
    CHECK(s.link.monitors >= 0 && s.link.waiting >= 0);
}

/* The old connection ends before the new one begins, or is left half open. */
static void reconnect(void)
{
    if (below(2) == 0) {
        erl_close(&f);
        f.end = e.end;
        e.end = NULL;
    }
    CHECK(erl_dial(&e));
    memset(&s.link, 0, sizeof s.link);
    pg_discovers();
}

static void peer_reads(void)
{
    while (erl_next(&e)) {
        receive();
    }
    if (e.is_closed) {
        /* Only its silence may end a connection. */
        CHECK_ERR(probes[WATCHER].node_reason, HT_ETIMEDOUT);
        reconnect();
    }
}

/* ---- what happens ------------------------------------------------------- */

static void actor_joins_or_leaves(void)
{
    unsigned g = below(GROUPS), a = below(ACTORS);

    s.joined[g][a] = !s.joined[g][a];
    CHECK_OK((s.joined[g][a] ? ht_group_join : ht_group_leave)(
        c->node, NULL, groups[g], s.actors[a].ref));
}

static void actor_begins(unsigned a)
{
    s.actors[a].trap_exit = true;
    CHECK_OK(
        probe_spawn(c, (char[]){(char)('a' + a), '\0'}, false, &s.actors[a]));
}

static void actor_ends(void)
{
    unsigned a = below(ACTORS);

    CHECK_OK(ht_kill(c->node, s.actors[a].ref));
    pipe_settle(w);
    s.link.waiting += s.link.watches[a];
    s.link.watches[a] = false;
    for (unsigned g = 0; g < GROUPS; g++) {
        s.joined[g][a] = false;
    }
    actor_begins(a);
}

static void actor_links(void)
{
    (void)(below(3) > 0 ? probe_link : probe_unlink)(
        c, &s.actors[below(ACTORS)], process(&e, FIRST));
}

static void actor_calls(void)
{
    ht_ref to = below(2) ? process(&e, FIRST) : ht_find(c->node, "e@h:server");

    /* In no state of the link is a pid sent that the peer cannot decode. */
    CHECK(ht_kill(c->node, process(&e, UINT64_C(1) << (15 + below(16)))) !=
          HT_OK);
    s.calls +=
        probe_call(c, &probes[NAMED], to, "get", "", 1 + below(2000)) == HT_OK;
}

static void actor_casts(void)
{
    static const uint8_t large[150000];
    const char *group = groups[below(GROUPS)];

    (void)ht_group_cast(c->node, NULL, group, "x", large,
                        below(8) == 0 ? sizeof large : 1);
}

static void process_joins_or_leaves(void)
{
    unsigned g = below(GROUPS), p = below(PROCESSES);
    bool joins = below(2) >= s.times[g][p];
    ht_bytes scope = erl_pid(&e, s.scope), group = TERM(group_terms[g]),
             pid = erl_pid(&e, FIRST + p);

    s.times[g][p] = joins ? s.times[g][p] + 1 : s.times[g][p] - 1;
    if (is_29()) {
        pg_says(TERM(joins ? "{update, %t, [{%t, [%t], []}]}"
                           : "{update, %t, [{%t, [], [%t]}]}",
                     scope, group, pid));
    } else {
        pg_says(joins ? TERM("{join, %t, %t, %t}", scope, group, pid)
                      : TERM("{leave, %t, %t, [%t]}", scope, pid, group));
    }
}

static void process_calls(void)
{
    erl_send(&e, TERM("{6, %t, '', calculator}", P),
             TERM("{'$gen_call', {%t, [alias | %t]}, {add, 1, 2}}", P,
                  erl_ref(&e, ++s.refs)));
    s.link.waiting++;
}

static void process_monitors(void)
{
    unsigned a = below(ACTORS);

    if (!s.link.watches[a]) {
        erl_send(&e,
                 TERM("{19, %t, %t, %t}", P, erl_actor(s.actors[a].ref.pid),
                      erl_ref(&e, ++s.refs)),
                 NOTHING);
        s.link.watches[a] = true;
    }
}

static void time_passes(void)
{
    pipe_run(w, below(below(10) == 0 ? 7000 : 500));
}

static void fault(void)
{
    unsigned kind = below(8);

    if (kind < 2) {
        memset(s.times, 0, sizeof s.times);
        s.scope++;
    }
    if (kind == 0) {
        /* Sometimes more often than the node answers in one second. */
        for (unsigned n = below(4) == 0 ? 40 : 0; n > 0; n--, s.scope++) {
            pg_discovers();
        }
        pg_discovers();
    } else if (kind == 1) {
        e.creation += 1 + below(1u << 31);
        e.flags = below(2) ? ERL_FLAGS_25 : ERL_FLAGS_29;
        reconnect();
    } else if (kind == 2) {
        reconnect();
    } else {
        pipe_raw_stall(e.end, kind < 5);
    }
}

/* ---- a run -------------------------------------------------------------- */

static void check_group(unsigned g)
{
    ht_ref refs[ACTORS + PROCESSES];
    size_t count = ht_group_members(c->node, NULL, groups[g], refs,
                                    ACTORS + PROCESSES),
           want = 0;

    for (unsigned a = 0; a < ACTORS; a++) {
        if (s.joined[g][a]) {
            replace(s.pg.view[g], s.actors[a].ref.pid, 0);
            want++;
        }
    }
    assert_memory_equal(s.pg.view[g], (uint64_t[ACTORS]){},
                        sizeof s.pg.view[g]);
    for (unsigned p = 0; p < PROCESSES; p++) {
        want += s.times[g][p] > 0;
    }
    assert_int_equal(count, want);
    for (size_t i = 0; i < count; i++) {
        CHECK(refs[i].node == HTI_LOCAL_HANDLE ||
              s.times[g][refs[i].pid - FIRST] > 0);
    }
}

static void run(uint64_t seed)
{
    static void (*const steps[])(void) = {actor_joins_or_leaves,
                                          actor_joins_or_leaves,
                                          actor_ends,
                                          actor_links,
                                          actor_calls,
                                          actor_casts,
                                          process_joins_or_leaves,
                                          process_joins_or_leaves,
                                          process_calls,
                                          process_monitors,
                                          peer_reads,
                                          peer_reads,
                                          time_passes,
                                          fault};

    memset(&s, 0, sizeof s);
    s.seed = seed;
    s.scope = 1000;
    start((struct pipe_opts){.outbox_bytes_max = 400000});
    for (unsigned a = 0; a < ACTORS; a++) {
        actor_begins(a);
    }
    e.runs_pg = true;
    reconnect();
    for (unsigned i = 0; i < STEPS; i++) {
        steps[below(sizeof steps / sizeof steps[0])]();
    }
    pipe_raw_stall(e.end, false);
    for (unsigned i = 0; i < 4; i++) {
        pipe_run(w, 1000);
        peer_reads();
    }
    assert_int_equal(probes[NAMED].replies, s.calls);
    CHECK(s.link.monitors == 0 && s.link.waiting == 0);
    for (unsigned g = 0; g < GROUPS; g++) {
        check_group(g);
    }
    finish(NULL);
}

TEST(test_seeds)
{
    const char *text = getenv("HT_ERLANG_SEEDS");
    uint64_t seeds = text != NULL ? strtoull(text, NULL, 10) : 100;

    for (uint64_t seed = 1; seed <= seeds; seed++) {
        run(seed);
    }
}

static int say_seed(void **)
{
    print_message("the last seed was %llu\n", (unsigned long long)s.seed);
    return 0;
}

CHECK_MAIN(NULL, say_seed)
