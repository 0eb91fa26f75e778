/* SPDX-License-Identifier: Apache-2.0 */
/* test_core.c - feeds single messages to the consensus logic of one member.
 * The test plays the other two members, so it can send what the simulation
 * rarely or never produces: forged messages, and late ones at a bad moment. */
#include "tests/lib/check.h"

#include "addons/store/raft/core/core.h"
#include "addons/store/raft/format/wire.h"
#include "sim/disk.h"
#include "tests/raft/fixture.h"

#define FILE_BYTES  65536u
#define ELECTION_MS 100u

/* The ids of the members.  SELF is the one under test. */
enum { SELF = 1, PEER, THIRD, STRANGER };
static const char *const nodes[] = {
    [SELF] = "a@h", [PEER] = "b@h", [THIRD] = "c@h", [STRANGER] = "d@h"};

static const struct hts_meta meta = {
    .id = SELF, .group = 77, .term = 3, .secret = {1}};

static struct sim_disk *simulated;
static struct hts_store *store;
static struct hts_core *core;
static struct hts_jobs jobs;
static struct hts_when now;
static struct machine machine;
/* The latest message of each kind that the member has sent, or zeros. */
static struct hts_wire sent[HTI_WIRE_LOST + 1];
static unsigned answered_reads;

/* ---- the member's surroundings ------------------------------------------- */

static void
note_sent(void *, uint64_t, const char *, const uint8_t *data, size_t len)
{
    struct hts_wire wire;

    CHECK_OK(hts_wire_decode((ht_bytes){data, len}, &wire));
    sent[wire.kind] = wire;
}

static void submit(void *, struct hts_job *job)
{
    CHECK(hts_job_is_log(job));
    STAILQ_INSERT_TAIL(&jobs, job, link);
}

static void
ignore_line(void *, ht_log_level, const char *, const char *, va_list)
{
}

static void finish_writes(void)
{
    struct hts_jobs done = STAILQ_HEAD_INITIALIZER(done);
    struct hts_job *job;

    hts_store_run_log(store, &jobs, &done);
    while ((job = STAILQ_FIRST(&done)) != NULL) {
        STAILQ_REMOVE_HEAD(&done, link);
        CHECK_OK(hts_core_done(core, now, job));
    }
}

static struct hts_entry *three_voters(void)
{
    struct raft_configuration conf;
    struct raft_buffer buf;
    struct hts_entry *entry;

    raft_configuration_init(&conf);
    for (unsigned id = SELF; id <= THIRD; id++) {
        CHECK(raft_configuration_add(&conf, id, nodes[id], RAFT_VOTER) == 0);
    }
    CHECK(raft_configuration_encode(&conf, &buf) == 0);
    raft_configuration_close(&conf);
    entry = hts_entry_new(1, HTI_ENTRY_CHANGE, buf.len);
    memcpy(entry->data, buf.base, buf.len);
    raft_free(buf.base);
    return entry;
}

static void create_files(const struct hts_disk *disk)
{
    struct hts_entry *entry = three_voters();
    struct hts_log_found found;
    struct hts_log *log = NULL;
    size_t done = 0;

    CHECK_OK(hts_log_open(disk, FILE_BYTES, false, NULL, &found, &log));
    CHECK_OK(hts_log_append(log, 1, &entry, 1, &done));
    hts_log_free(log);
    hts_entry_unref(entry);
    CHECK_OK(hts_meta_create(disk, &meta));
}

static int setup(void **)
{
    static const struct hts_core_ops ops = {note_sent, submit, ignore_line};
    const struct hts_core_config config = {.group = "test",
                                           .node = nodes[SELF],
                                           .heartbeat_ms = ELECTION_MS / 10,
                                           .election_ms = ELECTION_MS,
                                           .command_bytes_max = 100,
                                           .pending_max = 10,
                                           .snapshot_after_entries = 100,
                                           .snapshot_after_bytes = FILE_BYTES};
    struct hts_boot boot = {};
    struct hts_disk disk;

    memset(sent, 0, sizeof(sent));
    answered_reads = 0;
    now = (struct hts_when){.us = 1000000, .wall_ms = 1000};
    STAILQ_INIT(&jobs);
    simulated = sim_disk_new(1);
    disk = sim_disk_files(simulated);
    create_files(&disk);
    CHECK_OK(hts_store_open(&disk, FILE_BYTES, false, &boot, &store));
    CHECK_OK(hts_core_new(&config, &ops, NULL, &machine_table, &machine, &boot,
                          &core));
    hts_boot_fini(&boot);
    CHECK_OK(hts_core_start(core, now));
    return 0;
}

static int teardown(void **)
{
    hts_core_free(core);
    hts_jobs_free(&jobs);
    hts_store_free(store);
    sim_disk_free(simulated);
    return 0;
}

/* ---- messages of the other members --------------------------------------- */

/* Returns a message of PEER in the member's current term. */
static struct hts_wire message(enum hts_wire_kind kind)
{
    return (struct hts_wire){.kind = kind,
                             .group = meta.group,
                             .from = PEER,
                             .to = SELF,
                             .term = hts_core_term(core)};
}

static void
deliver_as(const char *node, const uint8_t *secret, struct hts_wire wire)
{
    struct hti_bytes buf = {};
    uint64_t from;

    hts_wire_prove(&wire, secret);
    hts_wire_encode(&buf, &wire);
    CHECK_OK(hts_core_receive(core, now, node, (ht_bytes){buf.data, buf.len},
                              &from));
    hti_bytes_fini(&buf);
}

static void deliver(struct hts_wire wire)
{
    deliver_as(nodes[wire.from], meta.secret, wire);
}

/* Sends PEER's heartbeat for a new term.  Returns whether the member has
 * accepted it. */
static bool follows(const char *node, const uint8_t *secret)
{
    struct hts_wire heartbeat = message(HTI_WIRE_APPEND);

    heartbeat.term++;
    deliver_as(node, secret, heartbeat);
    finish_writes();
    return hts_core_term(core) == heartbeat.term;
}

/* ---- who is believed ----------------------------------------------------- */

TEST(test_a_member_is_heard_only_from_its_own_node)
{
    CHECK(!follows(nodes[STRANGER], meta.secret));
    CHECK(!follows(nodes[THIRD], meta.secret));
    CHECK(follows(nodes[PEER], meta.secret));
}

/* An invitation needs no proof, because it is what brings a new member the
 * secret. */
TEST(test_an_invitation_does_not_replace_the_secret)
{
    static const uint8_t other[HTI_SECRET_BYTES] = {2};
    struct hts_wire hello = message(HTI_WIRE_HELLO);

    hello.from = STRANGER;
    memcpy(hello.u.hello.secret, other, sizeof(other));
    deliver_as(nodes[STRANGER], other, hello);
    finish_writes();
    assert_int_equal(sent[HTI_WIRE_HELLO_ACK].to, STRANGER);
    CHECK(!follows(nodes[PEER], other));
    CHECK(follows(nodes[PEER], meta.secret));
}

/* ---- linearizable reads -------------------------------------------------- */

TEST(test_a_former_leader_gets_no_confirmation)
{
    struct hts_wire question = message(HTI_WIRE_READ);

    question.u.read.round = 1;
    deliver(question);
    assert_int_equal(sent[HTI_WIRE_READ_ACK].u.read.round, 1);
    CHECK(follows(nodes[PEER], meta.secret));
    question.u.read.round = 2;
    deliver(question);
    assert_int_equal(sent[HTI_WIRE_READ_ACK].u.read.round, 1);
}

/* PEER grants the pre-vote, and then the vote. */
static void become_leader(void)
{
    now.us += UINT64_C(2000) * ELECTION_MS;
    CHECK_OK(hts_core_tick(core, now));
    for (int round = 0; round < 2; round++) {
        struct hts_wire vote = message(HTI_WIRE_VOTE_RESULT);

        vote.term = sent[HTI_WIRE_VOTE].term;
        vote.u.vote_result.pre = sent[HTI_WIRE_VOTE].u.vote.pre;
        vote.u.vote_result.granted = true;
        vote.u.vote_result.capacity = 1;
        deliver(vote);
        finish_writes();
    }
    CHECK(hts_core_leads(core));
}

static void commit_the_log(void)
{
    struct hts_wire result = message(HTI_WIRE_APPEND_RESULT);

    result.u.append_result.last_index = hts_core_last(core);
    result.u.append_result.capacity = 1;
    deliver(result);
    assert_int_equal(hts_core_commit(core), hts_core_last(core));
}

static void on_ready(void *, ht_err err)
{
    answered_reads += err == HT_OK;
}

/* Starts a read, and returns PEER's confirmation without delivering it. */
static struct hts_wire start_read(void)
{
    struct hts_wire confirmation = message(HTI_WIRE_READ_ACK);

    CHECK_OK(hts_core_read(core, on_ready, NULL));
    CHECK_OK(hts_core_flush(core, now));
    confirmation.u.read.round = sent[HTI_WIRE_READ].u.read.round;
    return confirmation;
}

/* Another member may have been elected since the earlier round. */
TEST(test_a_read_needs_a_confirmation_of_its_own_round)
{
    struct hts_wire first, second;

    become_leader();
    commit_the_log();
    first = start_read();
    deliver(first);
    assert_int_equal(answered_reads, 1);
    second = start_read();
    first.from = THIRD;
    deliver(first);
    assert_int_equal(answered_reads, 1);
    deliver(second);
    assert_int_equal(answered_reads, 2);
}

CHECK_MAIN(setup, teardown)
