/* SPDX-License-Identifier: Apache-2.0 */
/* test_rollbacks.c - a call that fails changes nothing, except what it has
 * committed.
 *
 * Each call runs a script, which is a list of words.  A callback runs them up
 * to the next word that waits, such as "read", and the callback of that wait
 * goes on with the rest.  A script may have several parts, separated by '|',
 * which the handler starts one after the other. */
#include <hardtack/layer.h>

#include "tests/entity/fixture.h"
#include "tests/entity/till.pb-ht.h"

#define SCRIPT(text) MESSAGE(Till__Script, till__script, .words = TEXT(text))
#define IS(text)     (strcmp(word, text) == 0)
#define PARTS_MAX    512

struct part {
    void *call;
    char *rest, text[96];
};

static struct {
    struct part parts[PARTS_MAX];
    unsigned parts_count, wakes;
    bool has_own_data;
    ht_err code;        /* for "fail" */
    const char *reason; /* likewise */
    void *held;         /* the call that "hold" has left open */
    ht_call reader;
    const Till__Script *request; /* of the running handler */
    char shown[128];             /* the result of "show" */
} till;

static void go_on(struct part *part);

static void on_done(ht_actor *, void *part)
{
    go_on(part);
}

static void on_page(ht_actor *, const ht_entity_page *, void *part)
{
    go_on(part);
}

static void on_reply(ht_actor *, ht_err err, const Diary__Page *, void *part)
{
    CHECK_OK(err);
    go_on(part);
}

static ht_err on_event(ht_actor *, const ht_event *event)
{
    if (event->u.timer.arg == NULL) {
        return ht_entity_migrated();
    }
    go_on(event->u.timer.arg);
    return HT_OK;
}

static void on_cancel(ht_actor *, ht_call, ht_err, void *)
{
}

static void do_nothing(void *)
{
}

static Diary__Page page_of_state(void)
{
    Diary__Page page = DIARY__PAGE__INIT;

    page.count = till__ledger__state()->debits;
    return page;
}

static void answer(void *call)
{
    const Diary__Page page = page_of_state();

    ht_service_reply(call, &page.base);
}

static void add_shown(const char *name, size_t count)
{
    size_t len = strlen(till.shown);

    if (count > 0) {
        (void)snprintf(till.shown + len, sizeof(till.shown) - len, "%s%s=%zu",
                       len > 0 ? " " : "", name, count);
    }
}

static void show(ht_actor *, const ht_entity_page *page, void *call)
{
    const Till__Ledger *ledger = till__ledger__state();

    till.shown[0] = '\0';
    add_shown("debits", ledger->debits);
    add_shown("tries", ledger->tries);
    add_shown("ticks", ledger->ticks);
    add_shown("note", strlen(ledger->note));
    add_shown("rows", page->count);
    answer(call);
}

static void post(const char *name, const char *words, uint64_t after_ms)
{
    CHECK_OK(ht_entity_post(&(ht_entity_message){.name = name,
                                                 .method = "Act",
                                                 .args = &SCRIPT(words)->base,
                                                 .after_ms = after_ms}));
}

/* Makes the rest of a script run in the handler of a delayed message. */
static void remind(struct part *part)
{
    ht_actor *self = ht_current();
    ht_msg *msg;

    CHECK_OK(ht_msg_new("Remind", &part, sizeof(part), &msg));
    CHECK_OK(ht_send_after(self, 200, ht_self(self), &msg, NULL));
}

static ht_err on_message(ht_actor *self, const ht_msg *msg, ht_call call)
{
    struct part *part;

    if (strcmp(ht_msg_variant(msg), "Remind") != 0) {
        return ht_serve(self, msg, call);
    }
    memcpy(&part, ht_msg_args(msg).data, sizeof(part));
    go_on(part);
    return HT_OK;
}

/* Starts the wait that a word names.  Returns false if it names none. */
static bool start_wait(const char *word, struct part *part)
{
    ht_actor *self = ht_current();

    if (IS("read")) {
        CHECK_OK(ht_entity_get_row("debit", on_page, part));
    } else if (IS("ask")) {
        CHECK_OK(till__till__act__async(self, &(ht_dest){.name = B},
                                        SCRIPT("reply"), on_reply, part, NULL));
    } else if (IS("block")) {
        CHECK_OK(ht_block(self, do_nothing, on_done, NULL, part));
    } else if (IS("kept")) {
        CHECK_OK(ht_entity_kept(on_done, part));
    } else if (IS("nap") || IS("sleep")) {
        CHECK_OK(ht_timer_start(self, IS("nap") ? 200 : 500, 0, part, NULL));
    } else if (IS("remind")) {
        remind(part);
    } else if (IS("show")) {
        CHECK_OK(ht_entity_list_rows(NULL, show, part->call));
    } else if (IS("post")) {
        post(NULL, part->rest, 0);
    } else {
        return false;
    }
    return true;
}

/* Makes the change that a word names.  Returns false if it names none. */
static bool change(const char *word)
{
    Till__Ledger *undeclared = hte_unconst(till__ledger__state());

    if (IS("debit")) {
        till__ledger__change()->debits++;
    } else if (IS("sneak")) {
        undeclared->debits++;
    } else if (IS("try")) {
        till__ledger__change()->tries++;
    } else if (IS("tick")) {
        till__ledger__change()->ticks++;
    } else if (IS("touch")) {
        (void)till__ledger__change();
    } else if (IS("note") || IS("memo")) {
        CHECK_OK(ht_message_set(till__ledger__change(), &undeclared->note,
                                IS("note") ? "a" : "bb"));
    } else if (IS("borrow") || IS("literal")) {
        free(undeclared->note);
        undeclared->note = IS("borrow") ? till.request->words : TEXT("text");
    } else if (IS("row")) {
        CHECK_OK(ht_entity_put_row("debit", (ht_bytes){"x", 1}));
    } else if (IS("plan") || IS("replan")) {
        post("plan", IS("plan") ? "tick reply" : "try reply", 5000);
    } else if (IS("unplan")) {
        CHECK_OK(ht_entity_unpost("plan"));
    } else if (IS("typo")) {
        CHECK_ERR(ht_entity_put_row("", (ht_bytes){}), HT_EINVAL);
    } else if (IS("forget")) {
        ht_entity_forget();
    } else if (IS("commit")) {
        ht_entity_commit();
    } else {
        return false;
    }
    return true;
}

static void act(const char *word, void *call)
{
    ht_actor *self = ht_current();
    const Diary__Page page = page_of_state();

    if (IS("reply") || IS("release")) {
        answer(IS("reply") ? call : till.held);
    } else if (IS("fail") || IS("evict")) {
        ht_fail(IS("fail") ? call : till.held, till.code, till.reason);
    } else if (IS("hold")) {
        till.held = call;
    } else if (IS("watch")) {
        CHECK_OK(
            ht_call_watch(self, ht_service_call(call), on_cancel, NULL, NULL));
    } else if (IS("stream")) {
        till.reader = ht_service_call(call);
    } else if (IS("item")) {
        CHECK_OK(ht_service_more(till.reader, &page.base));
    } else if (IS("disown")) {
        ht_layer_of(self)->cause += 1000; /* as if an older call were at work */
    } else if (IS("own")) {
        ht_layer_of(self)->cause -= 1000;
    } else if (IS("die")) {
        (void)ht_actor_fail(self, "on purpose");
    } else {
        fail_msg("\"%s\" is no word", word);
    }
}

static void go_on(struct part *part)
{
    for (char *word; (word = strsep(&part->rest, " ")) != NULL;) {
        if (start_wait(word, part)) {
            return;
        }
        if (word[0] != '\0' && !change(word)) {
            act(word, part->call);
        }
    }
}

static void start_parts(const Till__Script *script, void *call)
{
    till.request = script;
    for (const char *at = script->words; *at != '\0'; at += *at == '|') {
        struct part *part = &till.parts[till.parts_count];
        const size_t len = strcspn(at, "|");

        CHECK(++till.parts_count <= PARTS_MAX && len < sizeof(part->text));
        *part = (struct part){.call = call, .rest = part->text};
        memcpy(part->text, at, len);
        at += len;
        go_on(part);
    }
}

static void till_act(Till__Till_Service *,
                     const Till__Script *script,
                     Diary__Page_Closure,
                     void *call)
{
    start_parts(script, call);
}

static void till_tell(Till__Till_Service *,
                      const Till__Script *script,
                      Hardtack__None_Closure,
                      void *call)
{
    start_parts(script, call);
}

#define till_follow till_act

static ht_err on_init(ht_actor *self, void *)
{
    till.wakes += strcmp(ht_entity_id(), "a") == 0;
    if (till.has_own_data) {
        ht_set_state(self, &till);
    }
    return HT_OK;
}

enum option {
    INTERLEAVE = 1,
    OWN_DATA = 2,
    ISOLATED = 4,
    DECLARES_CHANGES = 8,
    STREAMS = 16
};

static void start_till(unsigned options)
{
    static const Till__Till_Service service = TILL__TILL__INIT(till_);
    static const ht_behavior behavior = {.init = on_init,
                                         .handle = on_message,
                                         .on_event = on_event,
                                         .service = &service.base};

    memset(&till, 0, sizeof(till));
    till.code = HT_EREFUSED;
    till.reason = "insufficient funds";
    till.has_own_data = (options & OWN_DATA) != 0;
    prepare(1);
    CHECK_OK(ht_service_declare_stream(&till__till__descriptor, "Follow"));
    world.type.actor.behavior = &behavior;
    world.type.state = &till__ledger__descriptor;
    world.type.interleave = (options & INTERLEAVE) != 0;
    world.type.declares_changes = (options & DECLARES_CHANGES) != 0;
    world.type.streams = (options & STREAMS) != 0;
    world.isolated = (options & ISOLATED) != 0;
    world_start();
    watch_log("HT-INVALID");
}

#define START(words, ...) BEGIN(0, SCRIPT(words), A, __VA_ARGS__)
#define RUN(words)        CALL(0, SCRIPT(words), A)
#define REFUSED(words)    CHECK_ERR(RUN(words), till.code)

/* Returns a summary of the state and the rows, without the counts of 0. */
static const char *shown(void)
{
    CHECK_OK(CALL(0, SCRIPT("show"), A, .timeout_ms = 30000));
    return till.shown;
}

/* Checks the entity as it is now, and as it has been stored. */
#define CHECK_KEEPS(expected)                                                  \
    do {                                                                       \
        assert_string_equal(shown(), expected);                                \
        outage(1000);                                                          \
        assert_string_equal(shown(), expected);                                \
    } while (0)

/* ---- the rule ------------------------------------------------------------ */

static void check_every_error(unsigned options)
{
    static const ht_err codes[] = {HT_EREFUSED, HT_EARGS,   HT_EOVERLOAD,
                                   HT_EFAILED,  HT_EDENIED, HT_ECANCELLED};

    start_till(options);
    CHECK_OK(RUN("try note reply"));
    for (size_t i = 0; i < sizeof(codes) / sizeof(codes[0]); i++) {
        till.code = codes[i];
        REFUSED("debit memo row | post tick reply | fail debit");
        assert_string_equal(last->reason, till.reason);
    }
    world_run(1000);
    assert_int_equal(world_metric("changes_total"), 1);
    assert_int_equal(watched.lines, 0);
    CHECK_KEEPS("tries=1 note=1");
}

TEST(test_a_call_that_fails_changes_nothing)
{
    check_every_error(0);
}

TEST(test_an_interleaved_call_that_fails_changes_nothing)
{
    check_every_error(INTERLEAVE);
}

TEST(test_a_call_that_fails_changes_nothing_beside_own_data)
{
    check_every_error(OWN_DATA);
}

TEST(test_a_call_that_fails_changes_nothing_in_a_subprocess)
{
    check_every_error(ISOLATED);
}

TEST(test_the_work_that_a_call_has_started_is_undone_too)
{
    start_till(0);
    REFUSED("read debit row fail");
    REFUSED("ask debit fail");
    REFUSED("block debit fail");
    REFUSED("try kept debit fail");
    REFUSED("debit read debit ask debit block debit fail");
    assert_int_equal(watched.lines, 0);
    REFUSED("nap debit fail");
    assert_int_equal(watched.lines, 1);
    assert_int_equal(till.wakes, 1);
    CHECK_KEEPS("tries=1");
}

TEST(test_a_delayed_message_to_itself_belongs_to_the_call_that_sent_it)
{
    start_till(0);
    REFUSED("remind debit fail");
    CHECK_OK(RUN("remind tick evict | reply"));
    REFUSED("hold");
    CHECK_KEEPS("ticks=1");
}

TEST(test_a_stream_that_fails_in_its_handler_changes_nothing)
{
    static const struct {
        const char *words;
        uint32_t items;
    } cases[] = {{"stream item debit row fail", 0},
                 {"stream debit item fail", 0},
                 {"stream sneak item fail", 0},
                 {"stream item touch item fail", 2},
                 {"stream try commit item fail", 1}};
    static struct world_reader readers[5];

    start_till(STREAMS);
    for (size_t i = 0; i < 5; i++) {
        readers[i] = (struct world_reader){.name = A};
        world_open(0, &readers[i], SCRIPT(cases[i].words));
        world_run(1000);
        CHECK(readers[i].ended);
        CHECK_ERR(readers[i].err, HT_EREFUSED);
        assert_int_equal(readers[i].items, cases[i].items);
    }
    CHECK_KEEPS("tries=1");
}

TEST(test_a_cast_that_fails_changes_nothing)
{
    start_till(0);
    START("debit row fail", .method = "Tell", .cast = true);
    START("debit read row fail", .method = "Tell", .cast = true);
    START("tick", .method = "Tell", .cast = true);
    CHECK_KEEPS("ticks=1");
}

TEST(test_a_withdrawn_or_replaced_post_comes_back)
{
    start_till(0);
    CHECK_OK(RUN("debit row plan reply"));
    REFUSED("unplan fail");
    REFUSED("replan unplan replan fail");
    REFUSED("forget fail");
    REFUSED("unplan fail");
    world_run(6000);
    assert_int_equal(till.wakes, 1);
    CHECK_KEEPS("debits=1 ticks=1 rows=1");
}

/* ---- commits ------------------------------------------------------------- */

static void check_commits(unsigned options)
{
    start_till(options);
    REFUSED("try commit debit row fail");
    REFUSED("try note commit try commit memo fail");
    REFUSED("fail try commit debit");
    REFUSED("plan commit unplan fail");
    till.code = HT_EOVERLOAD;
    CHECK_ERR(RUN("try commit debit fail"), HT_EFAILED);
    CHECK_ERR(RUN("try commit debit typo fail"), HT_EFAILED);
    CHECK_ERR(RUN("try commit debit die"), HT_EFAILED);
    world_run(6000);
    CHECK_KEEPS("tries=7 ticks=1 note=1");
}

TEST(test_what_is_committed_stays)
{
    check_commits(0);
}

TEST(test_what_is_committed_stays_with_interleave)
{
    check_commits(INTERLEAVE | STREAMS);
}

TEST(test_what_is_committed_stays_although_the_actor_ends)
{
    check_commits(OWN_DATA | STREAMS);
}

TEST(test_what_is_committed_stays_in_a_subprocess)
{
    check_commits(OWN_DATA | ISOLATED);
}

TEST(test_what_is_committed_stays_after_a_timeout_or_a_cancellation)
{
    start_till(0);
    CHECK_ERR(RUN("try commit debit"), HT_ETIMEDOUT);
    world_run(10000);
    START("try commit debit watch");
    world_run(100);
    world_cancel(0, last);
    CHECK_KEEPS("tries=2");
}

TEST(test_a_pointer_to_the_state_stays_usable_after_a_commit)
{
    start_till(DECLARES_CHANGES);
    CHECK_OK(RUN("try commit sneak reply"));
    CHECK_KEEPS("debits=1 tries=1");
}

/* If the commit were stored ahead of the error, a crash between the two writes
 * would run the call again. */
TEST(test_a_commit_is_stored_along_with_the_error_that_ends_the_actor)
{
    uint64_t before;

    start_till(OWN_DATA);
    CHECK_OK(RUN("tick reply"));
    before = way_number(A);
    START("try commit debit fail", .key = "key");
    while (way_number(A) == before && !last->ended) {
        world_run(1);
    }
    outage(1000);
    CHECK_ERR(CALL(0, SCRIPT("try commit debit fail"), A, .key = "key",
                   .timeout_ms = 30000),
              HT_EREFUSED);
    assert_string_equal(shown(), "tries=1 ticks=1");
}

/* ---- other callbacks ----------------------------------------------------- */

TEST(test_an_older_timer_keeps_its_change_beside_a_poll_that_fails)
{
    start_till(0);
    CHECK_OK(RUN("nap tick row evict | reply"));
    REFUSED("hold");
    CHECK_OK(RUN("nap tick | reply"));
    REFUSED("read sleep read fail");
    assert_int_equal(watched.lines, 0);
    CHECK_OK(RUN("nap tick | reply"));
    REFUSED("sleep debit fail");
    assert_int_equal(till.wakes, 1);
    CHECK_KEEPS("ticks=3 rows=1");
}

TEST(test_an_older_timer_keeps_its_change_although_the_actor_ends)
{
    start_till(OWN_DATA);
    CHECK_OK(RUN("nap tick | reply"));
    REFUSED("sleep debit fail");
    CHECK_KEEPS("ticks=1");
}

TEST(test_a_change_on_top_of_a_failed_one_is_lost_with_the_actor)
{
    start_till(0);
    CHECK_OK(RUN("nap tick | reply"));
    REFUSED("debit sleep fail");
    assert_int_equal(watched.lines, 1);
    assert_string_equal(shown(), "");
    assert_int_equal(till.wakes, 2);
}

TEST(test_an_older_timer_does_not_commit_the_change_of_a_call_that_fails)
{
    start_till(0);
    CHECK_OK(RUN("nap tick commit | reply"));
    REFUSED("debit sleep fail");
    assert_int_equal(watched.lines, 1);
    assert_string_equal(shown(), "");
    CHECK_OK(RUN("nap tick kept try | reply"));
    REFUSED("debit sleep fail");
    assert_string_equal(shown(), "");
    CHECK_OK(RUN("nap tick kept try | reply"));
    CHECK_OK(RUN("debit sleep reply"));
    world_run(1000);
    CHECK_KEEPS("debits=1 tries=1 ticks=1");
}

/* The timer has seen the debit, and would take it to be stored. */
TEST(test_a_timer_is_not_told_that_an_undone_change_was_kept)
{
    start_till(0);
    CHECK_OK(RUN("nap kept try | reply"));
    REFUSED("debit sleep fail");
    assert_int_equal(watched.lines, 1);
    CHECK_KEEPS("");
}

/* Both timers expire together, so the older one runs while the call's message
 * is in the mailbox. */
TEST(test_a_call_is_half_done_until_its_delayed_message_is_handled)
{
    start_till(0);
    REFUSED("debit remind fail | disown nap commit | own");
    CHECK_KEEPS("");
}

TEST(test_a_timer_commits_for_a_call_that_only_it_can_finish)
{
    start_till(0);
    CHECK_OK(RUN("nap try commit evict | reply"));
    REFUSED("note hold");
    CHECK_OK(RUN("nap kept release | reply"));
    CHECK_OK(RUN("debit hold"));
    CHECK_OK(RUN("nap kept release | reply"));
    CHECK_OK(RUN("debit hold sleep"));
    assert_int_equal(till.wakes, 1);
    CHECK_KEEPS("debits=2 tries=1 note=1");
}

/* The timer may have worked for the call, whose caller will now try again. */
TEST(test_a_call_that_is_cut_short_undoes_a_timer_unless_that_commits)
{
    start_till(0);
    CHECK_OK(RUN("nap tick commit nap debit | reply"));
    START("watch");
    world_run(1000);
    world_cancel(0, last);
    assert_string_equal(shown(), "ticks=1");
    assert_int_equal(watched.lines, 1);
    CHECK_OK(RUN("nap debit | reply"));
    CHECK_ERR(RUN("hold"), HT_ETIMEDOUT);
    CHECK_KEEPS("ticks=1");
}

TEST(test_a_change_beside_an_open_call_is_not_stored_before_that_ends)
{
    start_till(0);
    CHECK_OK(RUN("nap debit sleep release | reply"));
    START("hold");
    world_run(400);
    assert_int_equal(world_metric("changes_total"), 0);
    CHECK_OK(end_of(last));
    CHECK_KEEPS("debits=1");
}

TEST(test_an_interleaved_call_that_fails_another_keeps_its_change)
{
    struct world_call *poll;

    start_till(INTERLEAVE);
    poll = START("hold");
    CHECK_OK(RUN("debit evict nap reply"));
    CHECK_ERR(end_of(poll), HT_EREFUSED);
    CHECK_KEEPS("debits=1");
}

static ht_err migrate_slowly(ht_actor *self, const void *, void *state)
{
    ((Till__Ledger *)state)->tries++;
    return ht_timer_start(self, 500, 0, NULL, NULL);
}

TEST(test_the_calls_that_have_waited_for_a_migration_are_undone_one_by_one)
{
    static const ht_entity_migration migration = {.to = 1,
                                                  .old =
                                                      &till__ledger__descriptor,
                                                  .run = migrate_slowly,
                                                  .deferred = true};

    start_till(INTERLEAVE);
    CHECK_OK(RUN("note reply"));
    world.type.version = 1;
    world.type.migration = &migration;
    outage(1000);
    world_run(20000);
    START("debit fail");
    START("tick reply");
    START("debit fail");
    CHECK_ERR(end_of(last), HT_EREFUSED);
    CHECK_OK(end_of(last - 1));
    CHECK_ERR(end_of(last - 2), HT_EREFUSED);
    assert_int_equal(watched.lines, 0);
    assert_string_equal(shown(), "tries=1 ticks=1");
}

/* ---- when the actor survives --------------------------------------------- */

TEST(test_only_a_change_ends_an_actor_that_has_data_of_its_own)
{
    static char reason[1000];

    start_till(OWN_DATA);
    REFUSED("touch fail");
    REFUSED("try commit fail");
    assert_int_equal(till.wakes, 1);
    REFUSED("debit fail");
    assert_string_equal(shown(), "tries=1");
    assert_int_equal(till.wakes, 2);
    /* The end of the actor does not shorten the program's reason. */
    till.reason = memset(reason, 'x', 250);
    REFUSED("debit fail");
    assert_string_equal(last->reason, reason);
}

TEST(test_a_failed_call_leaves_no_second_half)
{
    start_till(0);
    REFUSED("read tick | debit fail");
    REFUSED("ask tick | debit fail");
    REFUSED("block tick | debit fail");
    REFUSED("nap tick | debit fail");
    REFUSED("kept tick | debit fail");
    world_run(1000);
    CHECK_KEEPS("");
}

TEST(test_the_work_of_other_calls_goes_on)
{
    struct world_call *open;

    start_till(INTERLEAVE);
    open = START("sleep reply");
    REFUSED("disown block tick | kept tick | ask tick | own debit fail");
    CHECK_OK(end_of(open));
    assert_int_equal(till.wakes, 1);
    CHECK_KEEPS("ticks=3");
}

TEST(test_no_read_returns_a_row_that_is_undone)
{
    start_till(0);
    REFUSED("row disown read tick | own fail");
    world_run(1000);
    CHECK_KEEPS("");
}

TEST(test_only_a_stream_that_may_show_an_undone_change_is_cut)
{
    static struct world_reader reader;

    start_till(STREAMS);
    reader = (struct world_reader){.name = A};
    world_open(0, &reader, SCRIPT("stream item"));
    world_run(1000);
    REFUSED("debit fail");
    CHECK_OK(RUN("item reply"));
    world_run(1000);
    CHECK(reader.items == 2 && !reader.ended);
    REFUSED("debit item fail");
    world_run(1000);
    CHECK(reader.items == 2 && reader.ended);
    assert_int_equal(till.wakes, 1);
}

/* ---- mistakes ------------------------------------------------------------ */

static void check_undeclared_changes(unsigned options)
{
    start_till(options);
    REFUSED("sneak fail");
    CHECK_OK(RUN("tick reply"));
    assert_string_equal(shown(), "ticks=1");
    REFUSED("sneak commit sneak fail");
    assert_int_equal(watched.lines, 1);
    CHECK_KEEPS("debits=1 ticks=1");
}

TEST(test_an_undeclared_change_is_undone_or_committed)
{
    check_undeclared_changes(0);
}

TEST(test_an_undeclared_change_is_undone_despite_declares_changes)
{
    check_undeclared_changes(DECLARES_CHANGES);
}

/* Freeing one of these pointers would crash the test. */
static void check_borrowed_pointers(unsigned options)
{
    static const char *const scripts[] = {
        "touch borrow fail", "borrow fail", "literal fail",
        "debit literal read fail", "try literal commit fail"};

    start_till(options);
    for (size_t i = 0; i < sizeof(scripts) / sizeof(scripts[0]); i++) {
        CHECK_ERR(RUN(scripts[i]), HT_EFAILED);
        assert_non_null(strstr(last->reason, "Ledger.note"));
    }
    CHECK_KEEPS("");
}

TEST(test_a_rollback_frees_no_borrowed_pointer)
{
    check_borrowed_pointers(0);
}

TEST(test_a_rollback_frees_no_borrowed_pointer_despite_declares_changes)
{
    check_borrowed_pointers(DECLARES_CHANGES);
}

CHECK_MAIN(NULL, finish)
