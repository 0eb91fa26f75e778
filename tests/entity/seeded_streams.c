/* SPDX-License-Identifier: Apache-2.0 */
/* seeded_streams.c - checks streams during the runs of test_sim.c.  Readers
 * follow the diaries, and reopen a lost stream where it left off.  Each item
 * names an entry and its position, so it can be checked like a reply.  At the
 * end, every open stream must still deliver items, and closing the readers must
 * leave nothing behind. */
#include "tests/entity/seeded.h"

#define READERS_MAX 400

static struct reader {
    struct world_reader is;
    unsigned diary;
    uint64_t incarnation;
    uint32_t after; /* the number of entries skipped at the start */
    bool was_renewed;
} readers[READERS_MAX];

/* The entry that readers have seen at each position of each diary, or 0. */
static uint32_t seen[DIARIES][OPS_MAX + 1];

void forget_items(void)
{
    memset(seen, 0, sizeof(seen));
}

/* ---- readers ------------------------------------------------------------ */

static void expect_of(bool holds, const struct reader *r, const char *otherwise)
{
    if (!holds) {
        sim_violation(world.sim, "reader %td of n%u at %s %s (%s %s)",
                      r - readers, r->is.node, names[r->diary], otherwise,
                      ht_errname(r->is.err), r->is.reason);
    }
}

/* A restore may undo entries that a reader has seen since the backup. */
static void on_item(struct world_reader *is)
{
    const struct reader *r = (struct reader *)is;
    uint32_t *entry = &seen[r->diary][is->page.count];

    sim_note(world.sim, "reader %td: %u", r - readers, is->page.count);
    expect_of(is->page.count == r->after + is->items, r, "has a gap");
    if (run.stage == BEFORE_BACKUP) {
        expect_of(*entry == 0 || *entry == is->page.last, r,
                  "contradicts an earlier item");
        *entry = is->page.last;
    }
    total.items++;
}

static bool has_node(const struct reader *r)
{
    return world_node(r->is.node) != NULL &&
           r->incarnation == world.sim->nodes[r->is.node].incarnation;
}

static void open_reader(unsigned node, unsigned diary, uint32_t after)
{
    struct reader *r = &readers[run.readers];

    if (run.readers == READERS_MAX || world_node(node) == NULL ||
        run.leaving[node]) {
        return;
    }
    *r = (struct reader){.is = {.name = names[diary],
                                .is_stuck = below(8) == 0,
                                .on_item = on_item},
                         .diary = diary,
                         .incarnation = world.sim->nodes[node].incarnation,
                         .after = after};
    sim_note(world.sim, "reader %u: n%u to %s", run.readers++, node,
             names[diary]);
    world_open(
        node, &r->is,
        FOLLOWING(.after = after, .from_rows = world.has_rows && below(2)));
}

/* Randomly adds a reader, closes one, or has one reopen a stream that ended. */
void change_readers(void)
{
    uint32_t back = 1 + below(12);
    struct reader *r =
        run.readers >= back ? &readers[run.readers - back] : NULL;

    if (r == NULL || !has_node(r) || r->was_renewed) {
        open_reader(below(sim_nodes(world.sim)), below(DIARIES), 0);
    } else if (r->is.ended) {
        r->was_renewed = true;
        open_reader(r->is.node, r->diary, r->after + r->is.items);
    } else if (below(4) == 0) {
        world_close(&r->is);
    }
}

void close_readers(void)
{
    for (struct reader *r = readers; r < readers + run.readers; r++) {
        if (has_node(r)) {
            world_close(&r->is);
        }
    }
}

/* ---- what must hold ----------------------------------------------------- */

void check_items(unsigned diary, const Book *book)
{
    for (uint32_t place = 1; place <= OPS_MAX; place++) {
        uint32_t entry = seen[diary][place];

        if (entry != 0 &&
            (place > book->n_entries || book->entries[place - 1] != entry)) {
            sim_violation(world.sim,
                          "an item of %s has shown %u, which is lost",
                          names[diary], entry);
        }
    }
}

/* An entity is still busy after its answer while it writes a backlog of rows.
 * Two such entities fill an awake_max of 2, and the host refuses a third. */
static void wait_for_room(void)
{
    for (unsigned i = 0; world.type.awake_max != 0 && i < sim_nodes(world.sim);
         i++) {
        const struct hte_type *type = world.nodes[i].manager->types;

        for (unsigned ms = 0; type->busy.count > 0 && ms < 10000; ms += 20) {
            world_run(20);
        }
    }
}

/* Appends a final entry that belongs to none of the run's operations, and
 * returns the diary's length. */
static uint32_t write_last(unsigned diary)
{
    static struct world_call write;

    wait_for_room();
    write = (struct world_call){.name = names[diary], .timeout_ms = 60000};
    world_call(0, &write, DEED(.entry = OPS_MAX - 1));
    while (!write.ended) {
        world_run(20);
    }
    if (write.err != HT_OK) {
        sim_violation(world.sim, "%s takes no last entry: %s", names[diary],
                      write.reason);
    }
    return write.page.count;
}

/* Opening a stream can fail like any call.  Once it is open, it may end only
 * because a node went down or the stream was cancelled. */
static void check_reader(const struct reader *r, uint32_t length)
{
    ht_err err = r->is.err;

    if (!r->is.ended) {
        expect_of(r->after + r->is.items >= length, r, "hangs in silence");
        total.streams_kept++;
        return;
    }
    expect_of(err == HT_ENODEDOWN || err == HT_ECANCELLED ||
                  (!run.calm && r->is.items == 0 && err != HT_ECLOSED &&
                   err != HT_ENOPROC),
              r, "has the wrong end");
    total.streams_lost += err == HT_ENODEDOWN;
}

void check_streams(void)
{
    uint32_t lengths[DIARIES];

    for (struct reader *r = readers; r < readers + run.readers; r++) {
        if (has_node(r)) {
            world_unstick(&r->is);
        }
    }
    for (unsigned d = 0; d < DIARIES; d++) {
        lengths[d] = write_last(d);
    }
    world_run(3000);
    for (struct reader *r = readers; r < readers + run.readers; r++) {
        if (has_node(r)) {
            check_reader(r, lengths[r->diary]);
        }
    }
    /* A stream whose ticket was lost waits 10 s for its reader.  Such streams
     * expire first, and all others must end as soon as their readers close. */
    world_run(10000);
    close_readers();
    world_run(1000);
    for (unsigned i = 0; i < sim_nodes(world.sim); i++) {
        const struct hte_manager *manager = world.nodes[i].manager;

        if (manager->relays != NULL || manager->types->n.streams > 0 ||
            manager->types->engaged.count > 0) {
            sim_violation(world.sim, "n%u keeps a stream without a reader", i);
        }
    }
}
