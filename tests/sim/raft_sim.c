/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/raft_sim.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "addons/store/raft/disk/log_format.h"
#include "tests/sim/raft_internal.h"

#define HEARTBEAT_MS 50
#define ELECTION_MS  300
/* How long the members have to agree once the faults have ended. */
#define SETTLE_US 60000000u

/* ---- randomness and violations ------------------------------------------ */

uint64_t rsim_random(struct rsim *sim, uint64_t below)
{
    return sim_random(&sim->base) % below;
}

void rsim_breach(const struct rsim *sim, const char *format, ...)
{
    va_list args;

    printf("seed %" PRIu64 ", %.3f ms: ", sim->options.seed,
           (double)sim->base.now_us / 1000);
    va_start(args, format);
    vprintf(format, args);
    va_end(args);
    printf("\nto replay: %s --trace %" PRIu64 "\n",
           program_invocation_short_name, sim->options.seed);
    fflush(stdout);
    abort();
}

/* ---- events ------------------------------------------------------------- */

static void step(struct sim_event *due);

void rsim_post(struct rsim *sim, uint64_t after_us, struct rsim_event event)
{
    struct rsim_event *own = sim_need(malloc(sizeof(*own)));

    *own = event;
    own->event = (struct sim_event){.run = step};
    own->sim = sim;
    sim_post(&sim->base, &own->event, after_us);
}

/* ---- callbacks from the core -------------------------------------------- */

static void deliver(struct rsim *sim,
                    unsigned from,
                    unsigned to,
                    const uint8_t *data,
                    size_t len)
{
    struct rsim_event event = {
        .kind = RSIM_MESSAGE, .member = to, .from = from, .len = len};
    uint64_t after_us = 50 + sim->latency_us + rsim_random(sim, sim->delay_us);

    event.data = malloc(len);
    if (event.data == NULL) {
        abort();
    }
    memcpy(event.data, data, len);
    if (from == RSIM_STRANGER) {
        rsim_forge(event.data);
    }
    if (from != RSIM_STRANGER) {
        uint64_t *until_us = &sim->members[from].sends_until_us;

        *until_us = MAX(*until_us, sim->base.now_us) + len * sim->byte_us;
        after_us += *until_us - sim->base.now_us;
    }
    rsim_post(sim, after_us, event);
}

static void
send(void *arg, uint64_t, const char *node, const uint8_t *data, size_t len)
{
    struct rsim_member *m = arg;
    struct rsim *sim = m->sim;
    unsigned copies = 1;
    unsigned to = 0;

    while (to < sim->count && strcmp(sim->members[to].name, node) != 0) {
        to++;
    }
    if (to == sim->count || sim->blocked[m->number][to] ||
        rsim_random(sim, 1000) < sim->lose) {
        return;
    }
    if (rsim_random(sim, 1000) < sim->twice) {
        copies = 2;
    }
    while (copies-- > 0) {
        deliver(sim, m->number, to, data, len);
    }
    if (sim->faults && rsim_random(sim, 100) == 0) {
        deliver(sim, RSIM_STRANGER, to, data, len);
    }
}

static void submit(void *member, struct hts_job *job)
{
    sim_drive_submit(member, job);
}

static void on_finished(struct sim_drive *drive)
{
    struct rsim_member *m = (struct rsim_member *)drive;

    rsim_post(m->sim, 0,
              (struct rsim_event){
                  .kind = RSIM_DONE, .member = m->number, .life = m->life});
}

static void __attribute__((format(printf, 4, 0)))
say(void *arg, ht_log_level, const char *id, const char *format, va_list args)
{
    struct rsim_member *m = arg;
    char text[512];

    (void)vsnprintf(text, sizeof(text), format, args);
    sim_note(&m->sim->base, "%u %s %s", m->number, id, text);
    /* The injected faults never lose durable entries or damage a snapshot, so
     * these log lines indicate a bug. */
    if (strcmp(id, "HT-RAFT-CONFLICT") == 0 ||
        strcmp(id, "HT-RAFT-LOST") == 0 ||
        (strcmp(id, "HT-RAFT-DAMAGED") == 0 && !sim_disk_died(m->drive.disk))) {
        rsim_breach(m->sim, "%u: %s", m->number, text);
    }
}

static const struct hts_core_ops ops = {
    .send = send, .submit = submit, .log = say};

/* ---- wrappers around the app's state machine ---------------------------- */

static ht_err apply(void *machine,
                    uint64_t index,
                    uint64_t time_ms,
                    ht_bytes command,
                    ht_bytes *ret_result)
{
    struct rsim_member *m = machine;

    rsim_check_apply(m->sim, m, index, time_ms, command);
    return m->sim->options.app->table->apply(m->machine, index, time_ms,
                                             command, ret_result);
}

static ht_err snapshot_open(void *machine, void **ret_cursor)
{
    struct rsim_member *m = machine;

    return m->sim->options.app->table->snapshot_open(m->machine, ret_cursor);
}

/* The app decides how large each chunk is. */
static ht_err snapshot_read(
    void *machine, void *cursor, void *buf, size_t cap, size_t *ret_len)
{
    struct rsim_member *m = machine;

    return m->sim->options.app->table->snapshot_read(m->machine, cursor, buf,
                                                     cap, ret_len);
}

static void snapshot_close(void *machine, void *cursor)
{
    struct rsim_member *m = machine;

    m->sim->options.app->table->snapshot_close(m->machine, cursor);
}

static ht_err restore(void *machine, ht_raft_restore what, ht_bytes piece)
{
    struct rsim_member *m = machine;

    return m->sim->options.app->table->restore(m->machine, what, piece);
}

static void on_role(void *machine, ht_raft_role role, uint64_t term)
{
    struct rsim_member *m = machine;

    if (m->sim->options.app->table->on_role != NULL) {
        m->sim->options.app->table->on_role(m->machine, role, term);
    }
}

static void on_leader(void *machine)
{
    struct rsim_member *m = machine;

    if (m->sim->options.app->table->on_leader != NULL) {
        m->sim->options.app->table->on_leader(m->machine);
    }
}

static const ht_raft_machine watched = {.apply = apply,
                                        .snapshot_open = snapshot_open,
                                        .snapshot_read = snapshot_read,
                                        .snapshot_close = snapshot_close,
                                        .restore = restore,
                                        .on_role = on_role,
                                        .on_leader = on_leader};

/* ---- starting and crashing members -------------------------------------- */

struct hts_when rsim_when(const struct rsim_member *m)
{
    return (struct hts_when){
        .us = m->sim->base.now_us,
        .wall_ms = (uint64_t)((int64_t)(m->sim->base.now_us / 1000) + 1000000 +
                              m->clock_ms)};
}

/* Does what a real node does after each call into the core: handles `err`, and
 * schedules the next tick.  Also checks the safety properties. */
void rsim_after(struct rsim *sim, struct rsim_member *m, ht_err err)
{
    struct rsim_event tick = {
        .kind = RSIM_TICK, .member = m->number, .life = m->life};
    uint64_t due;

    if (err != HT_OK) {
        if (!sim_disk_died(m->drive.disk) && !sim_disk_forgot(m->drive.disk)) {
            rsim_breach(sim, "%u failed: %s: %s", m->number, ht_errname(err),
                        hts_core_failure(m->core));
        }
        sim_note(&sim->base, "%u died: %s", m->number,
                 hts_core_failure(m->core));
        rsim_crash_member(sim, m->number, sim_disk_died(m->drive.disk));
        return;
    }
    rsim_check(sim, m);
    due = hts_core_deadline(m->core);
    if (due < m->tick_at || m->tick_at <= sim->base.now_us) {
        m->tick_at = due > sim->base.now_us ? due : sim->base.now_us + 1;
        rsim_post(sim, m->tick_at - sim->base.now_us, tick);
    }
}

static void down(struct rsim_member *m)
{
    struct hts_core *core = m->core;

    m->core = NULL;
    hts_core_free(core);
    hts_store_free(m->drive.store);
    sim_drive_halt(&m->drive);
    m->flush_due = false;
    m->tick_at = 0;
    if (m->machine != NULL) {
        m->sim->options.app->machine_free(m->sim->options.app_arg, m->machine);
        m->machine = NULL;
    }
    rsim_check_down(m);
}

void rsim_crash_member(struct rsim *sim, unsigned i, bool power)
{
    struct rsim_member *m = &sim->members[i];

    if (m->core == NULL) {
        return;
    }
    sim_note(&sim->base, "%u crashes%s", i, power ? ", with its disk" : "");
    down(m);
    if (power) {
        sim_disk_crash(m->drive.disk);
    } else {
        sim_disk_close_all(m->drive.disk);
    }
}

static ht_err
open_member(struct rsim *sim, struct rsim_member *m, struct hts_boot *boot)
{
    uint32_t file_bytes = 4096u << sim->options.seed % 4;
    ht_err err = hts_store_exists(&m->as_disk);

    if (err == HT_ENOENT) {
        bool first = m->number == 0 && m->life == 1;
        struct hts_meta who = {.id = 1000 * ((uint64_t)m->number + 1) + m->life,
                               .group = first ? 77 : 0,
                               .secret = {first ? 7 : 0}};

        err = hts_store_create(&m->as_disk, &who, m->name, file_bytes);
    }
    if (err == HT_OK) {
        err = hts_store_open(&m->as_disk, file_bytes, false, boot,
                             &m->drive.store);
    }
    return err;
}

void rsim_start_member(struct rsim *sim, unsigned i)
{
    struct rsim_member *m = &sim->members[i];
    struct hts_boot boot = {};
    struct hts_core_config config = {
        .group = "sim",
        .node = m->name,
        .heartbeat_ms = HEARTBEAT_MS,
        .election_ms = ELECTION_MS,
        .command_bytes_max = 64u << 10,
        .pending_max = 1000,
        .snapshot_after_entries = 60,
        .snapshot_after_bytes = 1u << 20,
        .entries_may_grow = i % 3 == 1,
        /* Odd-numbered members defer appends during snapshots. */
        .log_bytes_max = i % 2 == 0 ? 0 : 2000,
        .trailing_entries = 10,
        .piece_bytes = 200};
    ht_err err;

    if (m->core != NULL) {
        return;
    }
    m->life++;
    if (sim->options.configure != NULL) {
        sim->options.configure(&config);
    }
    config.seed = (unsigned)rsim_random(sim, UINT32_MAX);
    err = open_member(sim, m, &boot);
    if (m->damaged && !sim_disk_died(m->drive.disk) &&
        !sim_disk_forgot(m->drive.disk)) {
        if (err != HT_ECORRUPT) {
            rsim_breach(sim, "%u started with a damaged log (%s)", i,
                        ht_errname(err));
        }
        sim_note(&sim->base, "%u refuses: %s", i, hts_disk_error_message(err));
        sim_disk_close_all(m->drive.disk);
        return;
    }
    if (err != HT_OK && sim_disk_forgot(m->drive.disk)) {
        sim_note(&sim->base, "%u cannot start yet: %s", i, ht_errname(err));
        sim_disk_close_all(m->drive.disk);
        return;
    }
    if (err == HT_ENOSPC || (err != HT_OK && sim_disk_died(m->drive.disk))) {
        sim_note(&sim->base, "%u cannot start: %s", i, ht_errname(err));
        sim_disk_crash(m->drive.disk);
        return;
    }
    if (err != HT_OK) {
        rsim_breach(sim, "%u does not start: %s %s", i, ht_errname(err),
                    hts_disk_error_message(err));
    }
    m->meta_hit = false;
    m->machine = sim->options.app->machine_new(sim->options.app_arg, i);
    err = hts_core_new(&config, &ops, m, &watched, m, &boot, &m->core);
    if (err != HT_OK) {
        abort();
    }
    hts_boot_fini(&boot);
    sim_note(&sim->base, "%u starts, term %" PRIu64 " last %" PRIu64, i,
             hts_core_term(m->core), hts_core_last(m->core));
    rsim_after(sim, m, hts_core_start(m->core, rsim_when(m)));
}

static void see_oldest(const char *name, uint64_t, void *arg)
{
    struct rsim_member *m = arg;

    if (strncmp(name, "log-0", 5) == 0 &&
        (m->flip_name[0] == '\0' || strcmp(name, m->flip_name) < 0)) {
        snprintf(m->flip_name, sizeof(m->flip_name), "%s", name);
    }
}

bool rsim_log_has_more(struct rsim_member *m)
{
    uint8_t bytes[65536];
    ssize_t got;
    uint64_t first;
    int fd;

    m->flip_name[0] = '\0';
    (void)m->as_disk.ops->list(m->as_disk.arg, see_oldest, m);
    fd = m->flip_name[0] != '\0'
             ? m->as_disk.ops->open(m->as_disk.arg, m->flip_name, HTI_DISK_READ)
             : -1;
    if (fd < 0) {
        return false;
    }
    got = m->as_disk.ops->pread(m->as_disk.arg, fd, bytes, sizeof(bytes), 0);
    m->as_disk.ops->close(m->as_disk.arg, fd);
    first = got > 128 ? hti_get_le(bytes + 64 + 8, 8) : 0;
    for (ssize_t at = 72; first != 0 && at + 48 <= got; at += 8) {
        struct hts_log_record record;

        if (hts_log_record_read(bytes + at, (size_t)(got - at), &record) &&
            record.seq > first && record.durable >= first) {
            return true;
        }
    }
    return false;
}

/* ---- event handlers ----------------------------------------------------- */

/* Reports finished disk jobs to the core.  If the member fails meanwhile, the
 * remaining jobs are freed. */
static void take_jobs(struct rsim *sim, struct rsim_member *m)
{
    struct hts_job *job;

    hts_core_full(m->core, atomic_load(&m->drive.store->full));
    while ((job = STAILQ_FIRST(&m->drive.done)) != NULL) {
        STAILQ_REMOVE_HEAD(&m->drive.done, link);
        rsim_after(sim, m, hts_core_done(m->core, rsim_when(m), job));
    }
}

static void act(struct rsim *sim)
{
    struct rsim_event again = {.kind = RSIM_ACT};

    for (unsigned n = 0; n < 3; n++) {
        unsigned i = (unsigned)rsim_random(sim, sim->count);

        if (rsim_alive(sim, i) &&
            sim->members[i].paused_until_us <= sim->base.now_us) {
            sim->options.app->act(sim->options.app_arg, sim, i);
        }
    }
    rsim_post(sim, 1000 + rsim_random(sim, 20000), again);
}

/* Postpones an event if its member is paused, and returns whether it did. */
static bool put_off(struct rsim *sim, const struct rsim_event *event)
{
    const struct rsim_member *m = &sim->members[event->member];

    if (event->kind >= RSIM_ACT || m->paused_until_us <= sim->base.now_us) {
        return false;
    }
    rsim_post(sim, m->paused_until_us - sim->base.now_us, *event);
    return true;
}

static void on_member(struct rsim *sim, struct rsim_event *event)
{
    struct rsim_member *m = &sim->members[event->member];
    uint64_t from;

    if (m->core == NULL ||
        (event->kind != RSIM_MESSAGE && event->life != m->life)) {
        return;
    }
    switch (event->kind) {
    case RSIM_MESSAGE:
        rsim_after(sim, m,
                   hts_core_receive(m->core, rsim_when(m),
                                    event->from == RSIM_STRANGER
                                        ? "stranger@sim"
                                        : sim->members[event->from].name,
                                    (ht_bytes){event->data, event->len},
                                    &from));
        break;
    case RSIM_DONE:
        take_jobs(sim, m);
        break;
    case RSIM_TICK:
        if (event->event.at_us >= m->tick_at) {
            rsim_after(sim, m, hts_core_tick(m->core, rsim_when(m)));
        }
        break;
    case RSIM_FLUSH:
        m->flush_due = false;
        rsim_after(sim, m, hts_core_flush(m->core, rsim_when(m)));
        break;
    case RSIM_ACT:
    case RSIM_FAULT:
        break;
    }
}

static void step(struct sim_event *due)
{
    struct rsim_event event = *(struct rsim_event *)due;
    struct rsim *sim = event.sim;

    free(due);
    if (put_off(sim, &event)) {
        return;
    }
    switch (event.kind) {
    case RSIM_ACT:
        act(sim);
        break;
    case RSIM_FAULT:
        rsim_fault(sim);
        break;
    case RSIM_MESSAGE:
    case RSIM_DONE:
    case RSIM_TICK:
    case RSIM_FLUSH:
        on_member(sim, &event);
        break;
    }
    free(event.data);
}

static void run_until(struct rsim *sim, uint64_t until_us)
{
    sim_run(&sim->base, (until_us - sim->base.now_us) / 1000);
}

/* ---- for the app -------------------------------------------------------- */

static void owe_flush(struct rsim *sim, struct rsim_member *m)
{
    struct rsim_event event = {
        .kind = RSIM_FLUSH, .member = m->number, .life = m->life};

    if (!m->flush_due) {
        m->flush_due = true;
        rsim_post(sim, 1, event);
    }
}

ht_err rsim_propose(struct rsim *sim,
                    unsigned i,
                    ht_bytes command,
                    ht_raft_done_fn done,
                    void *arg)
{
    struct rsim_member *m = &sim->members[i];
    ht_err err = m->core == NULL ? HT_ECLOSED
                                 : hts_core_propose(m->core, rsim_when(m),
                                                    command, done, arg);

    if (err == HT_OK) {
        owe_flush(sim, m);
    }
    return err;
}

ht_err
rsim_read(struct rsim *sim, unsigned i, ht_raft_ready_fn ready, void *arg)
{
    struct rsim_member *m = &sim->members[i];
    ht_err err =
        m->core == NULL ? HT_ECLOSED : hts_core_read(m->core, ready, arg);

    if (err == HT_OK) {
        owe_flush(sim, m);
    }
    return err;
}

uint64_t rsim_now_us(const struct rsim *sim)
{
    return sim->base.now_us;
}

bool rsim_alive(const struct rsim *sim, unsigned member)
{
    return sim->members[member].core != NULL;
}

unsigned rsim_members(const struct rsim *sim)
{
    return sim->count;
}

void *rsim_machine(const struct rsim *sim, unsigned member)
{
    return sim->members[member].machine;
}

bool rsim_leads(const struct rsim *sim, unsigned member)
{
    return sim->members[member].core != NULL &&
           hts_core_leads(sim->members[member].core);
}

/* ---- a run -------------------------------------------------------------- */

struct rsim *rsim_new(const struct rsim_options *options)
{
    struct rsim *sim = calloc(1, sizeof(*sim));
    struct rsim_event event = {.kind = RSIM_ACT};

    if (sim == NULL) {
        abort();
    }
    sim->options = *options;
    sim_init(&sim->base, &(struct sim_options){.seed = options->seed,
                                               .trace = options->trace});
    if (options->app == NULL) {
        sim->own_app = rsim_list_new();
        sim->options.app = &rsim_list_app;
        sim->options.app_arg = sim->own_app;
    }
    sim->voters = options->members != 0 ? options->members
                                        : 3 + 2 * (unsigned)rsim_random(sim, 3);
    sim->count = sim->voters + 2 <= RSIM_MEMBERS_MAX ? sim->voters + 2
                                                     : RSIM_MEMBERS_MAX;
    sim->delay_us = 2000;
    for (unsigned i = 0; i < sim->count; i++) {
        struct rsim_member *m = &sim->members[i];

        m->sim = sim;
        m->number = i;
        snprintf(m->name, sizeof(m->name), "m%u@sim", i);
        sim_drive_init(&m->drive, &sim->base, on_finished);
        m->as_disk = sim_disk_files(m->drive.disk);
        rsim_start_member(sim, i);
    }
    rsim_post(sim, 1000, event);
    event.kind = RSIM_FAULT;
    rsim_post(sim, 1000, event);
    return sim;
}

void rsim_free(struct rsim *sim)
{
    for (unsigned i = 0; i < sim->count; i++) {
        if (sim->members[i].core != NULL) {
            down(&sim->members[i]);
        }
        rsim_check_down(&sim->members[i]);
        sim_drive_fini(&sim->members[i].drive);
    }
    while (!RB_EMPTY(&sim->base.events)) {
        struct rsim_event *left =
            (struct rsim_event *)RB_ROOT(&sim->base.events);

        sim_cancel(&sim->base, &left->event);
        free(left->data);
        free(left);
    }
    rsim_check_fini(sim);
    rsim_list_free(sim->own_app);
    free(sim);
}

static struct rsim_member *leader(struct rsim *sim)
{
    struct rsim_member *found = NULL;

    for (unsigned i = 0; i < sim->count; i++) {
        struct rsim_member *m = &sim->members[i];

        if (m->core != NULL && hts_core_leads(m->core) &&
            (found == NULL ||
             hts_core_term(m->core) > hts_core_term(found->core))) {
            found = m;
        }
    }
    return found;
}

/* Returns whether the leader has applied at least `at_least` entries, and every
 * member in its configuration has applied the same number. */
static bool agree(struct rsim *sim, uint64_t at_least)
{
    struct rsim_member *lead = leader(sim);
    ht_raft_status status;

    if (lead == NULL || hts_core_applied(lead->core) < at_least) {
        return false;
    }
    hts_core_status(lead->core, &status);
    for (uint32_t j = 0; j < status.members_count; j++) {
        for (unsigned i = 0; i < sim->count; i++) {
            struct rsim_member *m = &sim->members[i];

            if (strcmp(m->name, status.members[j].node) == 0 &&
                (m->core == NULL ||
                 hts_core_id(m->core) != status.members[j].id ||
                 hts_core_applied(m->core) != hts_core_applied(lead->core))) {
                return false;
            }
        }
    }
    return status.members_count > 0;
}

static void show(struct rsim *sim)
{
    for (unsigned i = 0; i < sim->count; i++) {
        struct rsim_member *m = &sim->members[i];
        ht_raft_status s;

        if (m->core == NULL) {
            printf("  %u is down\n", i);
            continue;
        }
        hts_core_status(m->core, &s);
        printf("  %u: role %d term %" PRIu64 " last %" PRIu64 " stored %" PRIu64
               " commit %" PRIu64 " applied %" PRIu64 " snapshot %" PRIu64
               " voter %d of:",
               i, (int)s.role, s.term, s.last_index, s.stored_index,
               s.commit_index, s.applied_index, s.snapshot_index, s.voter);
        for (uint32_t j = 0; j < s.members_count; j++) {
            printf(" %s%s", s.members[j].node, s.members[j].voter ? "" : "?");
        }
        printf("\n");
    }
}

bool rsim_run(struct rsim *sim, uint64_t for_ms)
{
    uint64_t until;
    uint64_t goal;

    sim->faults = true;
    run_until(sim, sim->base.now_us + for_ms * 1000);
    sim->faults = false;
    rsim_heal(sim);
    until = sim->base.now_us + SETTLE_US;
    /* Keep running until all members have applied some new commands. */
    goal = sim->committed + 5;
    while (sim->base.now_us < until && !agree(sim, goal)) {
        run_until(sim, sim->base.now_us + 50000);
    }
    if (!agree(sim, goal)) {
        printf("seed %" PRIu64 ": no progress after the faults (committed "
               "%" PRIu64 ")\nto replay: %s --trace %" PRIu64 "\n",
               sim->options.seed, sim->committed, program_invocation_short_name,
               sim->options.seed);
        show(sim);
        return false;
    }
    sim_note(&sim->base, "settled after %" PRIu64 " events", sim->base.posted);
    return sim->options.app->settled == NULL ||
           sim->options.app->settled(sim->options.app_arg, sim);
}

bool rsim_survives_hung_disk(struct rsim *sim)
{
    struct rsim_member *lead;
    struct rsim_member *next;
    uint64_t goal;

    run_until(sim, 5000000); /* let all members join */
    lead = leader(sim);
    lead->drive.hung_until_us = UINT64_MAX / 2;
    goal = sim->committed + 100;
    run_until(sim, sim->base.now_us + 5000000);
    next = leader(sim);
    return next != NULL && next != lead && hts_core_applied(next->core) > goal;
}

double rsim_time_to_replace_leader(struct rsim *sim)
{
    struct rsim_member *lead;
    uint64_t began_us;

    run_until(sim, 2000000); /* let all members join */
    began_us = sim->base.now_us;
    lead = leader(sim);
    memset(sim->blocked[lead->number], 1, sizeof(sim->blocked[0]));
    for (uint64_t us = 0;
         us < SETTLE_US && (leader(sim) == NULL || leader(sim) == lead);
         us += 1000) {
        run_until(sim, began_us + us);
    }
    return (double)(sim->base.now_us - began_us) / 1000 / ELECTION_MS;
}

uint64_t rsim_signature(const struct rsim *sim)
{
    return sim_signature(&sim->base);
}
