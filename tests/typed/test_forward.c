/* SPDX-License-Identifier: Apache-2.0 */
/* A method that gives its closure to a stub forwards a cast as ht_forward()
 * does, and so loses none at a full mailbox. */
#include "tests/lib/check.h"
#include "tests/lib/pipe.h"
#include "tests/typed/service.pb-c.h"

enum { NOTES = 50 };

static ht_stub *next;
static unsigned handled;

static void pass_note(Test__Kitchen_Service *service,
                      const Test__Text *in,
                      Hardtack__None_Closure reply,
                      void *call)
{
    (void)service;
    test__kitchen__note(ht_stub_service(next), in, reply, call);
}

static ht_err count(ht_actor *self, const ht_msg *msg, ht_call call)
{
    (void)self, (void)msg, (void)call;
    handled++;
    return HT_OK;
}

TEST(test_a_forwarded_cast_survives_a_full_mailbox)
{
    static const Test__Kitchen_Service service = {TEST__KITCHEN__BASE_INIT,
                                                  .note = pass_note};
    static const ht_behavior router = {.handle = ht_serve,
                                       .service = &service.base},
                             worker = {.handle = count};
    const Test__Text text = TEST__TEXT__INIT;
    struct pipe_world *world = pipe_new(1);
    ht_node *node = pipe_start(world, "a", &(struct pipe_opts){0})->node;
    ht_stub *first;
    ht_ref ref;

    CHECK_OK(ht_spawn(
        node, &(ht_actor_spec){.behavior = &worker, .mailbox_messages_max = 2},
        &ref));
    CHECK_OK(ht_stub_new(node, ref, &test__kitchen__descriptor, &next));
    CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &router}, &ref));
    CHECK_OK(ht_stub_new(node, ref, &test__kitchen__descriptor, &first));
    for (unsigned i = 0; i < NOTES; i++) {
        test__kitchen__note(ht_stub_service(first), &text, NULL, NULL);
    }
    pipe_settle(world);
    assert_int_equal(handled, NOTES);
    ht_stub_free(first);
    ht_stub_free(next);
    pipe_free(world);
}

CHECK_MAIN(NULL, NULL)
