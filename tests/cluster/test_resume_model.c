/* SPDX-License-Identifier: Apache-2.0 */
/* test_resume_model.c - every interleaving of a link that outlives its
 * connections, searched breadth first.
 *
 * Node A sends units (bytes of the link's stream) to node B.  Connections are
 * dialled from either side, at any time; each may be cut at any moment, with
 * any part of what is on its way lost.  A side without a connection may give
 * the link up, which begins a new generation.  A writes on any open connection
 * and changes to another at any time, so the result holds for every way to
 * choose.
 *
 * Each rule (enum rule) is also left out once, which must lead to a fault: so
 * the model can see such faults.
 *
 * HT_MODEL="connections units generations in-flight" searches another size;
 * "3 3 2 2" has 31 million states and takes 3 GB. */
#include "tests/lib/check.h"

#define CONNS_MAX 4
#define QUEUE_MAX 5

enum { A, B };
enum { UNUSED, WAITS, OPEN, CLOSED }; /* one end of a connection */

/* A message on its way: kind, generation and number in one byte. */
enum { ACK, HELLO, FROM, UNIT };
#define KIND(m)       ((m) >> 6)
#define GENERATION(m) ((m) >> 3 & 7)
#define NUMBER(m)     ((m) & 7)

struct conn {
    uint8_t end[2];
    uint8_t generation[2];
    uint8_t cut;
    uint8_t left;     /* A has written on it and changed to another */
    uint8_t stated;   /* what B has said that it has received */
    uint8_t position; /* B: the number of the next unit on it */
    uint8_t is_current;
    uint8_t count[2]; /* messages on their way to A, to B */
    uint8_t queue[2][QUEUE_MAX];
};

struct world {
    uint8_t generation[2], was_open[2];
    uint8_t sent;           /* units that A's actors have sent */
    uint8_t acked;          /* what A knows to have arrived */
    uint8_t forgotten;      /* what A no longer keeps */
    uint8_t current;        /* A: the connection that it writes on, + 1 */
    uint8_t at;             /* A: the next unit to write there */
    uint8_t received, told; /* B; told: acknowledged so far */
    uint8_t used;           /* connections dialled */
    struct conn conns[CONNS_MAX];
};

/* Rules that can be left out. */
enum rule {
    NONE,
    FROM_FIRST,     /* a connection begins with From */
    SKIP_OLD,       /* B skips what it has */
    NEVER_RETURN,   /* A never returns to a connection that it has left */
    KEEP_UNWRITTEN, /* A keeps what this connection still needs */
    CLOSE_OLD,      /* a new generation closes the connections of the old one */
    GENERATIONS,
};

struct model {
    unsigned conns, units, generations, in_flight;
    enum rule without;
    const char *fault;
    struct world *worlds; /* those seen, in the order found */
    uint32_t *table;      /* a hash table of index + 1 */
    uint32_t count, room, table_size;
};

static void fault(struct model *m, const char *what)
{
    if (m->fault == NULL) {
        m->fault = what;
    }
}

/* ---- the set of worlds seen --------------------------------------------- */

static uint64_t hash(const struct world *w)
{
    const uint8_t *bytes = (const uint8_t *)w;
    uint64_t h = UINT64_C(1469598103934665603);

    for (size_t i = 0; i < sizeof *w; i++) {
        h = (h ^ bytes[i]) * UINT64_C(1099511628211);
    }
    return h ^ h >> 29;
}

static int compare(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct conn));
}

/* Clears what no longer matters and sorts the connections, so that worlds that
 * behave alike are equal. */
static void normalize(struct world *w)
{
    for (unsigned i = 0; i < w->used; i++) {
        struct conn *c = &w->conns[i];

        for (unsigned end = A; end <= B; end++) {
            if (c->end[end] == CLOSED) {
                c->generation[end] = 0;
            }
        }
        if (c->end[A] == CLOSED) {
            c->left = c->stated = 0;
        }
        if (c->end[B] == CLOSED) {
            c->position = 0;
        }
        if (c->end[A] == CLOSED && c->end[B] == CLOSED) {
            c->cut = 0;
        }
        c->is_current = w->current == i + 1;
    }
    qsort(w->conns, w->used, sizeof w->conns[0], compare);
    for (unsigned i = 0; i < w->used; i++) {
        if (w->conns[i].is_current) {
            w->current = (uint8_t)(i + 1);
        }
    }
}

static void add(struct model *m, struct world w)
{
    uint64_t at;

    normalize(&w);
    at = hash(&w) & (m->table_size - 1);
    while (m->table[at] != 0) {
        if (memcmp(&m->worlds[m->table[at] - 1], &w, sizeof w) == 0) {
            return;
        }
        at = (at + 1) & (m->table_size - 1);
    }
    CHECK(m->count < m->room);
    m->worlds[m->count] = w;
    m->table[at] = ++m->count;
}

/* ---- the rules ---------------------------------------------------------- */

static bool has_room(const struct model *m, const struct conn *c, int to)
{
    return c->cut || c->count[to] < m->in_flight;
}

static void
put(struct conn *c, int to, unsigned kind, unsigned generation, unsigned number)
{
    if (!c->cut) {
        c->queue[to][c->count[to]++] =
            (uint8_t)(kind << 6 | generation << 3 | number);
    }
}

static void close_end(struct world *w, unsigned i, int side)
{
    struct conn *c = &w->conns[i];

    c->end[side] = CLOSED;
    c->count[side] = 0; /* what was on its way to it is lost */
    memset(c->queue[side], 0, sizeof c->queue[side]);
    if (side == A && w->current == i + 1) {
        w->current = w->at = 0;
    }
}

/* The link is over for this side, which begins a generation. */
static void begin(const struct model *m,
                  struct world *w,
                  int side,
                  unsigned generation,
                  const struct conn *keep)
{
    w->generation[side] = (uint8_t)generation;
    w->was_open[side] = 0;
    for (unsigned i = 0; i < m->conns && m->without != CLOSE_OLD; i++) {
        unsigned end = w->conns[i].end[side];

        if (&w->conns[i] != keep && (end == OPEN || end == WAITS)) {
            close_end(w, i, side);
        }
    }
    if (side == B) {
        w->received = w->told = 0;
        return;
    }
    w->sent = w->acked = w->forgotten = 0;
    if (m->without == CLOSE_OLD) {
        w->current = w->at = 0;
    }
}

static void say_hello(struct world *w, struct conn *c, int side)
{
    put(c, !side, HELLO, w->generation[side], side == B ? w->received : 0);
}

static void take_hello(
    struct model *m, struct world *w, struct conn *c, int side, uint8_t hello)
{
    unsigned generation = GENERATION(hello);
    bool same = true;

    if (m->without != GENERATIONS) {
        if (generation > w->generation[side]) {
            begin(m, w, side, generation, c);
        }
        same = generation == w->generation[side];
    }
    c->end[side] = OPEN;
    c->generation[side] = w->generation[side];
    w->was_open[side] = 1;
    if (side == B) {
        c->position = w->received;
        return;
    }
    c->stated = same ? NUMBER(hello) : 0;
    if (c->stated > w->sent) {
        fault(m, "B has more than A ever sent");
    }
}

static void forget(const struct model *m, struct world *w)
{
    uint8_t to = w->acked;

    if (m->without != KEEP_UNWRITTEN && w->current != 0 && w->at < to) {
        to = w->at;
    }
    if (to > w->forgotten) {
        w->forgotten = to;
    }
}

static void
take_unit(struct model *m, struct world *w, struct conn *c, uint8_t unit)
{
    unsigned position = c->position++;

    if (m->without != SKIP_OLD && position < w->received) {
        return;
    }
    if (GENERATION(unit) != w->generation[B]) {
        fault(m, "a unit of another generation is delivered");
    } else if (NUMBER(unit) != w->received) {
        fault(m, NUMBER(unit) < w->received ? "a unit is delivered twice"
                                            : "a unit is lost");
    }
    w->received++;
}

static void take(struct model *m, struct world *w, struct conn *c, int side)
{
    uint8_t message = c->queue[side][0];

    memmove(c->queue[side], c->queue[side] + 1, QUEUE_MAX - 1);
    c->queue[side][QUEUE_MAX - 1] = 0;
    c->count[side]--;
    switch (KIND(message)) {
    case HELLO: {
        bool answer = c->end[side] == UNUSED;

        take_hello(m, w, c, side, message);
        if (answer) {
            say_hello(w, c, side);
        }
        break;
    }
    case FROM:
        c->position = NUMBER(message);
        if (c->position > w->received) {
            fault(m, "units are missing");
        }
        break;
    case UNIT:
        take_unit(m, w, c, message);
        break;
    default: /* ACK */
        if (NUMBER(message) > w->sent) {
            fault(m, "what was never sent is acknowledged");
        }
        if (NUMBER(message) > w->acked) {
            w->acked = NUMBER(message);
        }
        forget(m, w);
    }
}

/* ---- what can happen ---------------------------------------------------- */

/* Each returns false if it cannot happen in this world. */

static bool
dial(const struct model *, struct world *w, struct conn *c, int side)
{
    if (c != &w->conns[w->used]) {
        return false;
    }
    w->used++;
    c->end[side] = WAITS;
    c->generation[side] = w->generation[side];
    say_hello(w, c, side);
    return true;
}

static bool cut(const struct world *w, struct conn *c)
{
    if (c >= &w->conns[w->used] || c->cut ||
        (c->end[A] == CLOSED && c->end[B] == CLOSED)) {
        return false;
    }
    c->cut = 1;
    return true;
}

static bool see_end(struct world *w, struct conn *c, int side)
{
    if ((c->end[side] != OPEN && c->end[side] != WAITS) ||
        (!c->cut && c->end[!side] != CLOSED)) {
        return false;
    }
    close_end(w, (unsigned)(c - w->conns), side);
    return true;
}

static bool receive(struct model *m, struct world *w, struct conn *c, int side)
{
    if (c->count[side] == 0 || c->end[side] == CLOSED ||
        (c->end[side] == UNUSED && !has_room(m, c, !side))) {
        return false;
    }
    take(m, w, c, side);
    return true;
}

static bool send(const struct model *m, struct world *w, const struct conn *c)
{
    if (c != w->conns || !w->was_open[A] || w->sent == m->units) {
        return false;
    }
    w->sent++;
    return true;
}

static bool change(const struct model *m, struct world *w, struct conn *c)
{
    uint8_t number = (uint8_t)(c - w->conns + 1);

    if (c->end[A] != OPEN || w->current == number || !has_room(m, c, B) ||
        (c->left && m->without != NEVER_RETURN)) {
        return false;
    }
    if (w->current != 0) {
        w->conns[w->current - 1].left = 1;
        w->conns[w->current - 1].stated = w->at;
    }
    w->current = number;
    w->at = c->stated;
    if (c->left) {
        return true; /* in the middle of a stream is no place for a From */
    }
    if (w->at < w->forgotten) {
        w->at = w->forgotten;
    }
    if (m->without != FROM_FIRST) {
        put(c, B, FROM, w->generation[A], w->at);
    }
    forget(m, w);
    return true;
}

static bool write_unit(struct model *m, struct world *w, struct conn *c)
{
    if (w->current != c - w->conns + 1 || w->at >= w->sent ||
        !has_room(m, c, B)) {
        return false;
    }
    if (w->at < w->forgotten) {
        fault(m, "A has to send what it has forgotten");
    }
    put(c, B, UNIT, w->generation[A], w->at);
    w->at++;
    forget(m, w);
    return true;
}

static bool acknowledge(const struct model *m, struct world *w, struct conn *c)
{
    if (c->end[B] != OPEN || w->told >= w->received || !has_room(m, c, A)) {
        return false;
    }
    put(c, A, ACK, 0, w->received);
    w->told = w->received;
    return true;
}

/* The number of the connection stands for the side. */
static bool
give_up(const struct model *m, struct world *w, const struct conn *c)
{
    int side = (int)(c - w->conns);

    if (side > B || !w->was_open[side] ||
        w->generation[side] == m->generations) {
        return false;
    }
    for (unsigned i = 0; i < m->conns; i++) {
        if (w->conns[i].end[side] == OPEN) {
            return false;
        }
    }
    begin(m, w, side, w->generation[side] + 1u, NULL);
    return true;
}

/* From WORKS on, they need no fault and no new connection. */
enum action {
    DIAL_A,
    DIAL_B,
    CUT,
    END_A,
    END_B,
    CHANGE,
    GIVE_UP,
    WORKS,
    READ_A = WORKS,
    READ_B,
    SEND,
    WRITE,
    ACKNOWLEDGE,
    ACTIONS
};

static bool
act(struct model *m, struct world *w, enum action action, struct conn *c)
{
    switch (action) {
    case DIAL_A:
        return dial(m, w, c, A);
    case DIAL_B:
        return dial(m, w, c, B);
    case CUT:
        return cut(w, c);
    case END_A:
        return see_end(w, c, A);
    case END_B:
        return see_end(w, c, B);
    case CHANGE:
        return change(m, w, c);
    case GIVE_UP:
        return give_up(m, w, c);
    case READ_A:
        return receive(m, w, c, A);
    case READ_B:
        return receive(m, w, c, B);
    case SEND:
        return send(m, w, c);
    case WRITE:
        return write_unit(m, w, c);
    case ACKNOWLEDGE:
        return acknowledge(m, w, c);
    case ACTIONS:
        break;
    }
    return false;
}

/* ---- the search --------------------------------------------------------- */

/* Nothing more happens by itself: then all has arrived, if A writes on a
 * connection that works. */
static void check_rest(struct model *m, const struct world *w)
{
    const struct conn *c;

    if (w->current == 0) {
        return;
    }
    c = &w->conns[w->current - 1];
    if (!c->cut && c->end[B] == OPEN &&
        (w->received != w->sent || w->generation[A] != w->generation[B])) {
        fault(m, "stuck, though connected");
    }
}

static void explore(struct model *m, const struct world *from)
{
    bool works = false;

    for (int action = 0; action < ACTIONS; action++) {
        for (unsigned i = 0; i < m->conns; i++) {
            struct world w = *from;

            if (act(m, &w, (enum action)action, &w.conns[i])) {
                works = works || action >= WORKS;
                add(m, w);
            }
        }
    }
    if (!works) {
        check_rest(m, from);
    }
}

/* Returns the first fault, or NULL. */
static const char *search(struct model *m)
{
    struct world first = {.generation = {1, 1}};

    m->table_size = 1;
    while (m->table_size < 2 * m->room) {
        m->table_size *= 2;
    }
    m->worlds = malloc(m->room * sizeof m->worlds[0]);
    m->table = calloc(m->table_size, sizeof m->table[0]);
    CHECK(m->worlds != NULL && m->table != NULL);
    add(m, first);
    for (uint32_t i = 0; i < m->count && m->fault == NULL; i++) {
        struct world w = m->worlds[i];

        explore(m, &w);
    }
    free(m->worlds);
    free(m->table);
    return m->fault;
}

TEST(test_no_fault)
{
    struct model m = {.conns = 2,
                      .units = 3,
                      .generations = 3,
                      .in_flight = 3,
                      .room = 1u << 18};
    const char *size = getenv("HT_MODEL");

    if (size != NULL) {
        m.room = 40000000;
        CHECK(sscanf(size, "%u %u %u %u", &m.conns, &m.units, &m.generations,
                     &m.in_flight) == 4);
        CHECK(m.conns <= CONNS_MAX && m.units < 8 && m.generations < 8 &&
              m.in_flight <= QUEUE_MAX);
    }
    if (search(&m) != NULL) {
        fail_msg("%s", m.fault);
    }
    print_message("%u worlds\n", m.count);
}

TEST(test_each_rule_is_needed)
{
    for (int rule = FROM_FIRST; rule <= GENERATIONS; rule++) {
        struct model m = {.conns = 3,
                          .units = 2,
                          .generations = 2,
                          .in_flight = 3,
                          .room = 1u << 20,
                          .without = (enum rule)rule};

        if (search(&m) == NULL) {
            fail_msg("no fault without rule %d", rule);
        }
        print_message("without rule %d: %s, after %u worlds\n", rule, m.fault,
                      m.count);
    }
}

CHECK_MAIN(NULL, NULL)
