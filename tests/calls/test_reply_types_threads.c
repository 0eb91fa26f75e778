/* SPDX-License-Identifier: Apache-2.0 */
/* test_reply_types_threads.c - a reply or stream item of another type than the
 * method's fails the call, however the method sends it. */
#include "desk.pb-ht.h"
#include "tests/calls/shop.h"

static const ht_dest clerk = {.name = "clerk", .timeout_ms = PATIENCE_MS};
static const Desk__Slip slip = {
    PROTOBUF_C_MESSAGE_INIT(&desk__slip__descriptor), 7, (char *)"hello"};
static const Desk__Stamp stamp = {
    PROTOBUF_C_MESSAGE_INIT(&desk__stamp__descriptor), 31};
static const Hardtack__Empty empty = HARDTACK__EMPTY__INIT;

/* Every method answers by calling this. */
static void (*_Atomic answer)(ProtobufCClosure reply, void *call);

static void invoke(ProtobufCService *,
                   unsigned,
                   const ProtobufCMessage *,
                   ProtobufCClosure reply,
                   void *call)
{
    answer(reply, call);
}

static int setup(void **state)
{
    static const ProtobufCService service = {&desk__clerk__descriptor, invoke,
                                             NULL};
    static const ht_behavior behavior = {.handle = ht_serve,
                                         .service = &service};

    (void)shop_setup(state);
    CHECK_OK(ht_spawn(
        here, &(ht_actor_spec){.name = "clerk", .behavior = &behavior}, NULL));
    return 0;
}

static void replies_with_slip(ProtobufCClosure, void *call)
{
    desk__clerk__fetch__reply(call, &slip);
}

static void replies_with_stamp(ProtobufCClosure, void *call)
{
    desk__clerk__date__reply(call, &stamp);
}

static void replies_with_empty(ProtobufCClosure, void *call)
{
    ht_service_reply(call, &empty.base);
}

static void gives_stamp_to_closure(ProtobufCClosure reply, void *call)
{
    reply(&stamp.base, call);
}

static void forwards_to_date(ProtobufCClosure, void *call)
{
    answer = replies_with_stamp;
    desk__clerk__date__forward(&clerk, NULL, NULL, call);
}

static void check_fetch_fails(void (*how)(ProtobufCClosure, void *),
                              const char *type)
{
    answer = how;
    CHECK_ERR(desk__clerk__fetch__wait(here, &clerk, NULL, NULL), HT_EFAILED);
    CHECK(strstr(ht_reason(), type) && strstr(ht_reason(), "desk.Slip"));
}

static void check_fetch_works(void (*how)(ProtobufCClosure, void *))
{
    Desk__Slip *got;

    answer = how;
    CHECK_OK(desk__clerk__fetch__wait(here, &clerk, NULL, &got));
    assert_int_equal(got->number, 7);
    ht_message_free(got);
}

TEST(test_a_reply_of_another_type_fails)
{
    check_fetch_fails(replies_with_stamp, "desk.Stamp");
    check_fetch_works(replies_with_slip);
}

TEST(test_the_closure_checks_the_type_too)
{
    check_fetch_fails(gives_stamp_to_closure, "desk.Stamp");
}

TEST(test_a_forward_to_a_method_with_another_reply_type_fails)
{
    check_fetch_fails(forwards_to_date, "desk.Stamp");
}

/* The caller would take it for a Slip whose fields are all zero. */
TEST(test_an_empty_reply_does_not_stand_for_a_type_with_fields)
{
    check_fetch_fails(replies_with_empty, "hardtack.Empty");
}

TEST(test_a_reply_type_without_fields_accepts_any_message)
{
    answer = replies_with_stamp;
    CHECK_OK(desk__clerk__file__wait(here, &clerk, NULL, NULL));
}

/* A plugin has its own copy of each descriptor that is compiled into it. */
static void replies_with_another_descriptor(ProtobufCClosure reply, void *call)
{
    static ProtobufCMessageDescriptor copy;
    Desk__Slip twin = slip;

    copy = desk__slip__descriptor;
    twin.base.descriptor = &copy;
    reply(&twin.base, call);
}

TEST(test_types_are_compared_by_name)
{
    check_fetch_works(replies_with_another_descriptor);
}

static void streams_slip_and_stamp(ProtobufCClosure, void *call)
{
    CHECK_OK(desk__clerk__list__more(ht_service_call(call), &slip));
    CHECK_ERR(ht_service_more(ht_service_call(call), &stamp.base), HT_EINVAL);
}

TEST(test_an_item_of_another_type_fails_the_stream)
{
    desk__clerk__list__stream stream;
    Desk__Slip *item;

    answer = streams_slip_and_stamp;
    CHECK_OK(desk__clerk__list__open(here, &clerk, NULL, &stream));
    CHECK_OK(desk__clerk__list__next_wait(here, stream, PATIENCE_MS, &item));
    assert_int_equal(item->number, 7);
    ht_message_free(item);
    CHECK_ERR(desk__clerk__list__next_wait(here, stream, PATIENCE_MS, NULL),
              HT_EFAILED);
    ht_stream_close(here, stream.base);
}

CHECK_MAIN(setup, shop_teardown)
