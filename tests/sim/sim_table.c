/* SPDX-License-Identifier: Apache-2.0 */
/* sim_table.c - the simulated database, and the driver through which nodes
 * reach it. */
#include "tests/sim/sim_table.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "addons/store/kv/table/calls.h"
#include "addons/store/kv/table/entry.h"
#include "addons/store/kv/table/table.h"
#include "sim/cluster.h"

#define ENTRIES_MAX 32768
#define QUICK_MS    5

struct database {
    uint64_t created_ms, n, wall_ms, first, saved;
    bool replaced; /* has failed over since the last append */
    ht_bytes state;
    struct hts_table_entry log[ENTRIES_MAX];
};

struct statement {
    struct database *database; /* NULL if there is no statement */
    char method[16];
    ht_bytes args;
};

struct driver {
    unsigned node;
    ht_call call;
    struct statement statement;
    bool fails;
    ht_args rows;
};

/* Bytes that live as long as the simulation, so that backups can share them. */
struct kept {
    struct kept *next;
    uint8_t bytes[];
};

static struct server {
    ht_sim *sim;
    unsigned members, mishaps, delay_ms;
    uint64_t wall_ms, away_ms;
    struct {
        uint64_t cut_off_ms;
        bool misdirected;
        const struct hts_table *table;
    } nodes[SIM_NODES_MAX];
    struct statement late;
    struct kept *kept;
    struct database primary, backup;
} *server;

struct sim_table_totals sim_table_totals;

static unsigned below(unsigned n)
{
    return ht_sim_random(server->sim, n);
}

static uint64_t now_ms(void)
{
    return ht_sim_now_ms(server->sim);
}

static ht_bytes keep(ht_bytes bytes)
{
    struct kept *kept = sim_need(malloc(sizeof(*kept) + bytes.len));

    if (bytes.len > 0) {
        memcpy(kept->bytes, bytes.data, bytes.len);
    }
    kept->next = server->kept;
    server->kept = kept;
    return (ht_bytes){kept->bytes, bytes.len};
}

/* ---- statements --------------------------------------------------------- */

static void put_row(ht_args *rows, const uint64_t numbers[4], ht_bytes bytes)
{
    for (size_t i = 0; i < 4; i++) {
        ht_args_u64(rows, numbers[i]);
    }
    ht_args_bytes(rows, bytes.data, bytes.len);
}

static void put_entry(ht_args *rows, const struct hts_table_entry *e)
{
    put_row(rows, (uint64_t[]){e->n, e->id, e->time_ms, e->jump_ms}, e->packed);
}

static int64_t age_ms(const struct database *db)
{
    return (int64_t)(server->wall_ms + now_ms() - db->wall_ms);
}

static void load(struct database *db, ht_args *rows)
{
    if (db->created_ms == 0) {
        db->created_ms = db->wall_ms = server->wall_ms + now_ms();
        db->log[0].id = sim_random(&server->sim->sim) | 1;
        db->replaced = true;
    }
    put_row(rows,
            (uint64_t[]){db->saved, db->log[db->saved].id, db->created_ms, 0},
            db->state);
}

/* Returns the entries after the anchor (entry `n` with this id), and whether
 * the log contains it.  Replies are sometimes truncated.  If the statement
 * locks, the reply may even be empty. */
static bool poll_log(const struct database *db,
                     uint64_t n,
                     uint64_t id,
                     bool locks,
                     ht_args *rows)
{
    uint64_t last = n + (below(4) == 0 ? !locks + below(3) : 1000);
    enum hts_table_anchor anchor = HTI_KV_ANCHOR_FOUND;

    if (n < db->first) {
        anchor = HTI_KV_ANCHOR_TRIMMED;
        sim_table_totals.trimmed++;
    } else if (n > db->n || db->log[n].id != id) {
        anchor = HTI_KV_ANCHOR_LOST;
        sim_table_totals.gone_back++;
    }
    put_row(rows,
            (uint64_t[]){db->n, db->saved, anchor, (uint64_t)llabs(age_ms(db))},
            (ht_bytes){});
    while (anchor == HTI_KV_ANCHOR_FOUND && n < MIN(last, db->n)) {
        put_entry(rows, &db->log[++n]);
    }
    return anchor == HTI_KV_ANCHOR_FOUND;
}

static void append(struct database *db, ht_reader *args, ht_args *rows)
{
    struct hts_table_entry entry = {.n = db->n + 1, .id = ht_read_u64(args)};
    uint64_t jump = ht_read_u64(args);
    int64_t age = age_ms(db);

    HT_SIM_CHECK(server->sim, entry.n < ENTRIES_MAX);
    entry.packed = ht_read_bytes(args);
    entry.time_ms = db->log[db->n].time_ms +
                    (uint64_t)MIN(MAX(age, 0), HTI_KV_TABLE_STEP_MS);
    db->wall_ms = server->wall_ms + now_ms();
    if (db->replaced || jump == HTI_KV_JUMP_NOW ||
        (jump == HTI_KV_JUMP_IF_OLD && llabs(age) > HTI_KV_TABLE_OLD_MS)) {
        entry.jump_ms = db->wall_ms;
    }
    db->replaced = false;
    db->log[++db->n] = entry;
    entry.packed.len = 0;
    put_entry(rows, &entry);
}

static void execute(struct statement *statement, ht_args *rows)
{
    ht_reader args = ht_reader_block(statement->args.data, statement->args.len);
    struct database *db = statement->database;
    uint64_t n = ht_read_u64(&args);

    statement->database = NULL;
    if (strcmp(statement->method, HTI_KV_TABLE_LOAD) == 0) {
        load(db, rows);
    } else if (!poll_log(db, n, ht_read_u64(&args),
                         strcmp(statement->method, HTI_KV_TABLE_POLL) != 0,
                         rows)) {
        return;
    } else if (strcmp(statement->method, HTI_KV_TABLE_APPEND) == 0) {
        append(db, &args, rows);
    } else if (strcmp(statement->method, HTI_KV_TABLE_SAVE) == 0 &&
               n > db->saved) {
        db->first = db->saved;
        db->saved = n;
        db->state = ht_read_bytes(&args);
    }
}

/* ---- the driver --------------------------------------------------------- */

static void run_late_statement(void)
{
    ht_args rows = HT_ARGS_INIT;

    if (server->late.database != NULL && below(30) == 0) {
        execute(&server->late, &rows);
        sim_table_totals.late_statements++;
    }
    ht_args_fini(&rows);
}

static void arrive(struct driver *driver)
{
    driver->fails =
        server->sim->sim.nodes[driver->node].has_crashed ||
        now_ms() < MAX(server->away_ms, server->nodes[driver->node].cut_off_ms);
    if (!driver->fails) {
        run_late_statement();
        driver->fails = below(1000) < server->mishaps;
        if (driver->fails && below(2) == 0) {
            server->late = driver->statement;
        } else {
            execute(&driver->statement, &driver->rows);
            sim_table_totals.lost_replies += driver->fails;
        }
    }
    driver->statement.database = NULL;
}

static ht_err travel(ht_actor *self)
{
    ht_timer_id timer;

    return ht_timer_start(self, 1 + below(server->delay_ms), 0, NULL, &timer);
}

static ht_err on_timer(ht_actor *self, const ht_event *)
{
    struct driver *driver = ht_state(self);

    if (driver->statement.database != NULL) {
        arrive(driver);
        return travel(self);
    }
    if (driver->fails) {
        (void)ht_reply_error(self, driver->call, HT_EFAILED,
                             "the connection is lost");
    } else {
        (void)ht_reply_ok(self, driver->call, driver->rows.data,
                          driver->rows.len);
    }
    driver->call.id = 0;
    ht_args_fini(&driver->rows);
    driver->rows = (ht_args)HT_ARGS_INIT;
    return HT_OK;
}

static ht_err handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    struct driver *driver = ht_state(self);
    struct statement *statement = &driver->statement;

    if (driver->call.id != 0) {
        (void)ht_reply_error(self, call, HT_EOVERLOAD, NULL);
        return HT_OK;
    }
    driver->call = call;
    statement->database = server->nodes[driver->node].misdirected
                              ? &server->backup
                              : &server->primary;
    statement->args = keep(ht_msg_args(msg));
    (void)snprintf(statement->method, sizeof(statement->method), "%s",
                   ht_msg_variant(msg));
    return travel(self);
}

static void terminate(ht_actor *self, const ht_exit *)
{
    struct driver *driver = ht_state(self);

    ht_args_fini(&driver->rows);
    free(driver);
}

/* ---- nodes -------------------------------------------------------------- */

static ht_ref member_of(ht_node *node)
{
    return ht_whereis(node, "hardtack.raft.kv");
}

static void note_table(ht_actor *self, void *)
{
    server->nodes[ht_sim_number(ht_actor_node(self))].table = ht_state(self);
}

static ht_err start(ht_node *node, const ht_config_file *, void **)
{
    static const ht_behavior behavior = {
        .handle = handle, .on_event = on_timer, .terminate = terminate};
    struct driver *driver;

    server->sim = ht_sim_of(node);
    if (ht_sim_number(node) >= server->members) {
        return HT_OK;
    }
    HT_SIM_OK(server->sim,
              ht_run_in(node, member_of(node), note_table, NULL, NULL));
    driver = sim_need(malloc(sizeof(*driver)));
    *driver =
        (struct driver){.node = ht_sim_number(node), .rows = HT_ARGS_INIT};
    return ht_spawn(node,
                    &(ht_actor_spec){.name = HTI_KV_TABLE_DRIVER "kv",
                                     .behavior = &behavior,
                                     .arg = driver,
                                     .system = true,
                                     .local_only = true},
                    NULL);
}

/* Takes snapshots often, so that a member needs one after a few seconds
 * away. */
static ht_err configure(ht_config_file *file, unsigned node, void *)
{
    static const char *const lines[][3] = {{"postgres sim", "url", "none"},
                                           {"kv", "postgres", "sim"},
                                           {"kv", "snapshot_entries", "20"}};
    ht_err err = HT_OK;

    server->nodes[node].table = NULL;
    for (size_t i = 0; err == HT_OK && node < server->members && i < 3; i++) {
        err = ht_config_set(file, lines[i][0], lines[i][1], lines[i][2]);
    }
    return err;
}

ht_sim *sim_table_new(ht_sim_config config)
{
    static const ht_setting settings[] = {
        {.name = "url", .type = HT_SETTING_TEXT, .at = sizeof(char *)},
        {.name = NULL}};
    static const ht_section sections[] = {
        {.name = "postgres", .settings = settings, .size = 2 * sizeof(char *)},
        {.name = NULL}};
    static const ht_part part = {
        .name = "the database", .sections = sections, .start = start};
    static const ht_part *const parts[] = {&ht_kv_part, &part, NULL};

    server = sim_need(calloc(1, sizeof(*server)));
    server->members = config.members;
    server->delay_ms = QUICK_MS;
    server->wall_ms = UINT64_C(1900000000000);
    config.members = 0;
    config.parts = parts;
    config.configure = configure;
    if (ht_sim_new(&config, &server->sim) != HT_OK) {
        (void)fprintf(stderr, "%s\n", ht_start_error());
        abort();
    }
    return server->sim;
}

void sim_table_free(ht_sim *sim)
{
    struct kept *kept;

    ht_sim_free(sim);
    while ((kept = server->kept) != NULL) {
        server->kept = kept->next;
        free(kept);
    }
    free(server);
}

struct hts_kv *sim_table_state(unsigned node)
{
    const struct hts_table *table = server->nodes[node].table;
    ht_node *running = ht_sim_node(server->sim, node);

    return running != NULL && !ht_ref_is_none(member_of(running)) &&
                   table != NULL && table->log.phase == HTI_KV_TABLE_SERVING
               ? table->log.member->kv
               : NULL;
}

/* ---- faults ------------------------------------------------------------- */

void sim_table_set_mishaps(unsigned mishaps)
{
    server->mishaps = mishaps;
}

void sim_table_set_delay(unsigned delay_ms)
{
    server->delay_ms = delay_ms;
}

void sim_table_fail_over(uint32_t for_ms)
{
    ht_sim_note(server->sim, "the database is away for %u ms", for_ms);
    server->away_ms = now_ms() + for_ms;
    server->primary.replaced = true;
}

void sim_table_cut_off(unsigned node, uint32_t for_ms)
{
    ht_sim_note(server->sim, "n%u has no database for %u ms", node, for_ms);
    server->nodes[node].cut_off_ms = now_ms() + for_ms;
}

void sim_table_shift_clock(int64_t by_ms)
{
    ht_sim_note(server->sim, "the database shifts its clock by %lld ms",
                (long long)by_ms);
    server->wall_ms += (uint64_t)by_ms;
}

void sim_table_fault(void)
{
    unsigned kind = below(5), node = below(server->members);

    if (kind == 0) {
        sim_table_fail_over(below(6000));
    } else if (kind == 1) {
        sim_table_cut_off(node, below(10000));
    } else if (kind == 2) {
        sim_table_shift_clock(below(2) == 0 ? 3600000 : -3600000);
    } else if (kind == 3) {
        sim_table_set_mishaps(below(200));
    } else {
        server->delay_ms =
            server->delay_ms == QUICK_MS ? 1 + below(1000) : QUICK_MS;
    }
}

void sim_table_heal(void)
{
    server->away_ms = server->mishaps = 0;
    server->delay_ms = QUICK_MS;
    for (unsigned i = 0; i < server->members; i++) {
        server->nodes[i].cut_off_ms = 0;
    }
}

void sim_table_back_up(void)
{
    server->backup = server->primary;
    server->backup.replaced = true;
}

void sim_table_restore(void)
{
    ht_sim_note(server->sim, "the database goes back to a backup");
    server->primary = server->backup;
}

void sim_table_misdirect(unsigned node)
{
    server->nodes[node].misdirected = true;
}
