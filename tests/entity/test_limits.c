/* SPDX-License-Identifier: Apache-2.0 */
/* test_limits.c - posts that give up, the list of failing posts, and their
 * cancellation by an operator, on simulated nodes. */
#include "tests/entity/fixture.h"

#define POSTS(name)    HARDTACK__ENTITY__SCAN_REQUEST__POSTS__##name
#define NEVER          1000 /* failures, after which a handler would succeed */
#define FAILING(count) DEED(.entry = 1, .instead = 2, .failures = (count))
#define REGRET         TEXT("Regret")

typedef Hardtack__Entity__StoredPost StoredPost;

static void start_with_short_idle(unsigned nodes, bool isolated)
{
    prepare(nodes);
    world.type.idle_ms = 100;
    world.isolated = isolated;
    world.pieces_from = 1;
    world_start();
}

static void post(Diary__Posting *posting)
{
    CHECK_OK(CALL(0, DEED(.post = posting), A));
}

/* Returns the only such post of all diaries, or NULL if there is none. */
static const StoredPost *only_post(Hardtack__Entity__ScanRequest__Posts which)
{
    const Hardtack__Entity__ScanReply *page;

    CHECK_OK(CALL(0,
                  MESSAGE(Hardtack__Entity__ScanRequest,
                          hardtack__entity__scan_request, .type = TEXT("diary"),
                          .posts = which),
                  HT_ENTITIES, .method = "Scan"));
    page = last->output;
    if (page->n_entries == 0) {
        return NULL;
    }
    CHECK(page->n_entries == 1 && page->entries[0]->n_posts == 1);
    assert_string_equal(page->entries[0]->id, "a");
    return page->entries[0]->posts[0];
}

static ht_err unpost(uint64_t number)
{
    return CALL(0,
                MESSAGE(Hardtack__Entity__UnpostRequest,
                        hardtack__entity__unpost_request, .name = TEXT(A),
                        .number = number),
                HT_ENTITIES, .method = "Unpost");
}

static void check_nothing_is_left(void)
{
    CHECK(only_post(POSTS(ALL)) == NULL);
    assert_int_equal(stored_answers(B), 0);
    assert_int_equal(world_metric("posts_stuck"), 0);
}

static void check_gives_up(const char *to, bool isolated)
{
    start_with_short_idle(2, isolated);
    post(POSTING(.deed = FAILING(3), .to = TEXT(to), .tries = 3,
                 .otherwise = REGRET));
    world_run(30000);
    check_nothing_is_left();
    CHECK(world.entries[1].begun == 3 && world.entries[2].begun == 1);
    CHECK(count_of(0, B) == 0 && count_of(0, A) == 1 && last->page.last == 2);
    assert_int_equal(world_metric("posts_given_up_total"), 1);
}

TEST(test_a_post_to_another_entity_gives_up)
{
    check_gives_up(B, false);
}

TEST(test_a_post_to_itself_gives_up)
{
    check_gives_up("", false);
}

TEST(test_a_post_gives_up_in_a_subprocess)
{
    check_gives_up(B, true);
}

TEST(test_the_last_try_may_succeed)
{
    start_with_short_idle(2, false);
    post(POSTING(.deed = FAILING(2), .to = TEXT(B), .tries = 3,
                 .otherwise = REGRET));
    world_run(30000);
    check_nothing_is_left();
    CHECK(count_of(0, B) == 1 && count_of(0, A) == 0);
}

/* Sends a copy of the post from a former owner of its sender. */
static void send_copy(Hardtack__Hub__Keep keep)
{
    static uint64_t number;
    Request copy = HARDTACK__HUB__REQUEST__INIT;
    ht_args args = HT_ARGS_INIT;

    ht_args_message(&args, &FAILING(1)->base);
    copy.kind = KIND(POST);
    copy.keep = keep;
    copy.name = TEXT(B);
    copy.method = TEXT("Act");
    copy.args = (ProtobufCBinaryData){args.len, args.data};
    copy.key = TEXT(A " 1 0");
    copy.token = copy.revision =
        hte_shard_find(world.nodes[0].manager, B)->held;
    copy.front = copy.number = ++number;
    copy.timeout_ms = 2000;
    CHECK_OK(CALL(0, &copy, HT_ENTITIES, .method = HTE_REQUEST));
    ht_args_fini(&args);
}

TEST(test_a_late_copy_gets_the_error_of_the_last_try)
{
    start_with_short_idle(1, false);
    send_copy(KEEP(ERROR));
    send_copy(KEEP(SUCCESS));
    outage(HOUR_MS);
    world_run(5000);
    send_copy(KEEP(SUCCESS));
    CHECK(world.entries[1].begun == 1 && count_of(0, B) == 0);
}

/* The receiver could not promise that no late copy succeeds. */
TEST(test_a_last_try_whose_error_is_not_stored_does_not_count)
{
    prepare(1);
    world.type.storage = &way_storage;
    world_start();
    post(POSTING(.deed = FAILING(1), .to = TEXT(B), .after_ms = 500, .tries = 1,
                 .otherwise = REGRET));
    world.refusal = HT_ENOSPC;
    world.refuses_ms = sim_now(world.sim) + 520;
    world_run(30000);
    CHECK(world.entries[2].begun == 0 && count_of(0, B) == 1);
}

TEST(test_silence_is_no_try)
{
    const StoredPost *stored;

    start_with_short_idle(1, false);
    post(POSTING(.deed = DEED(.entry = 1, .instead = 2, .wait_ms = 20000),
                 .to = TEXT(B), .tries = 1, .timeout_ms = 7000,
                 .otherwise = REGRET));
    world_run(40000);
    stored = only_post(POSTS(FAILING));
    CHECK(stored->post->failures >= 3 && stored->tried == 0);
    CHECK(world.entries[2].begun == 0);
}

TEST(test_a_receiver_without_a_host_is_no_try)
{
    start_with_short_idle(1, false);
    post(POSTING(.deed = FAILING(NEVER), .to = TEXT("none/x"), .tries = 1,
                 .otherwise = REGRET));
    world_run(10000);
    assert_string_equal(only_post(POSTS(FAILING))->error,
                        "no node has this type of entity");
    CHECK(count_of(0, A) == 0);
}

TEST(test_a_timeout_may_be_longer_than_usual)
{
    start_with_short_idle(2, false);
    post(POSTING(.deed = DEED(.entry = 1, .wait_ms = 45000), .to = TEXT(B),
                 .timeout_ms = 60000));
    world_run(50000);
    check_nothing_is_left();
    CHECK(count_of(0, B) == 1 && world_metric("posts_failed_total") == 0);
}

TEST(test_a_crash_is_no_try)
{
    start_with_short_idle(1, true);
    post(POSTING(.deed = DEED(.entry = 1, .instead = 2, .crash = true),
                 .to = TEXT(B), .tries = 1, .otherwise = REGRET));
    world_run(60000);
    CHECK(only_post(POSTS(STUCK))->post->set_aside && count_of(0, A) == 0);
    world.cured = true;
    (void)ask_about("Again", A);
    world_run(5000);
    CHECK(count_of(0, B) == 1 && count_of(0, A) == 0);
}

TEST(test_a_post_without_otherwise_is_set_aside_and_gets_new_tries)
{
    start_with_short_idle(2, false);
    post(POSTING(.deed = FAILING(3), .to = TEXT(B), .tries = 2));
    world_run(30000);
    CHECK(only_post(POSTS(STUCK))->post->set_aside);
    CHECK(world.entries[1].begun == 2 && world_metric("posts_stuck") == 1);
    (void)ask_about("Again", A);
    world_run(30000);
    check_nothing_is_left();
    CHECK(count_of(0, B) == 1);
}

/* The handler of `otherwise` withdraws the post that it is handling. */
TEST(test_otherwise_keeps_the_name_and_still_releases_the_receiver)
{
    start_with_short_idle(2, false);
    post(POSTING(.deed = DEED(.entry = 1, .instead = 2, .failures = NEVER,
                              .unpost = TEXT("x")),
                 .name = TEXT("x"), .to = TEXT(B), .tries = 1,
                 .otherwise = REGRET));
    world_run(10000);
    check_nothing_is_left();
    CHECK(count_of(0, A) == 1);
}

TEST(test_tries_are_counted_across_restarts)
{
    start_with_short_idle(1, false);
    post(POSTING(.deed = FAILING(NEVER), .to = TEXT(B), .tries = 5,
                 .otherwise = REGRET));
    for (int i = 0; i < 8; i++) {
        world_run(4500);
        outage(60000);
    }
    world_run(5000);
    CHECK(world.entries[1].begun == 5 && count_of(0, A) == 1);
}

TEST(test_a_post_gives_up_again_after_a_restore)
{
    prepare(1);
    world.type.storage = &way_storage;
    world.has_generation = true;
    world_start();
    post(POSTING(.deed = FAILING(NEVER), .to = TEXT(B), .tries = 3,
                 .otherwise = REGRET));
    world_run(200);
    way_back_up();
    world_run(10000);
    CHECK(count_of(0, A) == 1);
    way_restore();
    world_run(20000);
    CHECK(ask_about("Where", A)->n_posts == 0 && stored_answers(B) == 0);
    CHECK(world.entries[1].begun == 5 && count_of(0, A) == 1);
}

TEST(test_a_failing_post_is_listed_after_a_sleep_and_a_move)
{
    const StoredPost *stored;

    start_with_short_idle(2, false);
    post(POSTING(.deed = FAILING(NEVER), .to = TEXT(B), .after_ms = 1000));
    CHECK(only_post(POSTS(ALL)) != NULL && only_post(POSTS(FAILING)) == NULL);
    world_run(5000);
    CHECK(only_post(POSTS(STUCK)) == NULL && world_metric("posts_stuck") == 0);
    world_run(130000);
    CHECK(world_metric("awake") == 0 && world_metric("posts_stuck") == 1);
    CHECK_OK(move(A, ht_node_name(world_node(1 - world_owner(A)))));
    stored = only_post(POSTS(STUCK));
    assert_string_equal(stored->error, "HT_EDENIED");
    assert_string_equal(stored->post->to, B);
    CHECK(stored->post->failures == 8 && world_metric("awake") == 0);
    assert_int_equal(world_metric("posts_stuck"), 1);
    CHECK_OK(unpost(stored->number));
    world_run(1000);
    check_nothing_is_left();
}

TEST(test_a_post_that_is_set_aside_is_counted_again_after_a_restart)
{
    start_with_short_idle(1, false);
    post(POSTING(.deed = FAILING(NEVER), .tries = 1));
    for (int i = 0; i < 2; i++) {
        world_run(1000);
        outage(1000);
        world_run(5000);
        assert_int_equal(world_metric("posts_stuck"), 1);
        world_run(130000);
        CHECK(world_metric("changes_total") + world_metric("wakes_total") == 0);
        CHECK(hte_shard_find(world.nodes[0].manager, A)->entities.count == 0);
    }
    CHECK(world.entries[1].begun == 1);
}

/* Thousands of such loads would go before all posts that are really due. */
TEST(test_a_counted_entity_is_not_loaded_until_it_has_work)
{
    start_with_short_idle(1, false);
    post(POSTING(.deed = FAILING(NEVER), .tries = 1));
    post(POSTING(.deed = DEED(.entry = 3), .after_ms = 150000));
    world_run(5000);
    for (unsigned ms = 5000; ms < 149900; ms += 20) {
        world_run(20);
        CHECK(hte_shard_find(world.nodes[0].manager, A)->entities.count == 0);
    }
    world_run(200);
    CHECK(world.entries[3].begun == 1 && world_metric("posts_stuck") == 1);
}

TEST(test_many_stuck_posts_are_counted_in_part_at_once_and_all_in_an_hour)
{
    static char names[20][32];

    prepare(1);
    world.type.shards = 1;
    world_start();
    for (unsigned i = 0; i < 20; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "diary/%u", i);
        CHECK_OK(CALL(0,
                      DEED(.post = POSTING(.deed = FAILING(NEVER), .tries = 1)),
                      names[i]));
    }
    world_run(1000);
    outage(1000);
    world_run(5000);
    assert_int_equal(world_metric("posts_stuck"), 16);
    outage(HOUR_MS);
    world_run(5000);
    assert_int_equal(world_metric("posts_stuck"), 20);
}

TEST(test_again_ends_the_pause_of_a_failing_post)
{
    start_with_short_idle(1, false);
    post(POSTING(.deed = FAILING(6), .to = TEXT(B)));
    world_run(33000);
    CHECK(world.entries[1].begun == 6);
    (void)ask_about("Again", A);
    world_run(1000);
    check_nothing_is_left();
    CHECK(count_of(0, B) == 1);
}

TEST(test_the_post_of_an_entity_that_cannot_wake_is_listed_and_cancelled)
{
    start_with_short_idle(1, false);
    post(POSTING(.deed = FAILING(0), .after_ms = 1000));
    world.cannot_wake = true;
    world_run(10000);
    CHECK_OK(unpost(only_post(POSTS(FAILING))->number));
    world_run(1000);
    check_nothing_is_left();
}

/* The cancelled post cannot tell its receiver, so it lingers. */
TEST(test_a_cancelled_post_to_an_unreadable_entity_is_not_stuck)
{
    Stored *sender;

    prepare(1);
    world.type.storage = &way_storage;
    world_start();
    way_put_record(B, &MESSAGE(Hardtack__Hub__Record, hardtack__hub__record,
                               .format = HTE_FORMAT_NEWEST + 1)
                           ->base);
    post(POSTING(.deed = FAILING(0), .to = TEXT(B)));
    world_run(130000);
    assert_int_equal(world_metric("posts_stuck"), 1);
    sender = way_record(A);
    CHECK_OK(unpost(sender->posts[0]->id));
    hardtack__hub__record__free_unpacked(sender, NULL);
    world_run(130000);
    assert_int_equal(world_metric("posts_stuck"), 0);
}

TEST(test_a_cancelled_post_stays_away_and_frees_its_name)
{
    uint64_t number;

    start(1);
    post(POSTING(.deed = FAILING(NEVER), .name = TEXT("x"), .tries = 9,
                 .otherwise = REGRET));
    world_run(2000);
    number = only_post(POSTS(FAILING))->number;
    CHECK_OK(unpost(number));
    CHECK_ERR(unpost(number), HT_EARGS);
    CHECK_ERR(CALL(0, DEED(.unpost = TEXT("x")), A), HT_EFAILED);
    outage(HOUR_MS);
    world_run(10000);
    check_nothing_is_left();
    CHECK(world.entries[1].begun == 2 && world.entries[2].begun == 0);
}

TEST(test_a_post_that_hangs_can_be_cancelled)
{
    start(1);
    post(POSTING(.deed = DEED(.entry = 1, .wait_ms = 100000)));
    world_run(1000);
    CHECK_OK(unpost(only_post(POSTS(ALL))->number));
    world_run(60000);
    check_nothing_is_left();
    CHECK(world.entries[1].begun == 1);
}

TEST(test_wrong_limits_are_refused)
{
    Diary__Posting *wrong[] = {
        POSTING(.every_ms = 1000, .tries = 1), POSTING(.otherwise = REGRET),
        POSTING(.tries = 1, .otherwise = TEXT("Nothing")),
        POSTING(.timeout_ms = 3600001)};

    start(1);
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        CHECK_ERR(CALL(0, DEED(.post = wrong[i]), A), HT_EFAILED);
        CHECK(strstr(last->reason, "HT_EINVAL") != NULL);
    }
}

CHECK_MAIN(NULL, finish)
