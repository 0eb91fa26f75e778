/* SPDX-License-Identifier: Apache-2.0 */
/* Schedulers that are taken while a callback runs. */
#include <semaphore.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "tests/actor/threads.h"
#include "tests/lib/tracer.h"

/* ---- a model of lend.c: who has the scheduler? -------------------------- */

/* The thread holds it for a moment inside of its callback, lends it again, and
 * comes back at the end.  What it stores is seen by others later, or when it
 * passes a barrier. */
enum { IN_CALLBACK, HOLDS, ASKED, HAS, AGAIN, HOLDS_2, ASKED_2, HAS_2, LOST };
enum { LOOKS, ASKS, BARRIER, READS, UNLOCKS, TOOK };

enum way { FOR_ALL, FOR_WATCHDOG, EXCHANGE };

struct model {
    uint8_t thread, watchdog;
    bool word, asked, locked, taken; /* word: lent */
    uint8_t stores;                  /* of word that nobody sees yet */
    bool store[2];
};

static unsigned pack(const struct model *m)
{
    return (unsigned)m->thread | (unsigned)m->watchdog << 4u |
           (unsigned)m->word << 7u | (unsigned)m->asked << 8u |
           (unsigned)m->locked << 9u | (unsigned)m->taken << 10u |
           (unsigned)m->stores << 11u | (unsigned)m->store[0] << 13u |
           (unsigned)m->store[1] << 14u;
}

static struct model say(struct model m, enum way way, bool lent)
{
    m.thread++;
    if (way == EXCHANGE) {
        m.word = lent;
    } else {
        m.store[m.stores++] = lent;
    }
    return m;
}

static struct model land(struct model m)
{
    m.word = m.store[0];
    m.store[0] = m.store[1];
    m.store[1] = false;
    m.stores--;
    return m;
}

/* All that can happen next; returns how much that is. */
static unsigned steps(struct model m, enum way way, struct model next[3])
{
    unsigned n = 0;

    if (m.stores > 0) {
        next[n++] = land(m);
    }
    next[n] = m;
    switch (m.thread) {
    case IN_CALLBACK:
    case AGAIN:
        if (m.stores < 2) {
            next[n++] = say(m, way, false);
        }
        break;
    case HOLDS:
    case HOLDS_2:
        next[n++].thread = (uint8_t)(m.thread + (m.asked ? 1 : 2));
        break;
    case ASKED:
    case ASKED_2:
        if (!m.locked && m.stores == 0) {
            next[n].asked = false;
            next[n++].thread = m.taken ? LOST : m.thread + 1;
        }
        break;
    case HAS:
        if (m.stores < 2) {
            next[n++] = say(m, way, true);
        }
        break;
    default:
        break;
    }
    next[n] = m;
    next[n].watchdog++;
    switch (m.watchdog) {
    case LOOKS:
        next[n].locked = true;
        n += !m.locked;
        break;
    case ASKS:
        next[n++].asked = true;
        break;
    case BARRIER:
        while (way == FOR_ALL && next[n].stores > 0) {
            next[n] = land(next[n]);
            next[n].watchdog = READS;
        }
        n++;
        break;
    case READS:
        next[n++].taken = m.word;
        break;
    case UNLOCKS:
        next[n].locked = false;
        next[n++].watchdog = m.taken ? TOOK : LOOKS;
        break;
    default:
        break;
    }
    return n;
}

/* Whether, in any order of steps, both have the scheduler, or nobody. */
static bool has_fault(enum way way)
{
    static bool seen[1u << 15];
    static struct model todo[1u << 15];
    struct model first = {.word = true};
    size_t count = 0;

    memset(seen, 0, sizeof(seen));
    seen[pack(&first)] = true;
    todo[count++] = first;
    while (count > 0) {
        struct model m = todo[--count], next[3];
        unsigned n = steps(m, way, next);

        if ((m.taken && (m.thread == HAS || m.thread == HAS_2)) ||
            (!m.taken && m.thread == LOST)) {
            return true;
        }
        for (unsigned i = 0; i < n; i++) {
            if (!seen[pack(&next[i])]) {
                seen[pack(&next[i])] = true;
                todo[count++] = next[i];
            }
        }
    }
    return false;
}

TEST_WITH(test_one_thread_has_a_scheduler, NULL, NULL)
{
    CHECK(!has_fault(FOR_ALL));
    CHECK(!has_fault(EXCHANGE));
    CHECK(has_fault(FOR_WATCHDOG));
}

/* ---- a handler that takes long, on simulated time ----------------------- */

static struct host one;
static struct tracer busy, other;

static int one_setup(void **)
{
    busy = other = (struct tracer){.echo = true};
    (void)host_new(&one);
    return 0;
}

static int one_teardown(void **)
{
    CHECK(hti_flights_pending(one.node) == 0);
    host_free(&one);
    return 0;
}

static ht_err on_ready(ht_actor *, int, int, void *arg)
{
    tracer_note(arg, "ready ");
    return HT_OK;
}

/* For 50 ms, while another thread has the scheduler. */
static void compute(ht_actor *self, void *)
{
    static char early[] = "early", late[] = "late", never[] = "never";
    ht_timer_id timer;

    CHECK_OK(ht_timer_start(self, 20, 0, early, &timer));
    CHECK_OK(ht_cast(one.node, other.ref, "hello", NULL, 0));
    hti_sched_lose(one.node);
    host_advance(&one, 50);
    TRACER_CHECK(&other, "hello() ");
    TRACER_CHECK(&busy, "");

    /* What it does with its scheduler from now on, it does as a guest. */
    CHECK_OK(ht_timer_start(self, 10, 0, late, &timer));
    CHECK_OK(ht_timer_start(self, 10, 0, never, &timer));
    CHECK_OK(ht_timer_cancel(self, timer));
    CHECK_OK(ht_call_async(self, other.ref, "ask", "x", 1, 100, tracer_on_reply,
                           &busy, NULL));
    CHECK_OK(ht_watch(self, 7, HT_READ, on_ready, &busy));
    CHECK_OK(ht_watch(self, 8, HT_READ, on_ready, &busy));
    CHECK_OK(ht_watch(self, 8, 0, NULL, NULL));
}

TEST(test_other_actors_continue_during_a_long_callback)
{
    tracer_spawn(one.node, &busy, NULL);
    tracer_spawn(one.node, &other, NULL);
    tracer_do(one.node, &busy, compute, NULL);
    CHECK_OK(ht_cast(one.node, busy.ref, "waits", NULL, 0));
    host_run(&one);
    TRACER_CHECK(&busy, "waits() timer(early) reply(HT_OK:x) ");
    host_advance(&one, 10);
    TRACER_CHECK(&busy, "timer(late) ");
    CHECK(host_watched(&one, 8) == 0);
    host_ready(&one, 7, HT_READ);
    TRACER_CHECK(&busy, "ready ");
}

/* The loop sees the descriptor again before the first callback has read it. */
static ht_err read_late(ht_actor *, int fd, int events, void *arg)
{
    unsigned *calls = arg;

    if (++*calls == 1) {
        hti_sched_lose(one.node);
        host_ready(&one, fd, events);
    }
    return HT_OK;
}

static void watch_to_read_late(ht_actor *self, void *calls)
{
    CHECK_OK(ht_watch(self, 7, HT_READ, read_late, calls));
}

TEST(test_what_was_read_is_not_reported)
{
    unsigned calls = 0;

    tracer_spawn(one.node, &busy, NULL);
    tracer_do(one.node, &busy, watch_to_read_late, &calls);
    host_run(&one);
    host_ready(&one, 7, HT_READ);
    host_run(&one);
    assert_int_equal(calls, 1);
    CHECK(host_watched(&one, 7) == HT_READ);
}

static void end_slowly(ht_actor *, struct tracer *)
{
    hti_sched_lose(one.node);
    host_run(&one);
}

TEST(test_an_end_that_takes_long)
{
    ht_ref late;

    busy.on_terminate = end_slowly;
    tracer_spawn(one.node, &busy, NULL);
    tracer_spawn(one.node, &other, NULL);
    tracer_do(one.node, &busy, compute, NULL);
    host_run(&one);
    CHECK_OK(ht_cast(one.node, busy.ref, "x", NULL, 0));
    CHECK_OK(ht_kill(one.node, busy.ref));
    host_run(&one);
    CHECK(!ht_is_alive(one.node, busy.ref));
    CHECK(host_watched(&one, 7) == 0);
    CHECK_OK(ht_spawn(
        one.node, &(ht_actor_spec){.behavior = &tracer_behavior, .arg = &other},
        &late));
}

/* Actors that were spawned for a scheduler may share data. */
static void compute_alone(ht_actor *, void *)
{
    hti_sched_lose(one.node);
    CHECK_OK(ht_cast(one.node, other.ref, "hello", NULL, 0));
    host_run(&one);
    TRACER_CHECK(&other, "");
}

TEST(test_settled_actors_wait_for_each_other)
{
    const ht_actor_spec spec = {.scheduler = 1};

    tracer_spawn(one.node, &busy, &spec);
    tracer_spawn(one.node, &other, &spec);
    tracer_do(one.node, &busy, compute_alone, NULL);
    host_run(&one);
    TRACER_CHECK(&other, "hello() ");
}

/* ---- who is slow is named ----------------------------------------------- */

static sem_t inside, go_on;
static char told[256];

static void on_log(ht_log_level, const char *id, const char *text, void *)
{
    if (strcmp(id, "HT-ACTOR-SLOW") == 0) {
        snprintf(told, sizeof(told), "%s", text);
        *strstr(told, " thread=") = '\0';
    }
}

static ht_err query(ht_actor *, const ht_msg *, ht_call)
{
    sem_post(&inside);
    while (sem_wait(&go_on) != 0) {
    }
    return HT_OK;
}

static void *turn_while_busy(void *arg)
{
    struct hti_round_result turn;

    hti_sched_enter(one.node, 0);
    do {
        turn = hti_sched_round(one.node, 0, 64);
    } while (turn.more && !turn.lost);
    CHECK(turn.lost == (arg != NULL));
    CHECK(hti_sched_current(one.node) == (arg != NULL ? -1 : 0));
    hti_sched_leave(one.node);
    return NULL;
}

static void find_slow(const ht_sample *sample, void *arg)
{
    if (strcmp(sample->name, "hardtack_handler_seconds") == 0) {
        assert_string_equal(sample->labels, "actor=\"db\",message=\"Query\"");
        *(double *)arg = sample->value;
    }
}

static bool look_and_tell(void)
{
    struct hti_look look = hti_sched_look(one.node);

    CHECK(look.taken == 0);
    hti_sched_log_slow(one.node);
    return look.untold;
}

static void wait_inside(void)
{
    while (sem_wait(&inside) != 0) {
    }
}

/* Returns the thread of a new node, which is inside of the first query. */
static pthread_t start_queries(unsigned count)
{
    static const ht_behavior behavior = {.handle = query};
    struct hti_rt_config config;
    pthread_t thread;
    ht_ref db;

    one = (struct host){.now_ns = 1000000000, .random = 1};
    config = host_config(&one, "slow@localhost");
    config.single_threaded = false;
    hti_log_init(&config.log, on_log, NULL, HT_LOG_WARN);
    CHECK_OK(hti_rt_new(&config, &one.node));
    CHECK_OK(hti_rt_show_metrics(one.node));
    CHECK_OK(ht_spawn(
        one.node, &(ht_actor_spec){.behavior = &behavior, .name = "db"}, &db));
    while (count-- > 0) {
        CHECK_OK(ht_cast(one.node, db, "Query", NULL, 0));
    }
    sem_init(&inside, 0, 0);
    sem_init(&go_on, 0, 0);
    CHECK(pthread_create(&thread, NULL, turn_while_busy, &one) == 0);
    wait_inside();
    return thread;
}

/* No callback is seen twice.  Nobody else turns the scheduler here, so it is
 * the thread that has lost it which handles the later queries. */
TEST_WITH(test_a_thread_stays_with_a_slow_actor, NULL, NULL)
{
    pthread_t thread = start_queries(20);

    for (unsigned i = 0; i < 19; i++) {
        CHECK(i % 5 != 0 || hti_sched_look(one.node).taken == (i == 5));
        one.now_ns += 2000000;
        sem_post(&go_on);
        wait_inside();
    }
    sem_post(&go_on);
    pthread_join(thread, NULL);
    hti_rt_free(one.node);
}

static sem_t has_lost, may_start, has_started;

static unsigned timeouts;

static void count_timeout(ht_actor *, const ht_reply *reply, void *)
{
    timeouts += reply->err == HT_ETIMEDOUT;
}

static ht_err keep_call(ht_actor *, const ht_msg *, ht_call)
{
    return HT_OK;
}

static ht_err count_late_timer(ht_actor *, const ht_event *event)
{
    timeouts += event->kind == HT_EVENT_TIMER;
    return HT_OK;
}

static ht_err start_timer_late(ht_actor *self, const ht_msg *, ht_call)
{
    ht_timer_id timer;

    sem_post(&has_lost);
    while (sem_wait(&may_start) != 0) {
    }
    CHECK_OK(ht_timer_start(self, 1, 0, NULL, &timer));
    CHECK_OK(ht_call_name_async(self, NULL, "silent", "", NULL, 0, 1,
                                count_timeout, NULL, NULL));
    CHECK_OK(ht_watch(self, 7, HT_READ, on_ready, &busy));
    sem_post(&has_started);
    return HT_OK;
}

/* The scheduler's new thread stays inside a query, so the test hangs if the
 * timer, the call or the watch must wait for the end of that round. */
TEST_WITH(test_a_thread_that_has_lost_its_scheduler_waits_for_no_callback,
          NULL,
          NULL)
{
    static const ht_behavior behavior = {.handle = start_timer_late,
                                         .on_event = count_late_timer};
    static const ht_behavior silent = {.handle = keep_call};
    pthread_t first = start_queries(1), second;
    ht_ref late;

    sem_init(&has_lost, 0, 0);
    sem_init(&may_start, 0, 0);
    sem_init(&has_started, 0, 0);
    CHECK_OK(
        ht_spawn(one.node, &(ht_actor_spec){.behavior = &behavior}, &late));
    CHECK_OK(ht_spawn(one.node,
                      &(ht_actor_spec){.behavior = &silent, .name = "silent"},
                      NULL));
    CHECK_OK(ht_cast(one.node, late, "", NULL, 0));
    sem_post(&go_on);
    while (sem_wait(&has_lost) != 0) {
    }
    CHECK(hti_sched_look(one.node).taken == 0);
    CHECK(hti_sched_look(one.node).taken == 1);
    CHECK_OK(ht_cast_name(one.node, NULL, "db", "Query", NULL, 0));
    CHECK(pthread_create(&second, NULL, turn_while_busy, NULL) == 0);
    wait_inside();
    sem_post(&may_start);
    while (sem_wait(&has_started) != 0) {
    }
    sem_post(&go_on);
    pthread_join(first, NULL);
    pthread_join(second, NULL);
    host_run(&one);
    assert_int_equal(timeouts, 0);
    host_advance(&one, 1);
    assert_int_equal(timeouts, 2);
    hti_rt_free(one.node);
}

TEST_WITH(test_a_slow_handler_is_named, NULL, NULL)
{
    pthread_t thread = start_queries(1);
    double seconds = 0;

    CHECK(!hti_sched_look(one.node).quiet);
    one.now_ns += 10000000;
    CHECK(hti_sched_look(one.node).taken == 1);
    one.now_ns += 980000000;
    CHECK(!look_and_tell());
    assert_string_equal(told, "");
    one.now_ns += 10000000;
    CHECK(look_and_tell());
    assert_string_equal(told, "actor=\"db\" message=\"Query\" ms=1000");
    one.now_ns += 990000000;
    CHECK(!look_and_tell());
    assert_string_equal(told, "actor=\"db\" message=\"Query\" ms=1000");
    one.now_ns += 10000000;
    CHECK(look_and_tell());
    assert_string_equal(told, "actor=\"db\" message=\"Query\" ms=2000");
    CHECK_OK(ht_metric_each(one.node, find_slow, &seconds));
    CHECK(seconds == 2);

    sem_post(&go_on);
    pthread_join(thread, NULL);
    CHECK(hti_sched_look(one.node).quiet);
    seconds = 0;
    CHECK_OK(ht_metric_each(one.node, find_slow, &seconds));
    CHECK(seconds == 0);
    hti_rt_free(one.node);
    sem_destroy(&inside);
    sem_destroy(&go_on);
}

/* ---- handlers that use what they may have lost -------------------------- */

static atomic_ulong timers, fired, calls, answered, casts, got, handled;
static ht_ref peers[4];

static ht_err peer_handle(ht_actor *self, const ht_msg *, ht_call call)
{
    if (call.id != 0) {
        return ht_reply_ok(self, call, "x", 1);
    }
    atomic_fetch_add(&got, 1);
    return HT_OK;
}

static const ht_behavior peer_behavior = {.handle = peer_handle};

static void on_answer(ht_actor *, const ht_reply *reply, void *)
{
    CHECK_OK(reply->err);
    atomic_fetch_add(&answered, 1);
}

static ht_err count_timer(ht_actor *, const ht_event *event)
{
    CHECK(event->kind == HT_EVENT_TIMER);
    atomic_fetch_add(&fired, 1);
    return HT_OK;
}

static ht_err child_init(ht_actor *self, void *)
{
    ht_timer_id timer;

    sched_yield();
    return ht_timer_start(self, 1000, 0, NULL, &timer);
}

static void idle_for(unsigned us)
{
    (void)nanosleep(&(struct timespec){.tv_nsec = us * 1000L}, NULL);
}

static ht_err greedy_handle(ht_actor *self, const ht_msg *, ht_call)
{
    static const ht_behavior child = {.init = child_init};

    for (unsigned i = 0; i < 8; i++) {
        ht_timer_id timer;
        ht_ref ref;

        idle_for(i * 20);
        CHECK_OK(ht_timer_start(self, i, 0, NULL, &timer));
        atomic_fetch_add(&timers, 1);
        CHECK_OK(ht_timer_start(self, 1000, 0, NULL, &timer));
        CHECK_OK(ht_call_async(self, peers[i % 4], "ask", NULL, 0, HT_INFINITE,
                               on_answer, NULL, NULL));
        atomic_fetch_add(&calls, 1);
        CHECK_OK(ht_cast(node, peers[(i + 1) % 4], "tell", NULL, 0));
        atomic_fetch_add(&casts, 1);
        CHECK_OK(ht_timer_cancel(self, timer));
        CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &child}, &ref));
        CHECK_OK(ht_kill(node, ref));
    }
    atomic_fetch_add(&handled, 1);
    return HT_OK;
}

TEST_WITH(test_nothing_is_lost_with_a_scheduler, setup, teardown)
{
    enum { GREEDY = 6, TIMES = 40 };
    static const ht_behavior greedy = {.handle = greedy_handle,
                                       .on_event = count_timer};
    struct hti_rt_stats stats;
    ht_ref refs[GREEDY];

    atomic_store(&handled, 0);
    for (unsigned i = 0; i < 4; i++) {
        CHECK_OK(ht_spawn(node, &(ht_actor_spec){.behavior = &peer_behavior},
                          &peers[i]));
    }
    for (unsigned i = 0; i < GREEDY; i++) {
        CHECK_OK(
            ht_spawn(node, &(ht_actor_spec){.behavior = &greedy}, &refs[i]));
    }
    for (unsigned i = 0; i < GREEDY * TIMES; i++) {
        CHECK_OK(ht_cast(node, refs[i % GREEDY], "go", NULL, 0));
    }
    wait_for(&handled, (unsigned long)GREEDY * TIMES);
    wait_for(&fired, atomic_load(&timers));
    wait_for(&answered, atomic_load(&calls));
    wait_for(&got, atomic_load(&casts));
    hti_rt_stats(node, &stats);
    CHECK(stats.taken > 0);
}

static int setup_without_barrier(void **)
{
    node = host_threads_start(&host, SCHEDS, false);
    return 0;
}

TEST_WITH(test_nothing_is_lost_without_a_barrier,
          setup_without_barrier,
          teardown)
{
    test_nothing_is_lost_with_a_scheduler(state);
}

CHECK_MAIN(one_setup, one_teardown)
