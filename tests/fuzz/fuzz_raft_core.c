/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_raft_core.c - no message of a peer, at no time, makes libraft assert or
 * a member fail.
 *
 * Input: a row of steps, each a byte that says which: time passes; jobs are
 * done; a message, of which the rest is made of the next bytes, from one of
 * three members or a stranger.
 */
#include <stdio.h>

#include "addons/store/raft/core/core.h"
#include "addons/store/raft/format/wire.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/raft_disk.h"

struct state {
    struct fuzz_disk files;
    struct hts_disk disk;
    struct hts_store *store;
    struct hts_core *core;
    struct hts_jobs log;
    struct hts_jobs other;
    uint64_t now_us;
};

static const uint8_t secret[HTI_SECRET_BYTES] = {1};

static void
send(void *, uint64_t, const char *, const uint8_t *data, size_t len)
{
    struct hts_wire wire;

    require(hts_wire_decode((ht_bytes){data, len}, &wire) == HT_OK);
}

static void submit(void *arg, struct hts_job *job)
{
    struct state *s = arg;

    if (hts_job_is_log(job)) {
        STAILQ_INSERT_TAIL(&s->log, job, link);
    } else {
        STAILQ_INSERT_TAIL(&s->other, job, link);
    }
}

static void __attribute__((format(printf, 4, 0)))
say(void *, ht_log_level, const char *, const char *, va_list)
{
}

static const struct hts_core_ops ops = {
    .send = send, .submit = submit, .log = say};

static ht_err apply(void *, uint64_t, uint64_t, ht_bytes, ht_bytes *)
{
    return HT_OK;
}

static ht_err snapshot_open(void *, void **ret_cursor)
{
    *ret_cursor = NULL;
    return HT_OK;
}

static ht_err snapshot_read(void *, void *, void *, size_t, size_t *ret_len)
{
    *ret_len = 0;
    return HT_OK;
}

static void snapshot_close(void *, void *)
{
}

static ht_err restore(void *, ht_raft_restore, ht_bytes)
{
    return HT_OK;
}

static const ht_raft_machine table = {.apply = apply,
                                      .snapshot_open = snapshot_open,
                                      .snapshot_read = snapshot_read,
                                      .snapshot_close = snapshot_close,
                                      .restore = restore};

static struct hts_when now(const struct state *s)
{
    return (struct hts_when){.us = s->now_us, .wall_ms = s->now_us / 1000};
}

/* A member of three, so that it can win, lose, follow and lead. */
static void write_group(struct hts_disk *disk)
{
    struct hts_meta meta = {.id = 1, .group = 77, .term = 3, .secret = {1}};
    struct raft_configuration conf;
    struct raft_buffer buf;
    struct hts_log_found found;
    struct hts_entry *entry;
    struct hts_log *log = NULL;
    size_t done = 0;

    raft_configuration_init(&conf);
    for (uint64_t i = 1; i <= 3; i++) {
        char name[8];

        (void)snprintf(name, sizeof(name), "n%u@h", (unsigned)i);
        require(raft_configuration_add(&conf, i, name, RAFT_VOTER) == 0);
    }
    require(raft_configuration_encode(&conf, &buf) == 0);
    raft_configuration_close(&conf);
    entry = hts_entry_new(1, HTI_ENTRY_CHANGE, buf.len);
    memcpy(entry->data, buf.base, buf.len);
    raft_free(buf.base);
    require(hts_log_open(disk, 65536, false, NULL, &found, &log) == HT_OK);
    require(hts_log_append(log, 1, &entry, 1, &done) == HT_OK);
    require(hts_log_sync(log) == HT_OK);
    hts_log_free(log);
    hts_entry_unref(entry);
    require(hts_meta_create(disk, &meta) == HT_OK);
}

static void start(struct state *s)
{
    struct hts_core_config config = {.group = "f",
                                     .node = "n1@h",
                                     .heartbeat_ms = 10,
                                     .election_ms = 50,
                                     .command_bytes_max = 4096,
                                     .pending_max = 64,
                                     .snapshot_after_entries = 8,
                                     .snapshot_after_bytes = 65536,
                                     .trailing_entries = 2,
                                     .piece_bytes = 64,
                                     .seed = 1};
    struct hts_boot boot = {};

    s->disk = (struct hts_disk){.ops = &fuzz_disk_ops, .arg = &s->files};
    STAILQ_INIT(&s->log);
    STAILQ_INIT(&s->other);
    write_group(&s->disk);
    require(hts_store_open(&s->disk, 65536, false, &boot, &s->store) == HT_OK);
    require(hts_core_new(&config, &ops, s, &table, NULL, &boot, &s->core) ==
            HT_OK);
    require(hts_core_start(s->core, now(s)) == HT_OK);
}

static void run_jobs(struct state *s)
{
    struct hts_jobs done = STAILQ_HEAD_INITIALIZER(done);
    struct hts_job *job;

    hts_store_run_log(s->store, &s->log, &done);
    while ((job = STAILQ_FIRST(&done)) != NULL) {
        STAILQ_REMOVE_HEAD(&done, link);
        require(hts_core_done(s->core, now(s), job) == HT_OK);
    }
    job = STAILQ_FIRST(&s->other);
    if (job != NULL) {
        STAILQ_REMOVE_HEAD(&s->other, link);
        hts_store_run_file(s->store, job);
        require(hts_core_done(s->core, now(s), job) == HT_OK);
    }
}

/* A message whose head is right, so that its body is looked at: kind, whom it
 * is from, the term close to ours, then len bytes of the input. */
static size_t message(struct state *s, const uint8_t *data, size_t size)
{
    static const char *const names[] = {"n2@h", "n3@h", "n4@h", "n2@h"};
    struct hts_wire head = {.group = 77, .to = 1};
    struct hti_bytes buf = {};
    uint64_t from;
    size_t len;

    if (size < 4) {
        return size;
    }
    len = data[3] < size - 4 ? data[3] : size - 4;
    head.kind = (enum hts_wire_kind)(data[0] % 14);
    head.from = 2 + data[1] % 3;
    head.term =
        hts_core_term(s->core) + data[2] % 4 - (hts_core_term(s->core) > 0);
    hts_wire_prove(&head, secret);
    hti_put_u8(&buf, HTI_WIRE_VERSION);
    hti_put_u8(&buf, (uint8_t)head.kind);
    hti_put_u64(&buf, head.group);
    hti_put_u64(&buf, head.from);
    hti_put_u64(&buf, head.to);
    hti_put_u64(&buf, head.term);
    hti_bytes_put(&buf, head.proof, sizeof(head.proof));
    hti_bytes_put(&buf, data + 4, len);
    require(hts_core_receive(s->core, now(s), names[data[1] % 3],
                             (ht_bytes){buf.data, buf.len}, &from) == HT_OK);
    hti_bytes_fini(&buf);
    return 4 + len;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct state s = {.now_us = 1000000};
    size_t at = 0;

    start(&s);
    while (at < size) {
        uint8_t what = data[at++];

        switch (what % 8) {
        case 0:
            s.now_us += (uint64_t)(what / 8) * 4000;
            require(hts_core_tick(s.core, now(&s)) == HT_OK);
            break;
        case 1:
            run_jobs(&s);
            break;
        case 2:
            (void)!hts_core_propose(s.core, now(&s), (ht_bytes){"abc", 3}, NULL,
                                    NULL);
            require(hts_core_flush(s.core, now(&s)) == HT_OK);
            break;
        case 3:
            (void)!hts_core_snapshot(s.core, NULL, NULL);
            (void)!hts_core_remove(s.core, "n3@h", NULL, NULL);
            require(hts_core_flush(s.core, now(&s)) == HT_OK);
            break;
        default:
            at += message(&s, data + at, size - at);
            break;
        }
    }
    hts_core_free(s.core);
    hts_jobs_free(&s.log);
    hts_jobs_free(&s.other);
    hts_store_free(s.store);
    fuzz_disk_fini(&s.files);
    return 0;
}
