/* SPDX-License-Identifier: Apache-2.0 */
/* Full mailboxes, here and on a peer, and the notices that they have room. */
#include "tests/actor/remote_peer.h"

TEST(test_a_full_mailbox_is_an_overload)
{
    struct hti_view view = view_to(a.ref.pid, "");

    for (int i = 0; i < 4096; i++) {
        CHECK_OK(hti_rt_deliver_cast(node, (ht_ref){}, &member, &view));
    }
    CHECK_ERR(hti_rt_deliver_cast(node, (ht_ref){}, &member, &view),
              HT_EOVERLOAD);
}

static void ask_writable(ht_actor *self, void *)
{
    a.err = ht_notify_writable(self, there);
}

TEST(test_writable_of_a_peer)
{
    step(ask_writable);
    step(ask_writable);
    CHECK_OK(a.err);
    TRACER_CHECK(&a, "");
    hti_rt_writable(node, (ht_ref){PEER + 1, 0});
    host_run(&host);
    TRACER_CHECK(&a, "");
    hti_rt_writable(node, (ht_ref){PEER, 0});
    hti_rt_writable(node, (ht_ref){PEER, 0});
    host_run(&host);
    TRACER_CHECK(&a, "writable ");
    step(ask_writable);
    hti_rt_node_down(node, PEER, HT_EIO);
    host_run(&host);
    TRACER_CHECK(&a, "writable ");
    ask_err = HT_ENOCONN;
    step(ask_writable);
    CHECK_ERR(a.err, HT_ENOCONN);
    hti_rt_writable(node, (ht_ref){PEER, 0});
    host_run(&host);
    TRACER_CHECK(&a, "");
}

/* Room in the link does not make a full mailbox writable. */
TEST(test_writable_of_a_full_mailbox_of_a_peer)
{
    ask_err = HT_EBUSY;
    step(ask_writable);
    CHECK_OK(a.err);
    hti_rt_writable(node, (ht_ref){PEER, 0});
    hti_rt_writable(node, (ht_ref){PEER, there.pid + 1});
    host_run(&host);
    TRACER_CHECK(&a, "");
    hti_rt_writable(node, there);
    host_run(&host);
    TRACER_CHECK(&a, "writable ");
}

#define MAILBOX 4096 /* messages that it takes */

static void cast_above(unsigned count)
{
    const struct hti_view view = {
        .variant = {"x", 1}, .node = PEER, .to = a.ref.pid, .above = &above};

    for (unsigned i = 0; i < count; i++) {
        CHECK_OK(hti_rt_deliver_cast(node, (ht_ref){}, &member, &view));
    }
}

TEST(test_a_full_mailbox_takes_what_is_on_its_way)
{
    above = 0;
    cast_above(MAILBOX);
    CHECK(above == 0);
    TRACER_CHECK(&peer, "");
    cast_above(3);
    CHECK(above > 0);
    TRACER_CHECK(&peer, "full(a) ");
    CHECK_ERR(ht_cast(node, a.ref, "x", NULL, 0), HT_EBUSY);
    host_run(&host);
    TRACER_CHECK(&peer, "writable(a) ");
    /* Also if the actor ends. */
    above = 0;
    cast_above(MAILBOX + 1);
    CHECK_OK(ht_kill(node, a.ref));
    host_run(&host);
    TRACER_CHECK(&peer, "full(a) writable(a) ");
}

CHECK_MAIN(setup, teardown)
