/* SPDX-License-Identifier: Apache-2.0 */
/* Typed stubs on real threads: the same calls from ordinary threads, from
 * callbacks and from actors that wait, while others are cancelled. */
#include "numbers.pb-c.h"
#include "tests/actor/threads.h"

enum { MEMBERS = 3, ROUNDS = 12, ITEMS = 40, CALLS = 5 };

static atomic_ulong finished;
static ht_breaker *breaker;

static void serve_who(Test__Numbers_Service *service,
                      const Test__Count *in,
                      Test__Count_Closure reply,
                      void *call)
{
    Test__Count out = *in;

    (void)service;
    out.value = ht_self(ht_current()).pid;
    reply(in->value != 0 ? &out : NULL, call);
}

static void serve_up_to(Test__Numbers_Service *service,
                        const Test__Count *in,
                        Test__Count_Closure reply,
                        void *call)
{
    Test__Count out = *in;
    ht_err err = HT_OK;

    (void)service;
    for (out.value = 1; err == HT_OK && out.value < in->value; out.value++) {
        err = ht_service_more(ht_service_call(call), &out.base);
    }
    CHECK(err == HT_OK || err == HT_ENOENT);
    reply(&out, call);
}

struct expected {
    uint64_t messages, seen;
    ht_err end; /* HT_OK: one answer; HT_ENOPROC: the reader closes it */
    ht_stream stream;
};

static void on_count(const Test__Count *count, void *arg)
{
    struct expected *e = arg;
    const ht_answer *answer = ht_stub_answer();

    e->seen += count != NULL;
    if (count == NULL || e->end == HT_OK) {
        CHECK_ERR(ht_stub_error(NULL), e->end);
        CHECK(e->seen == e->messages && answer == NULL);
        free(e);
        finished++;
        return;
    }
    CHECK(count->value == (answer != NULL ? answer->ref.pid : e->seen));
    if (e->end == HT_ENOPROC && e->seen == e->messages) {
        ht_stream_close(node, e->stream);
    }
}

static struct expected *expect(uint64_t messages, ht_err end)
{
    struct expected *e = malloc(sizeof(*e));

    *e = (struct expected){.messages = messages, .end = end};
    return e;
}

static ht_stub *stub_of(ht_dest to)
{
    ht_stub *stub;

    to.group = "g";
    to.timeout_ms = HT_INFINITE;
    CHECK_OK(ht_stub_new_dest(node, &to, &test__numbers__descriptor, &stub));
    return stub;
}

static void *make_calls(void *arg)
{
    ht_stub *one = stub_of((ht_dest){.tries = 2,
                                     .retry = HT_RETRY_FAILED,
                                     .pause_ms = 1,
                                     .window = 4,
                                     .breaker = breaker});
    ht_stub *all = stub_of((ht_dest){.all = true});
    Test__Count in = TEST__COUNT__INIT;

    for (unsigned i = 0; i < ROUNDS; i++) {
        struct expected *e = expect(i + 1, HT_ENOPROC);

        in.value = 0;
        test__numbers__who(ht_stub_service(one), &in, on_count,
                           expect(0, HT_EFAILED));
        in.value = ITEMS;
        test__numbers__who(ht_stub_service(all), &in, on_count,
                           expect(MEMBERS, HT_ECLOSED));
        test__numbers__up_to(ht_stub_stream(one, NULL), &in, on_count,
                             expect(ITEMS, HT_ECLOSED));
        test__numbers__up_to(ht_stub_stream(one, &e->stream), &in, on_count, e);
        test__numbers__who(ht_stub_key(one, &i, sizeof(i)), &in, on_count,
                           expect(1, HT_OK));
    }
    ht_stub_free(one);
    ht_stub_free(all);
    return arg;
}

static ht_err caller_init(ht_actor *self, void *arg)
{
    (void)self;
    make_calls(arg);
    return HT_OK;
}

static void start_members(void)
{
    static const Test__Numbers_Service service = TEST__NUMBERS__INIT(serve_);
    static const ht_behavior behavior = {.handle = ht_serve,
                                         .service = &service.base};
    ht_ref ref;

    for (unsigned i = 0; i < MEMBERS; i++) {
        CHECK_OK(ht_spawn(
            node, &(ht_actor_spec){.behavior = &behavior, .waits = true},
            &ref));
        CHECK_OK(ht_group_join(node, NULL, "g", ref));
    }
}

TEST(test_three_kinds_of_callers)
{
    static const ht_behavior caller = {.init = caller_init};

    start_members();
    CHECK_OK(ht_breaker_new(1000, 1, &breaker));
    for (unsigned i = 0; i < 4; i++) {
        CHECK_OK(ht_spawn(
            node, &(ht_actor_spec){.behavior = &caller, .waits = i % 2}, NULL));
    }
    run_threads(make_calls, NULL, 0);
    wait_for(&finished, (4ul + SENDERS) * ROUNDS * CALLS);
    while (node->proxy_bytes != 0 || hti_flights_used(node) != 0 ||
           !hti_rt_is_idle(node)) {
        sched_yield();
    }
    ht_breaker_free(breaker);
}

static void keep_value(const Test__Count *count, void *value)
{
    *(uint64_t *)value = count->value;
}

TEST(test_key_chooses_the_member)
{
    ht_stub *stub = stub_of((ht_dest){0});
    Test__Count in = TEST__COUNT__INIT;

    start_members();
    in.value = 1;
    for (unsigned key = 0; key < 20; key++) {
        const ht_route route = {
            .by = HT_BY_KEY, .key = &key, .key_len = sizeof(key)};
        uint64_t pid = 0;
        ht_ref ref;

        CHECK_OK(ht_group_route(node, NULL, "g", &route, &ref));
        test__numbers__who(ht_stub_key(stub, &key, sizeof(key)), &in,
                           keep_value, &pid);
        CHECK(pid == ref.pid);
    }
    ht_stub_free(stub);
}

CHECK_MAIN(setup, teardown)
