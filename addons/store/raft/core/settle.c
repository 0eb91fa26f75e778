/* SPDX-License-Identifier: Apache-2.0 */
/* settle.c - does the work that remains after libraft, the Raft library, has
 * handled an event such as a message or a timeout.  It applies newly committed
 * entries to the state machine, notifies the state machine of role changes, and
 * resumes any work that was waiting for either.  These steps are repeated until
 * nothing changes. */
#include <inttypes.h>

#include "addons/store/raft/core/internal.h"

static ht_err
apply_one(struct hts_core *core, uint64_t index, const struct hts_entry *entry)
{
    ht_bytes result = {};
    ht_err err = HT_OK;

    switch (entry->type) {
    case HTI_ENTRY_COMMAND:
        if (hti_get_le(entry->data, 8) > core->applied_time_ms) {
            core->applied_time_ms = hti_get_le(entry->data, 8);
        }
        err = core->table->apply(core->machine, index, core->applied_time_ms,
                                 (ht_bytes){entry->data + HTI_STAMP_BYTES,
                                            entry->len - HTI_STAMP_BYTES},
                                 &result);
        if (err != HT_OK) {
            return hts_core_fail(core, err, "the state machine failed");
        }
        break;
    case HTI_ENTRY_CHANGE:
        err = hts_core_conf_applied(core, entry->data, entry->len, index);
        break;
    default:
        break;
    }
    core->applied = index;
    core->applied_term = entry->term;
    core->since_bytes += entry->len;
    hts_core_applied_entry(core, index, entry->term, result);
    hts_core_change_applied(core, index);
    return err;
}

/* Applies committed entries to the state machine.  A follower applies only what
 * it has stored, but a leader may run ahead of its own disk once a majority has
 * the entries.  However, a snapshot must not get ahead of the log on the same
 * disk, so the leader also waits for its disk whenever a snapshot is due.  That
 * in turn limits how far the disk can fall behind. */
static ht_err apply_all(struct hts_core *core)
{
    uint64_t to = core->raft.commit_index;
    ht_err err = HT_OK;

    if (to > core->raft.last_stored &&
        (!hts_core_is(core, RAFT_LEADER) || hts_core_snap_due(core))) {
        to = core->raft.last_stored;
    }
    while (err == HT_OK && !core->restoring && core->applied < to) {
        struct hts_entry *entry =
            hts_cache_get(&core->cache, core->applied + 1);

        if (entry == NULL) {
            return hts_core_fail(core, HT_ECORRUPT, "an entry is missing");
        }
        hts_entry_ref(entry);
        err = apply_one(core, core->applied + 1, entry);
        hts_entry_unref(entry);
    }
    return err;
}

/* Appends a barrier (no-op) entry for a new leader, unless libraft has already
 * done so.  A leader needs an entry from its own term before it can serve reads
 * or commit older entries. */
static ht_err ensure_term_entry(struct hts_core *core)
{
    struct hts_entry *entry;
    ht_err err;
    int rv = 0;

    if (!hts_core_is(core, RAFT_LEADER) ||
        hts_core_term_at(core, hts_core_index(core)) ==
            core->raft.current_term) {
        return HT_OK;
    }
    entry = hts_entry_new(core->raft.current_term, HTI_ENTRY_BARRIER,
                          HTI_STAMP_BYTES);
    if (entry == NULL) {
        return hts_core_fail(core, HT_ENOMEM, "out of memory");
    }
    hti_put_le(entry->data, core->last_time_ms, 8);
    err = hts_core_submit_entries(core, &entry, 1, &rv);
    hts_entry_unref(entry);
    return err;
}

/* Returns the role to report.  A new leader is reported as a candidate until it
 * has applied an entry from its own term. */
static ht_raft_role role_of(const struct hts_core *core)
{
    switch (core->raft.state) {
    case RAFT_LEADER:
        return hts_core_settled(core) ? HT_RAFT_LEADER : HT_RAFT_CANDIDATE;
    case RAFT_CANDIDATE:
        return HT_RAFT_CANDIDATE;
    default:
        return HT_RAFT_FOLLOWER;
    }
}

/* Notifies the state machine when this member joins or leaves the group.  A
 * removed member may never receive the entry that removes it, so a REMOVED
 * message (core->removed) also counts as leaving.  So does losing acknowledged
 * entries (loss.c). */
static void notify_membership(struct hts_core *core)
{
    bool member;

    /* A leader was elected by the members, so it cannot have been removed.  Any
     * REMOVED message came from a sender with an outdated configuration. */
    if (hts_core_is(core, RAFT_LEADER)) {
        core->removed = false;
    }
    member = !core->removed && !hts_core_has_lost(core) &&
             hts_conf_by_id(&core->raft.configuration, core->meta.id) != NULL;
    if (member != core->member_told) {
        core->member_told = member;
        if (core->table->on_member != NULL) {
            core->table->on_member(core->machine, member);
        }
    }
}

/* Notifies the state machine of changes to the role, term or leader, and fails
 * the pending reads if we are not the leader. */
static void notify_role(struct hts_core *core)
{
    ht_raft_role role = role_of(core);
    uint64_t leader = 0;

    if (!hts_core_is(core, RAFT_LEADER)) {
        hts_core_reads_fail(core, HT_ENOTLEADER);
    }
    if (role != core->role || core->raft.current_term != core->role_term) {
        if (role == HT_RAFT_CANDIDATE && core->role != HT_RAFT_CANDIDATE) {
            core->stats.elections++;
        }
        if (role != core->role && core->started) {
            hts_core_log(core, HT_LOG_INFO, "HT-RAFT-ROLE",
                         "group=%s role=%s term=%" PRIu64 " index=%" PRIu64,
                         core->group,
                         role == HT_RAFT_LEADER     ? "leader"
                         : role == HT_RAFT_FOLLOWER ? "follower"
                                                    : "candidate",
                         (uint64_t)core->raft.current_term, core->applied);
        }
        core->role = role;
        core->role_term = core->raft.current_term;
        if (core->table->on_role != NULL) {
            core->table->on_role(core->machine, role, core->role_term);
        }
    }
    (void)hts_core_leader(core, &leader);
    if (leader != core->leader_told) {
        core->leader_told = leader;
        if (core->table->on_leader != NULL) {
            core->table->on_leader(core->machine);
        }
    }
}

/* Limits the unacknowledged entries in flight to each member.  Our limit is in
 * bytes but libraft counts entries, so we convert it using the average entry
 * size. */
static void set_inflight_limit(struct hts_core *core)
{
    uint64_t average =
        core->cache.count > 0 ? core->cache.bytes / core->cache.count + 64 : 64;
    uint64_t ahead = HTI_AHEAD_BYTES_MAX / average;

    raft_set_max_inflight_entries(&core->raft, ahead < 8 ? 8
                                               : ahead > 4096
                                                   ? 4096
                                                   : (unsigned)ahead);
}

ht_err hts_core_settle(struct hts_core *core)
{
    uint64_t applied;
    ht_err err;

    do {
        applied = core->applied;
        err = ensure_term_entry(core);
        if (err == HT_OK) {
            err = hts_core_submit_batch(core);
        }
        if (err == HT_OK) {
            err = apply_all(core);
        }
        if (err == HT_OK) {
            err = hts_core_change_run(core);
        }
        if (err != HT_OK) {
            return err;
        }
        notify_role(core);
        notify_membership(core);
        hts_core_reads_run(core);
        hts_core_snap_run(core);
    } while (core->batch.count > 0 || applied != core->applied);
    hts_core_disk_watch(core);
    if (hts_core_is(core, RAFT_LEADER)) {
        hts_core_end_suspicion(core);
    }
    set_inflight_limit(core);
    return core->failed;
}
