/* SPDX-License-Identifier: Apache-2.0 */
/* status.c - reports the state of one replica of the key-value store, both in
 * the reply to a Status request and in the metrics of the replica's node. */
#include <hardtack/metrics.h>
#include <inttypes.h>

#include "addons/store/kv/member/member.h"
#include "addons/store/kv/request/client.h"
#include "addons/store/raft/tools.h"

#define LENGTH(array) (sizeof(array) / sizeof((array)[0]))

static const char *role_name(ht_raft_role role)
{
    switch (role) {
    case HT_RAFT_LEADER:
        return "leader";
    case HT_RAFT_CANDIDATE:
        return "candidate";
    case HT_RAFT_FOLLOWER:
        break;
    }
    return "follower";
}

static void show_member(const ht_raft_status *raft,
                        const ht_raft_member *member,
                        Hardtack__Kv__MemberStatus *ret)
{
    bool leads = raft->role == HT_RAFT_LEADER;

    hardtack__kv__member_status__init(ret);
    ret->name = (char *)(uintptr_t)member->node;
    ret->role = (char *)(uintptr_t)(member->voter ? "voter" : "learner");
    ret->matched_index = member->match_index;
    ret->connected = member->online;
    ret->lag = leads && raft->last_index > member->match_index
                   ? raft->last_index - member->match_index
                   : 0;
}

void hts_kv_member_status(struct hts_kv_member *member)
{
    Hardtack__Kv__MemberStatus members[HT_RAFT_MEMBERS_MAX];
    Hardtack__Kv__MemberStatus *list[HT_RAFT_MEMBERS_MAX];
    StatusReply reply = HARDTACK__KV__STATUS_REPLY__INIT;
    const struct hts_kv *kv = member->kv;
    ht_raft_status raft;

    member->log_ops->status_get(member->log, &raft);
    reply.store = raft.group;
    reply.member = raft.node;
    reply.role = (char *)(uintptr_t)role_name(raft.role);
    if (member->own.on_table) {
        reply.role = (char *)(uintptr_t)HTI_KV_TABLE_ROLE;
    }
    reply.leader = raft.leader;
    reply.term = raft.term;
    reply.commit_index = raft.commit_index;
    reply.applied_index = raft.applied_index;
    reply.last_index = raft.last_index;
    reply.snapshot_index = raft.snapshot_index;
    reply.disk_full = raft.disk_full;
    for (uint32_t i = 0; i < raft.members_count; i++) {
        show_member(&raft, &raft.members[i], &members[i]);
        list[i] = &members[i];
    }
    reply.n_members = raft.members_count;
    reply.members = list;
    reply.revision = kv->revision;
    reply.compacted_revision = kv->history.compacted;
    reply.keys = kv->map.count;
    reply.bytes = hts_kv_bytes(kv);
    reply.leases = kv->leases.count;
    reply.watchers = member->watchers.count;
    (void)hts_kv_answer(&member->kv->answer, &reply.base);
}

/* ---- metrics of the store ------------------------------------------------ */

#define AT(field) offsetof(struct hts_kv_numbers, field), NULL

static const ht_metric store_table[] = {
    {"hardtack_store_revision",
     "The store's revision, which increases with each write.", HT_GAUGE,
     AT(revision)},
    {"hardtack_store_keys", "Keys in the store.", HT_GAUGE, AT(keys)},
    {"hardtack_store_bytes", "Memory used by keys, values and leases.",
     HT_GAUGE, AT(bytes)},
    {"hardtack_store_limit_bytes",
     "The value of this member's `bytes` setting.", HT_GAUGE, AT(bytes_max)},
    {"hardtack_store_leases", "Leases in the store.", HT_GAUGE, AT(leases)},
    {"hardtack_store_limit_leases",
     "The value of this member's `leases` setting.", HT_GAUGE, AT(leases_max)},
    {"hardtack_store_full",
     "Whether the store has reached this member's memory limit or lease limit.",
     HT_FLAG, AT(full)},
    {"hardtack_store_clients",
     "Clients whose request ids the store remembers in order to detect "
     "duplicates.",
     HT_GAUGE, AT(clients)},
    {"hardtack_store_watchers",
     "Watches that clients have open on this member.", HT_GAUGE, AT(watchers)},
    {"hardtack_store_history_bytes", "Size of the retained history of changes.",
     HT_GAUGE, AT(history_bytes)},
    {"hardtack_store_writes_total",
     "Writes that this member handled as the leader.", HT_COUNTER, AT(writes)},
    {"hardtack_store_reads_total", "Reads answered, not counting stale reads.",
     HT_COUNTER, AT(reads)},
    {"hardtack_store_stale_reads_total",
     "Stale reads, which are answered without consulting the leader.",
     HT_COUNTER, AT(stale_reads)},
    {"hardtack_store_refused_total", HTI_KV_REFUSED_HELP, HT_COUNTER,
     AT(refused)},
    {"hardtack_store_repeated_total",
     "Requests that were recognized as duplicates and not executed again.",
     HT_COUNTER, AT(repeated)},
    {"hardtack_store_expired_keys_total",
     "Keys deleted because they expired or their lease ended.", HT_COUNTER,
     AT(expired)},
};
#undef AT

static void log_room(const struct hts_kv_member *member)
{
    const struct hts_kv_room *room = &member->room;

    ht_node_log(member->node, room->full ? HT_LOG_ERROR : HT_LOG_INFO,
                room->full ? "HT-KV-FULL" : "HT-KV-ROOM",
                "store=%s bytes=%" PRIu64 " bytes_max=%" PRIu64
                " leases=%zu leases_max=%" PRIu64,
                member->store, hts_kv_bytes(member->kv), room->bytes_max,
                member->kv->leases.count, room->leases_max);
}

/* Updates member->own, the state that the store's proxy on this node reads from
 * another thread. */
static void publish_own(struct hts_kv_member *member)
{
    const struct hts_kv *kv = member->kv;
    uint64_t group = member->log_ops->group_id(member->log);

    member->own.alone =
        member->raft != NULL && hts_raft_members(member->raft) == 1;
    member->own.group = group;
    member->own.has_leader = member->log_ops->leader(member->log)[0] != '\0';
    if (kv->store != 0 && kv->restore == NULL) {
        /* If the state comes from another Raft group, it was restored from a
         * backup and its revision is about to jump ahead.  Report a `since`
         * beyond the current revision in that case. */
        member->own.since = kv->group == group ? kv->since : kv->revision + 1;
        member->own.id = kv->store;
        member->own.revision = kv->revision;
    }
}

void hts_kv_member_publish(void *machine)
{
    struct hts_kv_member *member = machine;
    struct hts_kv_numbers *numbers = &member->numbers;
    const struct hts_kv *kv = member->kv;

    if (member->log_ops != NULL && hts_kv_room_update(&member->room, kv)) {
        log_room(member);
    }
    if (member->log_ops != NULL) {
        publish_own(member);
        hts_kv_watch_leader(member, member->own.has_leader);
    }
    numbers->full = member->room.full;
    numbers->bytes_max = member->room.bytes_max;
    numbers->leases_max = member->room.leases_max;
    numbers->clients = kv->callers.count + kv->fronts.count;
    numbers->revision = kv->revision;
    numbers->keys = kv->map.count;
    numbers->bytes = hts_kv_bytes(kv);
    numbers->leases = kv->leases.count;
    numbers->watchers = member->watchers.count;
    numbers->history_bytes = kv->history.bytes;
    numbers->repeated = kv->repeated;
    numbers->expired = kv->expired;
}

static void read_store(ht_metric_rows *rows, void *arg)
{
    const struct hts_kv_member *member = arg;

    if (!hts_kv_own_is_member(&member->own)) {
        return;
    }
    ht_metrics_row(
        rows, &member->numbers,
        (const char *[]){"store", hts_kv_store_label(member->store), NULL});
}

/* ---- metrics of the Raft member ------------------------------------------ */

struct row {
    ht_raft_status raft;
    uint64_t one, up, leads, has_leader, disk_full, fsync_us, commit_us,
        commit_p99_us;
};

#define AT(field) offsetof(struct row, field), NULL

static const ht_metric raft_table[] = {
    {"hardtack_store_info",
     "Always 1.  Shows that this node is a member of the store.", HT_FLAG,
     AT(one)},
    {"hardtack_store_up", "Whether this member is running.", HT_FLAG, AT(up)},
    {"hardtack_store_is_leader", "Whether this member is the leader.", HT_FLAG,
     AT(leads)},
    {"hardtack_store_has_leader", "Whether this member knows of a leader.",
     HT_FLAG, AT(has_leader)},
    {"hardtack_store_disk_full", "Whether this member's disk is full.", HT_FLAG,
     AT(disk_full)},
    {"hardtack_store_term", "The current Raft term.", HT_GAUGE, AT(raft.term)},
    {"hardtack_store_commit_index", "Index of the last committed log entry.",
     HT_GAUGE, AT(raft.commit_index)},
    {"hardtack_store_applied_index", "Index of the last applied log entry.",
     HT_GAUGE, AT(raft.applied_index)},
    {"hardtack_store_last_index", "Index of the last entry in the log.",
     HT_GAUGE, AT(raft.last_index)},
    {"hardtack_store_snapshot_index",
     "Index of the last log entry that the snapshot covers.", HT_GAUGE,
     AT(raft.snapshot_index)},
    {"hardtack_store_log_bytes",
     "Size of the log entries applied since the last snapshot.", HT_GAUGE,
     AT(raft.log_bytes)},
    {"hardtack_store_fsyncs_total",
     "Number of times this member synced data to disk.", HT_COUNTER,
     AT(raft.fsyncs)},
    {"hardtack_store_entries_total",
     "Committed log entries that were proposed by this member.", HT_COUNTER,
     AT(raft.commits)},
    {"hardtack_store_fsync_seconds",
     "Average time spent writing and syncing the log, per fsync.", HT_SECONDS,
     AT(fsync_us)},
    {"hardtack_store_commit_seconds",
     "Average time from proposing a log entry to getting its result.",
     HT_SECONDS, AT(commit_us)},
    {"hardtack_store_commit_p99_seconds", "99th percentile of commit times.",
     HT_SECONDS, AT(commit_p99_us)},
};

/* Returns the 99th percentile of the commit latency in microseconds, rounded up
 * to a bucket boundary of the histogram, or 0 if there have been no commits. */
static uint64_t commit_p99_us(const ht_raft_status *raft)
{
    uint64_t total = 0;
    uint64_t sum = 0;

    for (size_t i = 0; i < LENGTH(raft->commit_us_bucket); i++) {
        total += raft->commit_us_bucket[i];
    }
    for (size_t i = 0; i < LENGTH(raft->commit_us_bucket); i++) {
        sum += raft->commit_us_bucket[i];
        if (total > 0 && sum * 100 >= total * 99) {
            return 1ull << i;
        }
    }
    return 0;
}

static void read_raft(ht_metric_rows *rows, void *arg)
{
    const struct hts_kv_member *member = arg;
    struct row row = {.one = 1};
    const ht_raft_status *raft = &row.raft;

    if (!hts_kv_own_is_member(&member->own)) {
        return;
    }
    ht_raft_status_get(member->shown, &row.raft);
    row.up = raft->failed[0] == '\0';
    row.leads = raft->role == HT_RAFT_LEADER;
    row.has_leader = raft->leader[0] != '\0';
    row.disk_full = raft->disk_full;
    row.fsync_us = raft->fsyncs > 0 ? raft->fsync_us / raft->fsyncs : 0;
    row.commit_us = raft->commits > 0 ? raft->commit_us / raft->commits : 0;
    row.commit_p99_us = commit_p99_us(raft);
    ht_metrics_row(
        rows, &row,
        (const char *[]){"store", hts_kv_store_label(member->store), NULL});
}

static const ht_metric commit_table[] = {
    {"hardtack_store_commit_duration_seconds",
     "Time from proposing a log entry to getting its result, measured on the "
     "leader.",
     HT_HISTOGRAM_SECONDS, 0, NULL},
};

static void read_commits(ht_metric_rows *rows, void *arg)
{
    const struct hts_kv_member *member = arg;

    ht_metrics_row(
        rows, hts_raft_commit_durations(member->shown),
        (const char *[]){"store", hts_kv_store_label(member->store), NULL});
}

/* ---- metrics of all members, as the leader sees them --------------------- */

struct member_row {
    uint64_t up, lag;
};

static const ht_metric member_table[] = {
    {"hardtack_store_member_up",
     "Whether the leader is in contact with the member.", HT_FLAG,
     offsetof(struct member_row, up), NULL},
    {"hardtack_store_member_lag_entries",
     "Log entries that the member is missing, according to the leader.",
     HT_GAUGE, offsetof(struct member_row, lag), NULL},
};

static void read_members(ht_metric_rows *rows, void *arg)
{
    const struct hts_kv_member *member = arg;
    const char *label = hts_kv_store_label(member->store);
    ht_raft_status raft;

    ht_raft_status_get(member->shown, &raft);
    for (uint32_t i = 0; raft.role == HT_RAFT_LEADER && i < raft.members_count;
         i++) {
        Hardtack__Kv__MemberStatus status;

        show_member(&raft, &raft.members[i], &status);
        ht_metrics_row(
            rows, &(struct member_row){status.connected != 0, status.lag},
            (const char *[]){"store", label, "member", status.name, NULL});
    }
}

ht_err hts_kv_member_show_metrics(struct hts_kv_member *member,
                                  ht_node *node,
                                  ht_raft *raft)
{
    ht_err err;

    member->shown = raft;
    err = ht_metrics_add(node, store_table, LENGTH(store_table), read_store,
                         member);
    if (err != HT_OK || raft == NULL) {
        return err;
    }
    err =
        ht_metrics_add(node, raft_table, LENGTH(raft_table), read_raft, member);
    if (err == HT_OK) {
        err = ht_metrics_add(node, commit_table, 1, read_commits, member);
    }
    return err == HT_OK
               ? ht_metrics_add(node, member_table, LENGTH(member_table),
                                read_members, member)
               : err;
}
