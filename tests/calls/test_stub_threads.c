/* SPDX-License-Identifier: Apache-2.0 */
/* ht_stub_async() and ht_stub_wait() choose the timing of one request, and a
 * stub's cast goes to all targets of any destination. */
#include "tests/calls/shop.h"

enum { CALLS = 20, CASTS = 2000 };

static atomic_int heard, disorder;
static int dropped;

static void serve_get(Test__Shop_Service *service,
                      const Test__Amount *in,
                      Test__Amount_Closure reply,
                      void *call)
{
    (void)service, (void)in;
    reply(AMOUNT((int)(intptr_t)ht_state(ht_current())), call);
}

/* It answers when it holds that many calls, so calls that wait never end. */
static void serve_hold(Test__Shop_Service *service,
                       const Test__Amount *in,
                       Test__Amount_Closure reply,
                       void *call)
{
    static void *held[CALLS];
    static int count;

    (void)service;
    if (in->value > 0) {
        held[count++] = call;
    }
    for (bool is_due = count == in->value; is_due && count > 0;) {
        reply(in, held[--count]);
    }
}

static void serve_list(Test__Shop_Service *service,
                       const Test__Amount *in,
                       Test__Amount_Closure reply,
                       void *call)
{
    (void)service;
    for (int i = 1; i < in->value; i++) {
        CHECK_OK(ht_service_more(ht_service_call(call), &AMOUNT(i)->base));
    }
    if (in->value > 0) {
        reply(in, call);
    }
}

static void serve_put(Test__Shop_Service *service,
                      const Test__Amount *in,
                      Hardtack__None_Closure reply,
                      void *call)
{
    (void)service, (void)reply, (void)call;
    disorder += in->value >= 0 && in->value != heard;
    heard++;
}

/* The shop answers Get with its number, and is in the group "shops". */
static ht_ref spawn_shop(ht_node *node, const char *name, intptr_t number)
{
    static const Test__Shop_Service service = TEST__SHOP__INIT(serve_);
    static const ht_behavior shop = {.handle = ht_serve,
                                     .service = &service.base};
    ht_ref ref;

    CHECK_OK(ht_spawn(node,
                      &(ht_actor_spec){.name = name,
                                       .behavior = &shop,
                                       .arg = (void *)number,
                                       .mailbox_messages_max = 2 * CALLS},
                      &ref));
    CHECK_OK(ht_group_join(node, NULL, "shops", ref));
    return ref;
}

static ht_err sleep_for_ever(ht_actor *self, void *arg)
{
    (void)arg;
    (void)!ht_sleep(self, HT_INFINITE);
    return HT_OK;
}

static ht_ref spawn_full(void)
{
    static const ht_behavior sleeper = {.init = sleep_for_ever};
    ht_ref ref;

    CHECK_OK(ht_spawn(here,
                      &(ht_actor_spec){.behavior = &sleeper,
                                       .waits = true,
                                       .mailbox_messages_max = 1},
                      &ref));
    CHECK_OK(ht_cast(here, ref, "Fill", NULL, 0));
    return ref;
}

static ht_stub *far_shop(void)
{
    heard = disorder = dropped = 0;
    (void)spawn_shop(there, "shop", 1);
    return stub_on(here, (ht_dest){.name = "shop", .node = "b@localhost"});
}

static ht_err put(ProtobufCService *service, int value)
{
    test__shop__put(service, AMOUNT(value), NULL, NULL);
    return ht_stub_error(NULL);
}

/* ---- ht_stub_async() ---------------------------------------------------- */

static ht_err call_side_by_side(ht_actor *self, void *stub)
{
    struct got all = {0}, plain = {0};

    for (int i = 0; i < CALLS; i++) {
        test__shop__hold(ht_stub_async(stub, NULL), AMOUNT(CALLS), keep, &all);
        CHECK_OK(ht_stub_error(NULL));
    }
    assert_int_equal(all.answers + all.ends, 0);
    RUN_UNTIL(self, all.answers == CALLS);
    /* The next request has the usual timing. */
    test__shop__get(ht_stub_service(stub), AMOUNT(0), keep, &plain);
    assert_int_equal(plain.answers, 1);
    return HT_OK;
}

TEST(test_a_thread_has_many_calls_open)
{
    CHECK_OK(ht_attach(here, NULL, &me));
    CHECK_OK(call_side_by_side(me, far_shop()));
}

TEST(test_an_actor_that_waits_has_many_calls_open)
{
    CHECK_OK(ht_act_wait(here, call_side_by_side, far_shop()));
}

TEST(test_a_thread_without_a_mailbox_can_only_cast)
{
    ht_stub *stub = far_shop();
    ht_call_id call = {7};
    struct got got = {0};

    test__shop__get(ht_stub_async(stub, &call), AMOUNT(0), keep, &got);
    CHECK(got.ends == 1 && got.err == HT_EINVAL && call.id == 0);
    log_expect(&lines, "HT-INVALID", "ht_attach()");
    CHECK_OK(put(ht_stub_async(stub, &call), 0));
    assert_int_equal(call.id, 0);
    WAIT_FOR(heard == 1);
}

TEST(test_a_call_that_fails_at_once_says_so)
{
    ht_call_id call = {7};
    struct got got = {0};

    CHECK_OK(ht_attach(here, NULL, &me));
    test__shop__get(
        ht_stub_async(stub_on(here, (ht_dest){.name = "nobody"}), &call),
        AMOUNT(0), keep, &got);
    CHECK_ERR(ht_stub_error(NULL), HT_ENOPROC);
    CHECK(got.ends == 1 && call.id == 0);
}

TEST(test_a_key_goes_before_or_after)
{
    ht_stub *stub = stub_on(here, (ht_dest){.group = "shops"});

    for (intptr_t i = 1; i <= 4; i++) {
        (void)spawn_shop(here, NULL, i);
    }
    CHECK_OK(ht_attach(here, NULL, &me));
    for (int key = 0; key < 10; key++) {
        struct got waited = {0}, before = {0}, after = {0};

        (void)ht_stub_key(stub, &key, sizeof(key));
        test__shop__get(ht_stub_wait(stub), AMOUNT(0), keep, &waited);
        (void)ht_stub_key(stub, &key, sizeof(key));
        test__shop__get(ht_stub_async(stub, NULL), AMOUNT(0), keep, &before);
        (void)ht_stub_async(stub, NULL);
        test__shop__get(ht_stub_key(stub, &key, sizeof(key)), AMOUNT(0), keep,
                        &after);
        assert_int_equal(before.answers + after.answers, 0);
        RUN_UNTIL(me, before.answers + after.answers == 2);
        CHECK(before.sum == waited.sum && after.sum == waited.sum);
    }
}

TEST(test_a_thread_reads_a_stream_and_all_answers_later)
{
    ht_stub *stub = far_shop();
    struct got items = {0}, all = {0}, waited = {0};
    ht_call_id call = {7};

    (void)spawn_shop(here, "shop", 2);
    CHECK_OK(ht_attach(here, NULL, &me));
    (void)ht_stub_async(stub, &call);
    test__shop__list(ht_stub_stream(stub, NULL), AMOUNT(4), keep, &items);
    test__shop__get(
        ht_stub_async(stub_on(here, (ht_dest){.name = "shop", .all = true}),
                      NULL),
        AMOUNT(0), keep, &all);
    CHECK(items.answers + all.answers == 0 && call.id == 0);
    RUN_UNTIL(me, items.ends + all.ends == 2);
    CHECK(items.sum == 10 && items.err == HT_ECLOSED);
    CHECK(all.sum == 3 && all.err == HT_ECLOSED);

    (void)ht_stub_stream(stub, NULL);
    test__shop__list(ht_stub_wait(stub), AMOUNT(4), keep, &waited);
    CHECK(waited.sum == 10 && waited.err == HT_ECLOSED);
}

TEST(test_a_stream_ends_with_its_thread)
{
    ht_stub *stub = far_shop();
    struct got items = {0};
    ht_stream stream;
    ht_ref reader;

    CHECK_OK(ht_attach(here, NULL, &me));
    ht_stub_set_timeout(stub, HT_INFINITE);
    (void)ht_stub_async(stub, NULL);
    test__shop__list(ht_stub_stream(stub, &stream), AMOUNT(0), keep, &items);
    reader = (ht_ref){ht_self(me).node, stream.id};
    CHECK(ht_is_alive(here, reader));
    ht_detach(me);
    me = NULL;
    WAIT_FOR(!ht_is_alive(here, reader));
}

static void keep_and_detach(const Test__Amount *amount, void *got)
{
    keep(amount, got);
    if (me != NULL) {
        ht_detach(me);
        me = NULL;
    }
}

TEST(test_the_closure_of_a_stream_may_detach_its_thread)
{
    ht_stub *stub = far_shop();
    struct got items = {0};
    ht_received received;

    CHECK_OK(ht_attach(here, NULL, &me));
    (void)ht_stub_async(stub, NULL);
    test__shop__list(ht_stub_stream(stub, NULL), AMOUNT(4), keep_and_detach,
                     &items);
    while (me != NULL) {
        ht_err err = ht_receive_any(me, PATIENCE_MS, &received);

        CHECK_ERR(err, me != NULL ? HT_OK : HT_ECANCELLED);
    }
    CHECK(items.answers == 1 && items.ends == 0);
}

static void drop(void *got)
{
    ((struct got *)got)->sum = -1;
    dropped++;
}

TEST(test_the_id_cancels_a_call_and_frees_its_argument)
{
    ht_stub *stub = far_shop();
    struct got cancelled = {0}, answered = {0}, left = {0};
    ht_call_id call;

    CHECK_OK(ht_attach(here, NULL, &me));
    test__shop__get(ht_stub_async(stub, &call), AMOUNT(0), keep, &cancelled);
    CHECK_OK(ht_call_set_drop(me, call, drop));
    CHECK_OK(ht_call_cancel(me, call));
    test__shop__get(ht_stub_async(stub, &call), AMOUNT(0), keep, &answered);
    CHECK_OK(ht_call_set_drop(me, call, drop));
    RUN_UNTIL(me, answered.answers == 1);
    test__shop__hold(ht_stub_async(stub, &call), AMOUNT(-1), keep, &left);
    CHECK_OK(ht_call_set_drop(me, call, drop));
    ht_detach(me);
    me = NULL;
    assert_int_equal(dropped, 3);
    CHECK(cancelled.sum == -1 && answered.sum == -1 && left.sum == -1);
    CHECK(cancelled.answers + cancelled.ends + left.answers + left.ends == 0);
}

/* ---- ht_stub_wait() ----------------------------------------------------- */

TEST(test_a_cast_waits_for_room)
{
    ht_stub *stub = far_shop();
    ht_stub *full =
        stub_on(here, (ht_dest){.ref = spawn_full(), .timeout_ms = 10});

    for (int i = 0; i < CASTS; i++) {
        CHECK_OK(put(ht_stub_wait(stub), i));
    }
    WAIT_FOR(heard == CASTS);
    assert_int_equal(disorder, 0);
    CHECK_ERR(put(ht_stub_wait(full), 0), HT_ETIMEDOUT);
    CHECK_ERR(put(ht_stub_service(full), 0), HT_EBUSY);
    CHECK_ERR(put(ht_stub_async(full, NULL), 0), HT_EBUSY);
}

TEST(test_only_a_cast_that_waits_is_tried_again)
{
    const ht_ref refs[] = {spawn_full(), spawn_shop(here, NULL, 1)};
    ht_stub *stub = stub_on(
        here,
        (ht_dest){.refs = refs, .refs_count = 2, .tries = 2, .try_ms = 10});

    heard = 0;
    CHECK_ERR(put(ht_stub_service(stub), -1), HT_EBUSY);
    CHECK_OK(put(ht_stub_wait(stub), -1));
    WAIT_FOR(heard == 1);
}

static ht_err insist_on_waiting(ht_actor *self, void *stub)
{
    struct got got = {0};

    (void)self;
    CHECK_ERR(put(ht_stub_wait(stub), -1), HT_EINVAL);
    test__shop__get(ht_stub_wait(stub), AMOUNT(0), keep, &got);
    CHECK(got.ends == 1 && got.err == HT_EINVAL);
    CHECK(strstr(got.reason, "may not wait") != NULL);
    (void)ht_stub_wait(stub);
    test__shop__list(ht_stub_stream(stub, NULL), AMOUNT(1), keep, &got);
    CHECK(got.ends == 2 && got.err == HT_EINVAL);
    return HT_OK;
}

TEST(test_nothing_is_sent_where_nobody_may_wait)
{
    static const ht_behavior hasty = {.init = insist_on_waiting};
    ht_stub *stub = stub_on(here, (ht_dest){.ref = spawn_shop(here, NULL, 1)});
    struct got got = {0};

    heard = 0;
    CHECK_OK(ht_spawn(here, &(ht_actor_spec){.behavior = &hasty, .arg = stub},
                      NULL));
    test__shop__get(ht_stub_service(stub), AMOUNT(0), keep, &got);
    CHECK(got.answers == 1 && heard == 0);
}

/* ---- casts to all ------------------------------------------------------- */

TEST(test_a_cast_goes_to_all_refs_and_to_a_name_on_every_node)
{
    const ht_ref refs[] = {spawn_shop(here, "shop", 1),
                           spawn_shop(here, NULL, 2)};
    ht_stub *both[] = {
        stub_on(here, (ht_dest){.refs = refs, .refs_count = 2, .all = true}),
        stub_on(here, (ht_dest){.name = "shop", .all = true})};

    (void)far_shop();
    for (int i = 0; i < 2; i++) {
        CHECK_OK(put(ht_stub_service(both[i]), -1));
        CHECK_OK(put(ht_stub_async(both[i], NULL), -1));
        CHECK_OK(put(ht_stub_wait(both[i]), -1));
        WAIT_FOR(heard == 6 * (i + 1));
    }
}

TEST(test_only_a_plain_cast_hides_a_full_member)
{
    ht_stub *stub = stub_on(
        here, (ht_dest){.group = "shops", .all = true, .timeout_ms = 10});

    heard = 0;
    (void)spawn_shop(here, NULL, 1);
    CHECK_OK(ht_group_join(here, NULL, "shops", spawn_full()));
    CHECK_OK(put(ht_stub_service(stub), -1));
    CHECK_ERR(put(ht_stub_async(stub, NULL), -1), HT_EBUSY);
    CHECK_ERR(put(ht_stub_wait(stub), -1), HT_ETIMEDOUT);
    WAIT_FOR(heard == 3);
}

CHECK_MAIN(shop_setup, shop_teardown)
