/* SPDX-License-Identifier: Apache-2.0 */
/* Actors that watch a descriptor follow the answers to their calls to another
 * loop, part again when they are busy, and miss no byte on the way. */
#include <fcntl.h>

#include "actor/state/thread.h"
#include "tests/node/fixture.h"

#define ROUNDS 200

struct reader {
    int fds[2];
    ht_ref ref;
    _Atomic unsigned sched;
    _Atomic unsigned long reads, answers;
    _Atomic bool calls, refills;
};

static void on_answer(ht_actor *, const ht_reply *reply, void *arg)
{
    CHECK_OK(reply->err);
    ((struct reader *)arg)->answers++;
}

static ht_err on_byte(ht_actor *self, int fd, int events, void *arg)
{
    struct reader *r = arg;
    bool calls = r->calls;
    char byte;

    CHECK(events == HT_READ && read(fd, &byte, 1) == 1);
    r->sched = hti_thread.sched->index;
    if (r->refills) {
        CHECK(write(r->fds[1], &byte, 1) == 1);
    }
    r->reads++;
    return calls ? ht_call_name_async(self, "b@localhost", "echo", "Echo", "x",
                                      1, 0, on_answer, r, NULL)
                 : HT_OK;
}

static ht_err init(ht_actor *self, void *arg)
{
    struct reader *r = arg;

    /* An idle scheduler may have stolen the new actor. */
    return hti_thread.sched->index == r->sched
               ? ht_watch(self, r->fds[0], HT_READ, on_byte, r)
               : HT_EBUSY;
}

static void await(const _Atomic unsigned long *count, unsigned long wanted)
{
    for (uint64_t end = clock_ms() + 60000; *count < wanted; sched_yield()) {
        CHECK(clock_ms() < end);
    }
}

TEST(test_watchers_gather_and_part)
{
    static const ht_behavior behavior = {.init = init};
    struct log log = LOG_INIT;
    ht_config ca = node_config("a", HT_ENCRYPT_NONE, &log),
              cb = node_config("b", HT_ENCRYPT_NONE, &log);
    struct reader readers[2] = {{.sched = 1, .calls = true},
                                {.sched = 0, .calls = true}};
    struct echo echo = {};
    ht_node *a, *b;
    char address[64];

    ca.threads = 2;
    a = node_start(&ca);
    b = node_start(&cb);
    (void)echo_spawn(b, &echo);
    for (int i = 0; i < 2; i++) {
        const ht_actor_spec spec = {.behavior = &behavior, .arg = &readers[i]};

        CHECK(pipe2(readers[i].fds, O_NONBLOCK) == 0);
        for (int n = 0; ht_spawn(a, &spec, &readers[i].ref) != HT_OK; n++) {
            CHECK(n < 1000);
        }
    }
    CHECK_OK(ht_connect_wait(a, node_address(b, address), NULL));
    for (unsigned round = 0; round < 2 * ROUNDS; round++) {
        CHECK(write(readers[round % 2].fds[1], "x", 1) == 1);
        await(&readers[round % 2].answers, round / 2 + 1);
    }
    CHECK(readers[0].sched == readers[1].sched);

    /* Each reader puts its byte back, so both are always ready. */
    for (int i = 0; i < 2; i++) {
        readers[i].calls = false;
        readers[i].refills = true;
        CHECK(write(readers[i].fds[1], "x", 1) == 1);
    }
    for (uint64_t end = clock_ms() + 60000;
         readers[0].sched == readers[1].sched; sched_yield()) {
        CHECK(clock_ms() < end);
    }
    for (int i = 0; i < 2; i++) {
        await(&readers[i].reads, readers[i].reads + ROUNDS);
    }
    ht_node_free(a);
    ht_node_free(b);
    for (int i = 0; i < 4; i++) {
        close(readers[i / 2].fds[i % 2]);
    }
    log_fini(&log);
}

CHECK_MAIN(NULL, NULL)
