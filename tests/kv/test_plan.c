/* SPDX-License-Identifier: Apache-2.0 */
/* test_plan.c - tables of what hts_kv_plan() decides for a view.  The steps
 * that empty a directory or remove a member destroy data if they are wrong, so
 * each of their conditions has a case in which only that condition fails. */
#include "addons/store/kv/formation/plan.h"
#include "tests/lib/check.h"

#define NODES 5
#define GROUP 7 /* of every directory, unless the case names another */
#define OTHER 9

enum state {
    ABSENT, /* The node has not answered. */
    DOWN,   /* It has answered, but runs no member. */
    EMPTY,  /* Its directory is empty. */
    WIPED,  /* It has another directory than its seats name, which is empty. */
    UNUSED, /* Its group has no command. */
    USED,   /* Its group has commands, but it has not applied Found. */
    FINISHED, /* It has applied Found. */
};

/* The nodes are called a to e, and the texts have a letter for each node. */
struct node {
    enum state is;
    const char *seats; /* A capital letter is a voter, and a small a learner. */
    const char *list;  /* NULL: the list of the case */
    bool leads;
    bool is_replaced; /* Its directory is not the one that seats name. */
    uint64_t group;   /* 0: GROUP */
    uint64_t store;   /* 0: its group */
    uint64_t since, known, term, index;
};

struct row {
    const char *what;
    struct node nodes[NODES];
    const char *list; /* NULL: "abc" */
    size_t self, round;
    const char *silent, *distrusted;
    bool unsteady, forced;

    enum hts_kv_step step;
    const char *node; /* of HTI_KV_ADD and HTI_KV_REMOVE */
    enum hts_kv_standing standing;
    const char *text; /* a part of it */
    bool hears;
};

#define N(...)      {.is = __VA_ARGS__}
#define VOTER       N(FINISHED, .seats = "ABC")
#define LEADER      N(FINISHED, .seats = "ABC", .leads = true)
#define NEW_VOTER   N(UNUSED, .seats = "ABC")
#define RESTORED    .group = OTHER, .store = GROUP
#define VIEW(...)   .nodes = {__VA_ARGS__}
#define STAYS       .step = HTI_KV_STAY
#define CREATES     .step = HTI_KV_CREATE
#define DISCARDS    .step = HTI_KV_DISCARD
#define FINISHES    .step = HTI_KV_FINISH
#define ADDS(n)     .step = HTI_KV_ADD, .node = n
#define REMOVES(n)  .step = HTI_KV_REMOVE, .node = n
#define SAYS(is, t) .standing = HTI_KV_##is, .text = t
#define NEW_WAITS   SAYS(WAITING, "new store waits until all members")

/* ---- from a row to a view ----------------------------------------------- */

static char names[NODES][2] = {"a", "b", "c", "d", "e"};

struct report {
    Report report;
    char *list[NODES];
    Seat seats[NODES], *seat_pointers[NODES];
};

static const char *text_or(const char *text, const char *otherwise)
{
    return text != NULL ? text : otherwise;
}

static void fill_seats(struct report *r, const char *letters)
{
    r->report.seats = r->seat_pointers;
    for (size_t i = 0; letters[i] != '\0'; i++) {
        Seat *seat = r->seat_pointers[r->report.n_seats++] = &r->seats[i];

        hardtack__kvlog__seat__init(seat);
        seat->voter = letters[i] < 'a';
        seat->node = names[letters[i] - (seat->voter ? 'A' : 'a')];
        seat->id = 1;
    }
}

static void fill_report(struct report *r, const struct row *row, size_t number)
{
    const struct node *node = &row->nodes[number];
    const char *list = text_or(node->list, text_or(row->list, "abc"));
    Report *report = &r->report;

    hardtack__kvlog__report__init(report);
    report->node = names[number];
    report->known = node->known;
    if (node->is == DOWN) {
        return;
    }
    report->id = node->is == WIPED || node->is_replaced ? 2 : 1;
    report->list = r->list;
    for (size_t i = 0; list[i] != '\0'; i++) {
        r->list[report->n_list++] = names[list[i] - 'a'];
    }
    fill_seats(r, text_or(node->seats, ""));
    if (node->is >= UNUSED) {
        report->group = node->group != 0 ? node->group : GROUP;
        report->store = node->store != 0 ? node->store : report->group;
    }
    report->since = node->since;
    report->unused = node->is == UNUSED;
    report->finished = node->is == FINISHED;
    report->leads = node->leads;
    report->last_term = node->term;
    report->last_index = node->index;
}

static bool holds(const struct row *row)
{
    struct report reports[NODES];
    const Report *answered[NODES];
    struct hts_kv_view view = {.self = &reports[row->self].report,
                               .reports = answered,
                               .silent = text_or(row->silent, ""),
                               .distrusted = text_or(row->distrusted, ""),
                               .round = row->round,
                               .steady = !row->unsteady,
                               .forced = row->forced};
    struct hts_kv_plan plan;

    /* A survey puts the node's own report first. */
    for (size_t i = 0; i < NODES; i++) {
        size_t number = (row->self + i) % NODES;

        if (row->nodes[number].is != ABSENT) {
            fill_report(&reports[number], row, number);
            answered[view.count++] = &reports[number].report;
        }
    }
    hts_kv_plan(&view, &plan);
    if (plan.step == row->step && plan.standing == row->standing &&
        plan.hears == row->hears &&
        (row->node == NULL || strcmp(plan.node, row->node) == 0) &&
        strstr(plan.text, text_or(row->text, "")) != NULL) {
        return true;
    }
    print_error("%s: step %d for \"%s\", hears %d, standing %d, \"%s\"\n",
                row->what, (int)plan.step, plan.node, plan.hears,
                (int)plan.standing, plan.text);
    return false;
}

static void check_rows(const struct row *rows, size_t count)
{
    size_t wrong = 0;

    for (size_t i = 0; i < count; i++) {
        wrong += !holds(&rows[i]);
    }
    assert_int_equal(wrong, 0);
}
#define CHECK_ROWS(rows) check_rows(rows, sizeof(rows) / sizeof(rows[0]))

/* ---- the cases ---------------------------------------------------------- */

TEST(test_a_store_is_created_only_where_none_can_exist)
{
    static const struct row rows[] = {
        {"all are empty", VIEW(N(EMPTY), N(EMPTY), N(EMPTY)), CREATES,
         SAYS(WAITING, "waits for a to create")},
        {"the view is not steady", VIEW(N(EMPTY), N(EMPTY), N(EMPTY)),
         .unsteady = true, STAYS, SAYS(WAITING, "waits for a to create")},
        {"this node is not the first", VIEW(N(EMPTY), N(EMPTY), N(EMPTY)),
         .self = 1, STAYS, SAYS(WAITING, "waits for a to create")},
        {"this node is not named", VIEW(N(EMPTY), N(EMPTY), N(EMPTY)),
         .list = "bc", STAYS, SAYS(WARNED, "does not name this node, a")},
        {"named nodes are absent or down", VIEW(N(EMPTY), N(ABSENT), N(DOWN)),
         STAYS, SAYS(WAITING, "waits for b, c")},
        {"a list is longer", VIEW(N(EMPTY), N(EMPTY), N(EMPTY, .list = "abcd")),
         STAYS, SAYS(WAITING, "differs between this node and c")},
        {"a list has another name",
         VIEW(N(EMPTY), N(EMPTY, .list = "abd"), N(EMPTY)), STAYS,
         SAYS(WAITING, "differs between this node and b")},
        {"a named node is not trusted", VIEW(N(EMPTY), N(EMPTY)),
         .distrusted = "c", STAYS, SAYS(WAITING, "c is hidden or restricted")},
        {"a node has the store", VIEW(N(EMPTY), N(EMPTY), VOTER), STAYS,
         SAYS(WAITING, "the store exists on c")},
        {"a node has only a configuration",
         VIEW(N(EMPTY), N(EMPTY), N(EMPTY, .seats = "C")), STAYS,
         SAYS(WAITING, "the store exists on c")},
        {"the store has a leader", VIEW(N(EMPTY), VOTER, LEADER), STAYS,
         SAYS(WAITING, "waits for the leader c to add it")},
        {"the leader does not name this node",
         VIEW(N(EMPTY), N(FINISHED, .seats = "B", .leads = true, .list = "b")),
         STAYS, SAYS(WAITING, "is not in that node's setting")},
        {"a named node knows a store",
         VIEW(N(EMPTY), N(EMPTY, .known = GROUP), N(EMPTY)), STAYS,
         SAYS(WAITING, "b or a peer of it may know")},
        {"another node knows a store",
         VIEW(N(EMPTY), N(EMPTY), N(EMPTY), N(DOWN, .known = GROUP)), STAYS,
         SAYS(WAITING, "d or a peer of it may know"), .hears = true},
        {"a node is silent", VIEW(N(EMPTY), N(EMPTY), N(EMPTY)), .silent = "d",
         STAYS, SAYS(WAITING, "waits for d to say"), .hears = true},
        {"an operator overrules those who know a store",
         VIEW(N(EMPTY), N(EMPTY, .known = GROUP), N(EMPTY),
              N(FINISHED, .seats = "D")),
         .silent = "e", .forced = true, CREATES,
         SAYS(WAITING, "waits for a to create"), .hears = true},
        {"an operator cannot overrule a named node's store",
         VIEW(N(EMPTY), N(EMPTY), VOTER), .forced = true, STAYS,
         SAYS(WAITING, "the store exists on c")},
        {"an operator cannot overrule an absent node", VIEW(N(EMPTY), N(EMPTY)),
         .forced = true, STAYS, SAYS(WAITING, "waits for c")},
    };

    CHECK_ROWS(rows);
}

TEST(test_a_directory_is_emptied_only_if_its_group_can_never_finish)
{
    static const struct row rows[] = {
        {"most directories are lost", VIEW(NEW_VOTER, N(WIPED), N(WIPED)),
         DISCARDS, NEW_WAITS},
        {"half of them are lost",
         VIEW(N(UNUSED, .seats = "AB"), N(WIPED), N(EMPTY)), DISCARDS,
         NEW_WAITS},
        {"most are present", VIEW(NEW_VOTER, NEW_VOTER, N(WIPED)), STAYS,
         NEW_WAITS},
        {"the view is not steady", VIEW(NEW_VOTER, N(WIPED), N(WIPED)),
         .unsteady = true, STAYS, NEW_WAITS},
        {"this node leads",
         VIEW(N(UNUSED, .seats = "ABC", .leads = true), N(WIPED), N(WIPED)),
         STAYS, NEW_WAITS},
        {"this node has a command",
         VIEW(N(USED, .seats = "ABC"), N(WIPED), N(WIPED)), STAYS,
         SAYS(WAITING, "2 of 3 members have lost")},
        {"this node has a finished store", VIEW(VOTER, N(WIPED), N(WIPED)),
         STAYS, SAYS(WARNED, "2 of 3 members have lost")},
        {"this node has a restored store",
         VIEW(N(UNUSED, .seats = "ABC", RESTORED), N(WIPED), N(WIPED)), STAYS,
         SAYS(WAITING, "2 of 3 members have lost")},
        {"a named node is absent", VIEW(NEW_VOTER, N(WIPED), N(WIPED)),
         .list = "abcd", STAYS, SAYS(WAITING, "absent: d")},
        {"a named node is down", VIEW(NEW_VOTER, N(WIPED), N(WIPED), N(DOWN)),
         .list = "abcd", STAYS, SAYS(WAITING, "absent: d")},
        {"a voter that is not named is absent",
         VIEW(N(UNUSED, .seats = "ABCD"), N(WIPED), N(WIPED)), STAYS,
         NEW_WAITS},
        {"a voter that is not named is down",
         VIEW(N(UNUSED, .seats = "ABCD"), N(WIPED), N(WIPED), N(DOWN)), STAYS,
         NEW_WAITS},
        {"a member does not tell its group",
         VIEW(NEW_VOTER, N(WIPED), N(WIPED), N(EMPTY, .seats = "D")), STAYS,
         NEW_WAITS},
        {"another member is as blank",
         VIEW(NEW_VOTER, N(WIPED), N(WIPED), NEW_VOTER), DISCARDS, NEW_WAITS},
        {"another member has a command",
         VIEW(NEW_VOTER, N(WIPED), N(WIPED), N(USED, .seats = "ABC")), STAYS,
         NEW_WAITS},
        {"another member leads",
         VIEW(NEW_VOTER, N(WIPED), N(WIPED),
              N(UNUSED, .seats = "ABC", .leads = true)),
         STAYS, NEW_WAITS},
        {"another member can be elected",
         VIEW(NEW_VOTER, N(WIPED), N(WIPED), N(UNUSED, .seats = "D")), STAYS,
         NEW_WAITS},
        {"only another group has commands",
         VIEW(NEW_VOTER, N(WIPED),
              N(FINISHED, .seats = "C", .group = OTHER, .is_replaced = true)),
         DISCARDS, SAYS(WAITING, "c and this node have different stores")},
        {"b would vote for this node",
         VIEW(N(UNUSED, .seats = "ABC", .index = 2),
              N(UNUSED, .seats = "ABCD", .index = 2), N(WIPED), N(WIPED)),
         STAYS, NEW_WAITS},
        {"b would not, because its log is longer",
         VIEW(N(UNUSED, .seats = "ABC", .index = 2),
              N(UNUSED, .seats = "ABCD", .index = 3), N(WIPED), N(WIPED)),
         DISCARDS, NEW_WAITS},
        {"b would not, because its term is later",
         VIEW(N(UNUSED, .seats = "ABC", .index = 2),
              N(UNUSED, .seats = "ABCD", .term = 1), N(WIPED), N(WIPED)),
         DISCARDS, NEW_WAITS},
        {"only a learner has a majority",
         VIEW(N(UNUSED, .seats = "aB"), N(UNUSED, .seats = "BC"), N(WIPED)),
         DISCARDS, NEW_WAITS},
    };

    CHECK_ROWS(rows);
}

TEST(test_a_member_is_removed_only_by_a_majority_and_if_it_is_empty)
{
    static const struct row rows[] = {
        {"b has lost its directory", VIEW(LEADER, N(WIPED), VOTER),
         REMOVES("b")},
        {"the third voter is absent", VIEW(LEADER, N(WIPED)), STAYS},
        {"the third voter is down", VIEW(LEADER, N(WIPED), N(DOWN)), STAYS},
        {"the third voter is lost too", VIEW(LEADER, N(WIPED), N(WIPED)), STAYS,
         SAYS(WARNED, "2 of 3 members have lost")},
        {"only half of the voters are present",
         VIEW(N(FINISHED, .seats = "ABCD", .leads = true), N(WIPED), VOTER),
         .list = "abcd", STAYS},
        {"a learner makes no majority",
         VIEW(N(FINISHED, .seats = "ABCd", .leads = true), N(WIPED), N(ABSENT),
              VOTER),
         STAYS},
        {"this node does not lead", VIEW(VOTER, N(WIPED), LEADER), STAYS},
        {"b is absent", VIEW(LEADER, N(ABSENT), VOTER), STAYS},
        {"b is down", VIEW(LEADER, N(DOWN), VOTER), STAYS},
        {"b has its directory", VIEW(LEADER, VOTER, VOTER), STAYS},
        {"b has another store",
         VIEW(LEADER, N(FINISHED, .group = OTHER, .is_replaced = true), VOTER),
         STAYS, SAYS(WARNED, "b and this node have different stores")},
        {"b does not name itself", VIEW(LEADER, N(WIPED, .list = "ac"), VOTER),
         STAYS, SAYS(WARNED, "differs between this node and b")},
        {"the leader does not name b", VIEW(LEADER, N(WIPED), VOTER),
         .list = "ac", STAYS, SAYS(WARNED, "hardtack raft remove b")},
    };

    CHECK_ROWS(rows);
}

TEST(test_the_leader_adds_members_and_completes_the_formation)
{
    static const struct row rows[] = {
        {"b and c are empty",
         VIEW(N(UNUSED, .seats = "A", .leads = true), N(EMPTY), N(EMPTY)),
         ADDS("b"), NEW_WAITS},
        {"it is the turn of c",
         VIEW(N(UNUSED, .seats = "A", .leads = true), N(EMPTY), N(EMPTY)),
         .round = 2, ADDS("c"), NEW_WAITS},
        {"c is a learner",
         VIEW(N(FINISHED, .seats = "ABc", .leads = true), VOTER,
              N(USED, .seats = "ABc")),
         ADDS("c")},
        {"the entry that added c was lost",
         VIEW(N(FINISHED, .seats = "AB", .leads = true), VOTER,
              N(USED, .seats = "ABc")),
         ADDS("c")},
        {"c was removed",
         VIEW(N(FINISHED, .seats = "AB", .leads = true), VOTER, VOTER), STAYS},
        {"c has another store",
         VIEW(N(FINISHED, .seats = "AB", .leads = true), VOTER,
              N(FINISHED, .group = OTHER)),
         STAYS, SAYS(WARNED, "c and this node have different stores")},
        {"all vote in a new store",
         VIEW(N(UNUSED, .seats = "ABC", .leads = true), NEW_VOTER, NEW_VOTER),
         FINISHES, NEW_WAITS},
        {"most vote in a new store",
         VIEW(N(UNUSED, .seats = "ABC", .leads = true), NEW_VOTER), STAYS,
         SAYS(WAITING, "absent: c")},
        {"c does not know that it votes",
         VIEW(N(UNUSED, .seats = "ABC", .leads = true), NEW_VOTER,
              N(UNUSED, .seats = "ABc")),
         STAYS, NEW_WAITS},
        {"most vote in a restored store",
         VIEW(N(UNUSED, .seats = "AB", .leads = true, RESTORED),
              N(UNUSED, .seats = "AB", RESTORED)),
         FINISHES, SAYS(WAITING, "restored store waits")},
        {"half vote in a restored store",
         VIEW(N(UNUSED, .seats = "A", .leads = true, RESTORED)), .list = "ab",
         STAYS, SAYS(WAITING, "restored store waits")},
    };

    CHECK_ROWS(rows);
}

TEST(test_an_outdated_directory_does_not_serve)
{
    static const struct row rows[] = {
        {"all is well", VIEW(VOTER, LEADER, VOTER), STAYS},
        {"this node is a learner",
         VIEW(N(FINISHED, .seats = "aBC"), LEADER, VOTER), STAYS,
         SAYS(WAITING, "does not vote yet")},
        {"a restored copy takes writes",
         VIEW(VOTER, N(FINISHED, RESTORED, .since = 2)), STAYS,
         SAYS(SUPERSEDED, "b has a restored copy")},
        {"a restored copy is about to",
         VIEW(VOTER, N(UNUSED, RESTORED, .leads = true)), STAYS,
         SAYS(REFUSED, "b has a restored copy")},
        {"the text has the first way out",
         VIEW(VOTER, N(UNUSED, RESTORED, .leads = true)), STAYS,
         SAYS(REFUSED, "lose all writes since its backup")},
        {"and the second", VIEW(VOTER, N(UNUSED, RESTORED, .leads = true)),
         STAYS, SAYS(REFUSED, "lose all writes to that copy")},
        {"one copy takes writes, and one is about to",
         VIEW(VOTER, N(FINISHED, RESTORED, .since = 2),
              N(UNUSED, RESTORED, .leads = true)),
         STAYS, SAYS(SUPERSEDED, "b has a restored copy")},
        {"a restored copy has no leader", VIEW(VOTER, N(UNUSED, RESTORED)),
         STAYS, SAYS(WARNED, "different stores")},
        {"a restored copy is older",
         VIEW(N(FINISHED, .seats = "ABC", .since = 3),
              N(FINISHED, RESTORED, .since = 2)),
         STAYS, SAYS(WARNED, "different stores")},
        {"another store was restored",
         VIEW(VOTER, N(FINISHED, .group = OTHER, .store = 8, .since = 2)),
         STAYS, SAYS(WARNED, "different stores")},
        {"this copy does not know its revisions yet",
         VIEW(N(USED, .seats = "ABC", .group = 8, .store = GROUP),
              N(FINISHED, RESTORED, .since = 2)),
         STAYS, SAYS(WARNED, "different stores")},
        {"a superseded directory is not emptied",
         VIEW(NEW_VOTER, N(WIPED), N(WIPED), N(FINISHED, RESTORED, .since = 2)),
         STAYS, SAYS(SUPERSEDED, "d has a restored copy")},
        {"this member was removed",
         VIEW(VOTER, N(FINISHED, .seats = "BC", .leads = true, .index = 1)),
         STAYS, SAYS(REFUSED, "replaced or removed")},
        {"this member was replaced",
         VIEW(N(FINISHED, .is_replaced = true),
              N(FINISHED, .seats = "ABC", .leads = true, .index = 1)),
         STAYS, SAYS(REFUSED, "replaced or removed")},
        {"a leader with an older log lacks it",
         VIEW(N(FINISHED, .seats = "ABC", .index = 1),
              N(FINISHED, .seats = "BC", .leads = true)),
         STAYS},
        {"a follower lacks it",
         VIEW(VOTER, N(FINISHED, .seats = "BC", .index = 1)), STAYS},
    };

    CHECK_ROWS(rows);
}

CHECK_MAIN(NULL, NULL)
