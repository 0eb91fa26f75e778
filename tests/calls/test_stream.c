/* SPDX-License-Identifier: Apache-2.0 */
/* Streams: order, demand and ends, on one node and between simulated ones. */
#include "actor/call/call.h"
#include "tests/calls/world.h"

static struct result r;

static ht_dest counter(unsigned node, uint32_t items, uint32_t window)
{
    ht_dest to = worker_on(node);

    workers[node].mode = COUNT;
    workers[node].items = items;
    to.window = window;
    return to;
}

static void read_all(ht_stream stream, uint32_t items, ht_err end)
{
    for (uint32_t i = 0; i < items; i++) {
        CHECK_OK(stream_next(stream, i));
    }
    CHECK_ERR(stream_next(stream, 0), end);
    CHECK_ERR(stream_next(stream, 0), HT_ENOPROC);
}

TEST(test_writer_is_one_window_ahead)
{
    for (unsigned node = A; node <= B; node++) {
        for (uint32_t window = 1; window < 10; window++) {
            ht_stream stream = stream_open(counter(node, 50, window));

            CHECK(workers[node].written == window);
            for (uint32_t i = 0; i < 50; i++) {
                CHECK(workers[node].written <= i + window);
                CHECK_OK(stream_next(stream, i));
            }
            read_all(stream, 0, HT_ECLOSED);
            workers[node].written = 0;
        }
    }
}

TEST(test_large_messages_take_more_demand)
{
    ht_stream stream;

    workers[B].size = 200000;
    workers[B].err = HT_EDENIED;
    stream = stream_open(counter(B, 10, 0));
    CHECK(workers[B].written == 2);
    read_all(stream, 10, HT_EDENIED);
}

TEST(test_writer_goes_on_after_a_full_link)
{
    ht_stream stream;

    world_teardown(NULL);
    world_start(1, &(struct pipe_opts){.outbox_bytes_max = 65536});
    workers[B].size = 4000;
    pipe_stall(nodes[B], nodes[A], true);
    stream = stream_open(counter(B, 300, 65536));
    pipe_run(world, 100);
    CHECK(workers[B].written < 300);
    pipe_stall(nodes[B], nodes[A], false);
    read_all(stream, 300, HT_ECLOSED);
}

TEST(test_single_answers_and_streams_meet)
{
    ht_stream stream = stream_open(worker_on(B));

    next_begin(stream, 0, &r);
    CHECK(await(&r) == HT_OK && r.data[0] == 'b');
    read_all(stream, 0, HT_ECLOSED);
    CHECK_ERR(ask(counter(B, 3, 0), &r), HT_EFAILED);
    read_all(stream_open((ht_dest){.group = "none"}), 0, HT_ENOPROC);
}

TEST(test_timeouts_of_a_read_and_of_the_stream)
{
    ht_dest to = counter(B, 100, 2);
    struct result second;
    ht_stream stream;

    to.timeout_ms = 1000;
    pipe_set_latency(world, 50);
    stream = stream_open(to);
    next_begin(stream, 100, &r);
    next_begin(stream, 100, &second);
    CHECK_ERR(await(&second), HT_EBUSY);
    CHECK_ERR(await(&r), HT_ETIMEDOUT);
    pipe_run(world, 2000);
    read_all(stream, 2, HT_EEXPIRED);
    CHECK(workers[B].cancels == 1);
}

TEST(test_writer_learns_that_nobody_reads)
{
    ht_stream cut = stream_open(counter(C, 100, 4));

    pipe_cut(nodes[A], nodes[C]);
    read_all(cut, 4, HT_ENODEDOWN);
    ht_stream_close(nodes[A]->node, stream_open(counter(A, 100, 4)));
    (void)stream_open(counter(B, 100, 4));
    CHECK_OK(ht_stop(nodes[A]->node, client.ref, NULL));
    pipe_settle(world);
    for (unsigned i = 0; i < NODES; i++) {
        CHECK(workers[i].cancels == 1);
    }
}

TEST(test_tries_end_with_the_first_message)
{
    ht_dest to = counter(B, 100, 4);
    ht_stream stream;

    to.tries = HT_INFINITE;
    to.retry = HT_RETRY_LOST;
    workers[B].mode = HOLD;
    stream = stream_open(to);
    workers[B].mode = COUNT;
    world_restart(B);
    pipe_run(world, 5000);
    world_restart(B);
    read_all(stream, 4, HT_ENOPROC);
}

TEST(test_a_retried_stream_that_has_items_keeps_its_error)
{
    ht_dest to = counter(B, 2, 4);
    ht_stream stream;

    to.tries = 2;
    to.retry = HT_RETRY_FAILED;
    workers[B].mode = FAIL;
    workers[B].err = HT_EFAILED;
    stream = stream_open(to);
    workers[B].mode = COUNT;
    workers[B].err = HT_EARGS;
    read_all(stream, 2, HT_EARGS);
    assert_int_equal(workers[B].calls, 2);
}

TEST(test_forwarded_stream_survives_broken_connections)
{
    ht_dest to = counter(B, 0, 4);
    ht_stream stream;

    workers[B].mode = FORWARD;
    workers[B].next = counter(C, 200, 8);
    pipe_set_latency(world, 3);
    stream = stream_open(to);
    for (uint32_t i = 0; i < 200; i++) {
        CHECK(workers[C].written <= i + 4 + 8);
        CHECK_OK(stream_next(stream, i));
        if (i % 45 == 0) {
            pipe_break(nodes[B], nodes[i % 2 == 0 ? A : C]);
        }
    }
    read_all(stream, 0, HT_ECLOSED);
}

TEST(test_cancel_closes_a_stream_that_is_not_watched)
{
    workers[B].mode = ASK;
    workers[B].next = worker_on(C);
    ht_stream_close(nodes[A]->node, stream_open(worker_on(B)));
    CHECK(!hti_rt_is_idle(nodes[B]->node));
    pipe_settle(world);
    CHECK(hti_rt_is_idle(nodes[B]->node));
}

static void ignore_demand(ht_actor *self, ht_call call)
{
    const ht_node *node = self->node;

    for (uint32_t i = 0; i < 100; i++) {
        CHECK_OK(node->remote->reply_more(node->remote_arg,
                                          &hti_answer_find(self, call)->origin,
                                          (ht_bytes){&i, sizeof(i)}));
    }
}

TEST(test_hostile_writer_is_held_to_the_window)
{
    workers[B].before = ignore_demand;
    read_all(stream_open(counter(B, 0, 5)), 5, HT_EPROTO);
    CHECK_ERR(ask(worker_on(B), &r), HT_EPROTO);
}

CHECK_MAIN(world_setup, world_teardown)
