/* SPDX-License-Identifier: Apache-2.0 */
/* test_members.c - a store with the setting `members`, on simulated nodes that
 * crash, are cut off and lose their disks, from before the store's creation on.
 * No node may ever serve a second store, no answered write may be lost, and the
 * store must become whole without help.  In some seeds the list grows
 * meanwhile.  A backup must have all writes that were answered before it began.
 * For its arguments, see sim_main(). */
#include "tests/lib/check.h"

#include <hardtack/args.h>
#include <hardtack/kv.h>
#include <stdio.h>
#include <sys/param.h>

#include "addons/store/kv/member/member.h"
#include "addons/store/raft/member.h"
#include "sim/cluster.h"
#include "tests/sim/sim.h"
#include "tests/sim/store_calls.h"

#define WRITES_MAX 300
#define FAULTS     16
#define SETTLE_MS  120000

static struct run {
    ht_sim *sim;
    unsigned members;
    bool begun;      /* until then, the nodes have no member */
    unsigned listed; /* the length of the list of a node that starts now */
    bool grows;
    bool over;
    bool lost[5]; /* its disk was wiped, and it has not been ready since */
    unsigned writes;
    uint64_t answered[WRITES_MAX]; /* the write's revision, or 0 */
    uint64_t store;                /* the id of the first store that was seen */
} run;
static struct {
    unsigned answered, backups, wiped_before, wiped_after;
} total;

static ht_err write_keys(ht_actor *self, void *)
{
    while (ht_sleep(self, ht_sim_random(run.sim, 400)) == HT_OK && !run.over &&
           run.writes < WRITES_MAX) {
        unsigned number = run.writes++;
        char key[16];

        (void)snprintf(key, sizeof(key), "%u", number);
        (void)!ht_kv_put(ht_actor_node(self), NULL, key, key, strlen(key), NULL,
                         &run.answered[number]);
    }
    return HT_OK;
}

static BackupPiece *ask_piece(ht_node *node, const BackupRequest *request)
{
    ht_args args = HT_ARGS_INIT;
    BackupPiece *piece = NULL;
    ht_reply reply = {};

    ht_args_message(&args, &request->base);
    if (ht_args_call_wait(node, ht_whereis(node, "hardtack.kv"), HTI_KV_BACKUP,
                          &args, 1000, &reply) == HT_OK) {
        ht_reader reader = ht_reader_reply(&reply);

        piece = (void *)ht_read_message(
            &reader, &hardtack__kvlog__backup_piece__descriptor);
    }
    ht_reply_fini(&reply);
    return piece;
}

/* The store is so small that the first piece has all of it. */
static void check_backup(const BackupPiece *piece, uint64_t revision)
{
    struct hts_kv *copy = hts_kv_new();

    HT_SIM_OK(run.sim, hts_kv_restore_begin(copy));
    HT_SIM_OK(run.sim, hts_kv_restore_data(copy, (ht_bytes){piece->data.data,
                                                            piece->data.len}));
    HT_SIM_OK(run.sim, hts_kv_restore_end(copy));
    for (unsigned i = 0; i < run.writes; i++) {
        char key[16];

        (void)snprintf(key, sizeof(key), "%u", i);
        HT_SIM_CHECK(run.sim,
                     run.answered[i] == 0 || run.answered[i] > revision ||
                         hts_kv_map_find(&copy->map, key, strlen(key)) != NULL);
    }
    hts_kv_free(copy);
    total.backups++;
}

/* Each backup is left open, so it also meets snapshots and the member's end. */
static ht_err back_up(ht_actor *self, void *)
{
    BackupRequest request = HARDTACK__KVLOG__BACKUP_REQUEST__INIT;

    while (ht_sleep(self, ht_sim_random(run.sim, 4000)) == HT_OK && !run.over) {
        BackupPiece *piece;

        for (unsigned i = 0; i < run.writes; i++) {
            request.revision = MAX(request.revision, run.answered[i]);
        }
        piece = ask_piece(ht_actor_node(self), &request);
        if (piece != NULL) {
            check_backup(piece, request.revision);
            hardtack__kvlog__backup_piece__free_unpacked(piece, NULL);
        }
    }
    return HT_OK;
}

static ht_err start(ht_node *node, void *)
{
    static const ht_behavior writer = {.init = write_keys};
    static const ht_behavior keeper = {.init = back_up};

    if (run.begun) {
        CHECK_OK(ht_spawn(
            node, &(ht_actor_spec){.behavior = &keeper, .waits = true}, NULL));
    }
    return run.begun
               ? ht_spawn(node,
                          &(ht_actor_spec){.behavior = &writer, .waits = true},
                          NULL)
               : HT_OK;
}

/* The simulation would wait for a store that it has configured itself. */
static ht_err configure(ht_config_file *file, unsigned node, void *)
{
    if (run.begun && node < run.members) {
        CHECK_OK(ht_config_set(file, "kv", "directory", SIM_STORE_DIRECTORY));
        CHECK_OK(ht_config_set(file, "kv", "members",
                               run.listed == 3 && node < 3
                                   ? "n2@sim, n0@sim, n1@sim"
                                   : "n4@sim, n3@sim, n2@sim, n1@sim, n0@sim"));
        CHECK_OK(ht_config_set(file, "kv", "snapshot_entries", "6"));
        CHECK_OK(ht_config_set(file, "kv", "trailing_entries", "3"));
    }
    return HT_OK;
}

static bool is_ready(unsigned node)
{
    char text[8] = "";

    return ht_sim_node(run.sim, node) != NULL &&
           ht_kv_part.ready(run.sim->programs[node].states[1], text,
                            sizeof(text));
}

/* Checks that no member has the state of a second store. */
static void look(void)
{
    for (unsigned i = 0; i < run.members; i++) {
        const struct hts_kv_member *member =
            ht_sim_node(run.sim, i) != NULL
                ? ht_kv_raft(run.sim->programs[i].states[1])->machine
                : NULL;

        if (member != NULL && member->kv->store != 0) {
            run.store = run.store != 0 ? run.store : member->kv->store;
            HT_SIM_CHECK(run.sim, member->kv->store == run.store);
        }
        run.lost[i] &= !is_ready(i);
    }
}

static void pass(unsigned ms)
{
    for (unsigned step; ms > 0; ms -= step) {
        step = ms < 50 ? ms : 50;
        ht_sim_run(run.sim, step);
        look();
    }
}

static void wipe(unsigned node)
{
    unsigned lost = 0;

    for (unsigned i = 0; i < run.members; i++) {
        lost += run.lost[i] || i == node;
    }
    if (lost <= (run.grows ? 1 : run.members / 2)) {
        ht_sim_note(run.sim, "n%u loses its disk", node);
        sim_store_wipe(run.sim, node);
        run.lost[node] = true;
        ++*(run.store == 0 ? &total.wiped_before : &total.wiped_after);
        if (ht_sim_random(run.sim, 4) > 0) {
            HT_SIM_OK(run.sim, ht_sim_start(run.sim, node));
        }
    }
}

static void split(void)
{
    unsigned sides = ht_sim_random(run.sim, 2u << run.members);

    for (unsigned a = 0; a <= run.members; a++) {
        for (unsigned b = 0; b < a; b++) {
            ht_sim_partition(run.sim, a, b, (sides >> a ^ sides >> b) & 1);
        }
    }
}

static void restart(unsigned node)
{
    ht_sim_kill(run.sim, node);
    HT_SIM_OK(run.sim, ht_sim_start(run.sim, node));
}

/* The creation takes about a second, so faults come faster until it is over. */
static void suffer(void)
{
    for (unsigned i = 0; i < FAULTS; i++) {
        unsigned node = ht_sim_random(run.sim, run.members);

        pass(ht_sim_random(run.sim, run.store == 0 ? 900 : 2500));
        look();
        if (run.grows && i > 0 && i % 4 == 0) {
            run.listed = run.members;
            restart(i / 4 - 1);
        }
        switch (ht_sim_random(run.sim, 9)) {
        case 0:
            wipe(0); /* it creates the store */
            break;
        case 1:
        case 2:
            wipe(node);
            break;
        case 3:
            ht_sim_power_off(run.sim, node);
            HT_SIM_OK(run.sim, ht_sim_start(run.sim, node));
            break;
        case 4:
            split();
            break;
        case 5:
            ht_sim_fault(run.sim, HT_FAULT_ANY);
            break;
        default:
            ht_sim_heal(run.sim);
            break;
        }
    }
}

static bool is_whole(void *)
{
    bool is = true;

    for (unsigned i = 0; i < run.members; i++) {
        is &= is_ready(i);
    }
    return is;
}

static bool run_seed(uint64_t seed, bool trace)
{
    static const ht_part *const parts[] = {&ht_kv_part, NULL};
    const unsigned members = seed % 3 == 0 ? 5 : 3;
    const ht_sim_config config = {.seed = seed,
                                  .nodes = members + 1,
                                  .parts = parts,
                                  .configure = configure,
                                  .start = start,
                                  .trace = trace};

    run = (struct run){.members = members, .grows = seed % 6 == 0};
    run.listed = run.grows ? 3 : members;
    CHECK_OK(ht_sim_new(&config, &run.sim));
    run.begun = true;
    for (unsigned i = 0; i <= members; i++) {
        restart(i);
    }
    suffer();
    run.over = true;
    ht_sim_heal(run.sim);
    HT_SIM_CHECK(run.sim, ht_sim_until(run.sim, is_whole, NULL, SETTLE_MS));
    pass(6000);
    for (unsigned i = 0; i <= members; i++) {
        (void)store_put(run.sim, i, "last", "x");
    }
    for (unsigned i = 0; i < run.writes; i++) {
        char key[16];

        (void)snprintf(key, sizeof(key), "%u", i);
        HT_SIM_CHECK(run.sim, !run.answered[i] ||
                                  store_has(run.sim, i % members, key, key));
        total.answered += run.answered[i] != 0;
    }
    look();
    ht_sim_free(run.sim);
    return true;
}

TEST(test_seeds)
{
    uint64_t seed = 0;

    /* Which faults a seed has changes with the code. */
    while (seed < 8 ||
           (seed < 60 && (total.backups == 0 || total.wiped_before == 0 ||
                          total.wiped_after == 0))) {
        CHECK(run_seed(++seed, false));
    }
    CHECK(total.answered > 0 && total.backups > 0 && total.wiped_before > 0 &&
          total.wiped_after > 0);
}

int main(int argc, char **argv)
{
    return sim_has_seeds(argc) ? sim_main(argv, run_seed, NULL)
                               : check_run(NULL, NULL);
}
