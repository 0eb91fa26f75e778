/* SPDX-License-Identifier: Apache-2.0 */
/* A model of who owns a shard of entities, and a search of all its states.
 *
 * There are two nodes, one store and one record.  Any step may come next: a
 * lease is renewed or ends, the shard is taken or given, a write arrives late
 * or twice.  A node that is paused is one whose steps are not chosen.
 *
 * The search looks for two faults.  A write is *lost* if the store accepts the
 * next one from a node that has not seen it.  An answer is *stale* if it comes
 * from memory that does not have the newest state.
 *
 * The model keeps ages instead of times, and "the newest or not" instead of
 * versions.  So the number of states is finite, though runs have any length. */
#include "base/data/table.h"
#include "tests/lib/check.h"

/* In ticks.  The holder of a lease does not use its last MARGIN. */
enum { LEASE = 3, MARGIN = 1 };

struct rules {
    int slow;     /* ticks that a node's clock may lose during a lease */
    bool tokens;  /* the store refuses the token of a former owner */
    bool numbers; /* the store refuses a write that it has done before */
};

/* What a token is in truth.  Its holder cannot tell CURRENT from FORMER. */
enum token { NO_TOKEN, CURRENT, FORMER };
enum result { NO_RESULT, ACCEPTED, REFUSED };

struct write {
    uint8_t token;  /* NO_TOKEN: there is no such write */
    uint8_t newest; /* it is based on the newest state */
};

/* Ages and times are one more than their ticks, so that 0 means none. */
struct node {
    uint8_t owner;     /* the store names it as the shard's owner */
    uint8_t lease;     /* the time that its lease has left in the store */
    uint8_t asked_age; /* of the renewal that is under way */
    uint8_t was_gone;  /* that renewal found no lease, and made a new one */
    uint8_t good_age;  /* of the last answered renewal, since it was sent */
    uint8_t token;
    uint8_t loaded, newest; /* the state is in memory; it is the newest */
    struct write write;     /* under way */
    uint8_t result;         /* of that write, on its way back */
    struct write copy;      /* of an accepted write, still in the network */
};

struct state {
    struct node nodes[2];
};

struct found {
    unsigned states, lost, stale;
    unsigned given, late; /* hand-overs; writes after the node's deadline */
};

static struct rules rules;
static struct found found;

/* From this age on, even the slowest clock says that the lease has ended. */
static int too_old(void)
{
    return LEASE - MARGIN + rules.slow + 1;
}

static bool trusts_lease(const struct node *node)
{
    return node->good_age != 0 && node->good_age < too_old();
}

static bool is_refused(struct write write)
{
    return rules.tokens && write.token == FORMER;
}

static void give_up(struct node *node)
{
    node->token = NO_TOKEN;
    node->loaded = node->newest = false;
}

static void outdate(uint8_t *token)
{
    *token = *token != NO_TOKEN ? FORMER : NO_TOKEN;
}

/* owner NULL: nobody. */
static void set_owner(struct state *s, const struct node *owner)
{
    for (struct node *node = s->nodes; node < s->nodes + 2; node++) {
        node->owner = node == owner;
        outdate(&node->token);
        outdate(&node->write.token);
        outdate(&node->copy.token);
    }
}

static void store(struct state *s, struct write write)
{
    found.lost += !write.newest;
    for (struct node *node = s->nodes; node < s->nodes + 2; node++) {
        node->newest = node->write.newest = node->copy.newest = false;
    }
}

/* ---- the steps: one that is not possible changes nothing ---------------- */

struct turn {
    struct state *state;
    struct node *me, *other;
};

static void grow_older(uint8_t *age)
{
    if (*age != 0 && *age < too_old()) {
        ++*age;
    }
}

static void time_passes(struct turn t)
{
    for (int i = 0; i < 2; i++) {
        struct node *node = &t.state->nodes[i];

        grow_older(&node->asked_age);
        grow_older(&node->good_age);
        if (node->lease > 1) {
            node->lease--;
        }
    }
}

/* The store may notice it at any later time. */
static void lease_ends(struct turn t)
{
    if (t.me->lease == 1) {
        t.me->lease = 0;
        if (t.me->owner) {
            set_owner(t.state, NULL);
        }
    }
}

/* The store renews at once, which is the worst case: the lease ends soonest. */
static void renews(struct turn t)
{
    if (t.me->asked_age == 0) {
        t.me->asked_age = 1;
        t.me->was_gone = t.me->lease == 0;
        t.me->lease = LEASE + 1;
    }
}

static void hears_of_renewal(struct turn t)
{
    if (t.me->asked_age != 0) {
        if (t.me->was_gone) {
            give_up(t.me);
        }
        t.me->good_age = t.me->asked_age;
        t.me->asked_age = t.me->was_gone = 0;
    }
}

/* It takes a shard without an owner, or learns that it was given to it. */
static void takes(struct turn t)
{
    if (t.me->token != NO_TOKEN || t.me->write.token != NO_TOKEN) {
        return;
    }
    if (!t.me->owner && !t.other->owner && t.me->lease != 0 &&
        trusts_lease(t.me)) {
        set_owner(t.state, t.me);
    }
    if (t.me->owner) {
        t.me->token = CURRENT;
    }
}

static void loads(struct turn t)
{
    if (t.me->token != NO_TOKEN && !t.me->loaded &&
        t.me->write.token == NO_TOKEN) {
        t.me->loaded = t.me->newest = true;
    }
}

static bool may_serve(const struct node *node)
{
    return node->loaded && node->write.token == NO_TOKEN && trusts_lease(node);
}

static void answers(struct turn t)
{
    found.stale += may_serve(t.me) && !t.me->newest;
}

static void gives(struct turn t)
{
    if (may_serve(t.me) && t.me->token == CURRENT && t.other->lease != 0) {
        found.given++;
        set_owner(t.state, t.other);
        give_up(t.me);
    }
}

static void writes(struct turn t)
{
    if (may_serve(t.me)) {
        t.me->write = (struct write){t.me->token, t.me->newest};
    }
}

static void write_arrives(struct turn t)
{
    if (t.me->write.token == NO_TOKEN || t.me->result != NO_RESULT) {
        return;
    }
    t.me->result = is_refused(t.me->write) ? REFUSED : ACCEPTED;
    if (t.me->result == ACCEPTED) {
        found.late += !trusts_lease(t.me);
        store(t.state, t.me->write);
        t.me->newest = true;
        if (t.me->copy.token == NO_TOKEN) {
            t.me->copy = (struct write){t.me->write.token, true};
        }
    }
}

static void hears_of_write(struct turn t)
{
    if (t.me->result == REFUSED) {
        give_up(t.me);
    }
    if (t.me->result != NO_RESULT) {
        t.me->write = (struct write){};
        t.me->result = NO_RESULT;
    }
}

static void copy_vanishes(struct turn t)
{
    t.me->copy = (struct write){};
}

/* A copy of the newest write changes nothing. */
static void copy_arrives(struct turn t)
{
    if (t.me->copy.token != NO_TOKEN && !t.me->copy.newest) {
        store(t.state, t.me->copy);
        copy_vanishes(t);
    }
}

static void (*const steps[])(struct turn t) = {
    time_passes,    lease_ends,   renews,       hears_of_renewal, takes,
    loads,          answers,      gives,        writes,           write_arrives,
    hears_of_write, copy_arrives, copy_vanishes};

/* ---- the search --------------------------------------------------------- */

struct seen {
    struct state state;
    UT_hash_handle hh;
};

/* Forgets what can have no effect any more, such as a copy that the store will
 * refuse, and sorts the nodes, which are alike. */
static void normalise(struct state *s)
{
    for (struct node *node = s->nodes; node < s->nodes + 2; node++) {
        if (!trusts_lease(node)) {
            node->good_age = 0;
        }
        if (node->result != NO_RESULT || is_refused(node->write)) {
            node->write.newest = false;
        }
        if (rules.numbers || is_refused(node->copy)) {
            node->copy = (struct write){};
        }
    }
    if (memcmp(&s->nodes[0], &s->nodes[1], sizeof(s->nodes[0])) > 0) {
        *s = (struct state){{s->nodes[1], s->nodes[0]}};
    }
}

static void add(struct seen **table, struct state s)
{
    struct seen *seen;

    normalise(&s);
    HASH_FIND(hh, *table, &s, sizeof(s), seen);
    if (seen == NULL) {
        seen = calloc(1, sizeof(*seen));
        assert_non_null(seen);
        seen->state = s;
        HASH_ADD(hh, *table, state, sizeof(s), seen);
        found.states++;
    }
}

static void add_successors(struct seen **table, const struct state *from)
{
    for (size_t i = 0; i < 2 * (sizeof(steps) / sizeof(steps[0])); i++) {
        struct state s = *from;

        steps[i / 2]((struct turn){&s, &s.nodes[i % 2], &s.nodes[1 - i % 2]});
        if (memcmp(&s, from, sizeof(s)) != 0) {
            add(table, s);
        }
    }
}

/* Visits all states, or those until the first lost write.  The table keeps the
 * order of its entries, so it is also the queue. */
static void search(struct rules given)
{
    struct seen *table = NULL, *at, *next;

    rules = given;
    found = (struct found){};
    add(&table, (struct state){});
    for (at = table; at != NULL && found.lost == 0; at = at->hh.next) {
        add_successors(&table, &at->state);
    }
    print_message("%u states\n", found.states);
    HASH_ITER(hh, table, at, next)
    {
        HASH_DEL(table, at);
        free(at);
    }
}

TEST(test_no_write_is_lost_and_no_answer_is_stale)
{
    search((struct rules){.slow = MARGIN, .tokens = true, .numbers = true});
    CHECK(found.lost == 0 && found.stale == 0);
    CHECK(found.given > 0 && found.late > 0);
}

TEST(test_a_slower_clock_causes_only_stale_answers)
{
    search((struct rules){.slow = MARGIN + 1, .tokens = true, .numbers = true});
    CHECK(found.lost == 0 && found.stale > 0);
}

TEST(test_without_tokens_writes_are_lost)
{
    search((struct rules){.slow = MARGIN, .numbers = true});
    CHECK(found.lost > 0);
}

TEST(test_without_numbers_writes_are_lost)
{
    search((struct rules){.slow = MARGIN, .tokens = true});
    CHECK(found.lost > 0);
}

CHECK_MAIN(NULL, NULL)
