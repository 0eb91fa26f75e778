/* SPDX-License-Identifier: Apache-2.0 */
/* All kinds of calls at once, with cuts and restarts, from seeds.  Each call
 * ends once and in time, a stream has no gap, and nothing is left over.
 * HT_SEEDS=N runs more seeds. */
#include "tests/calls/world.h"

enum { SLOTS = 12, STEPS = 400, ITEMS = 12, TIMEOUT_MS = 1500 };

static struct slot {
    bool busy;
    struct result result;
    uint64_t began_ms;
    ht_stream stream;
    uint32_t read;
} slots[SLOTS];
static ht_breaker *breaker;
static uint64_t seed;
static unsigned answered, streamed, failed;

static uint32_t below(uint32_t n)
{
    return (uint32_t)(ht_random(nodes[A]->node) % n);
}

/* A node forwards only to later ones, so there are no circles. */
static void change_worker(unsigned i)
{
    static const enum mode modes[] = {ANSWER, FAIL,    HOLD,   COUNT,
                                      COUNT,  FORWARD, FORWARD};
    struct worker *w = &workers[i];

    w->mode = modes[below(i == C ? 5 : 7)];
    w->err = w->mode == FAIL ? HT_EOVERLOAD : HT_OK;
    w->items = ITEMS;
    w->size = 4 + below(9000);
    w->next = worker_on(i == A ? B : C);
    w->next.tries = below(3);
    w->next.window = below(4);
}

static void begin(struct slot *s)
{
    ht_dest to = {.group = "g", .timeout_ms = TIMEOUT_MS};
    unsigned kind = below(4);

    to.tries = below(4);
    to.try_ms = below(2) * 200;
    to.retry = below(4);
    to.window = below(6);
    to.all = kind == 0;
    to.breaker = kind == 1 ? breaker : NULL;
    *s = (struct slot){.busy = true, .began_ms = pipe_now_ms(world)};
    if (kind == 2) {
        to.timeout_ms = 0;
        s->stream = stream_open(to);
        next_begin(s->stream, TIMEOUT_MS, &s->result);
    } else {
        ask_begin(to, &s->result);
    }
}

static void end(struct slot *s)
{
    if (s->busy && s->result.replies == 0) {
        ask_cancel(&s->result);
    }
    ht_stream_close(nodes[A]->node, s->stream);
    pipe_settle(world);
    s->busy = false;
}

static void look(struct slot *s)
{
    const struct result *r = &s->result;

    if (r->replies == 0) {
        CHECK(pipe_now_ms(world) <= s->began_ms + TIMEOUT_MS);
    } else if (s->stream.id != 0 && r->reply.len > 1) {
        assert_memory_equal(r->data, &s->read, sizeof(s->read));
        s->read++;
        s->began_ms = pipe_now_ms(world);
        next_begin(s->stream, TIMEOUT_MS, &s->result);
    } else {
        CHECK(r->replies == 1 && (r->err != HT_ECLOSED || s->read == ITEMS));
        ++*(r->err == HT_OK        ? &answered
            : r->err == HT_ECLOSED ? &streamed
                                   : &failed);
        end(s);
    }
}

static void disturb(void)
{
    unsigned i = below(NODES), what = below(100);

    if (what == 0) {
        pipe_cut(nodes[i], nodes[(i + 1) % NODES]);
    } else if (what <= 2) {
        pipe_break(nodes[i], nodes[(i + 1) % NODES]);
    } else if (what == 3 && i != A) {
        world_restart(i);
    } else if (what < 20) {
        change_worker(i);
    } else if (what < 35) {
        end(&slots[below(SLOTS)]);
    }
}

static void run_seed(void)
{
    world_start(seed, &(struct pipe_opts){0});
    pipe_set_latency(world, below(20));
    CHECK_OK(ht_breaker_new(3, 300, &breaker));
    for (unsigned step = 0; step < STEPS; step++) {
        for (struct slot *s = slots; s < slots + SLOTS; s++) {
            (s->busy ? look : begin)(s);
        }
        disturb();
        pipe_run(world, below(40));
    }
    for (struct slot *s = slots; s < slots + SLOTS; s++) {
        end(s);
    }
    ht_breaker_free(breaker);
    world_teardown(NULL);
}

static void test_seeds(void **state)
{
    const char *text = getenv("HT_SEEDS");
    uint64_t seeds = text != NULL ? strtoull(text, NULL, 10) : 4;

    (void)state;
    for (seed = 1; seed <= seeds; seed++) {
        run_seed();
    }
    CHECK(answered > seeds && streamed > seeds && failed > seeds);
}

static int report(void **state)
{
    (void)state;
    print_message("stopped at seed %llu: %u answers, %u streams, %u errors\n",
                  (unsigned long long)seed, answered, streamed, failed);
    return 0;
}

CHECK_MAIN(cmocka_unit_test_teardown(test_seeds, report))
