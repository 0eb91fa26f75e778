/* SPDX-License-Identifier: Apache-2.0 */
/* step.c - passes an event, such as a message or a timeout, to libraft, the
 * Raft library, and carries out the actions that it returns.  Changes to the
 * term, the vote and the log are queued for writing to disk, and outgoing
 * messages go to send.c.  This is the only file that calls raft_step(). */
#include <stdlib.h>
#include <string.h>

#include "addons/store/raft/core/internal.h"

void hts_core_submit(struct hts_core *core, struct hts_job *job)
{
    if (hts_job_is_log(job)) {
        hts_core_disk_begins(core);
    }
    if (!hts_core_snap_defer_append(core, job)) {
        core->ops->submit(core->ops_arg, job);
    }
}

/* Starts writing the term and vote to disk.  Outgoing messages are held back
 * until the write completes. */
ht_err hts_core_save_meta(struct hts_core *core)
{
    struct hts_job *job = hts_job_new(HTI_JOB_META);

    if (job == NULL) {
        return HT_ENOMEM;
    }
    core->meta.term = raft_current_term(&core->raft);
    core->meta.vote = raft_voted_for(&core->raft);
    job->meta = core->meta;
    core->metas++;
    hts_core_submit(core, job);
    return HT_OK;
}

/* Returns a reference to an hts_entry for the i-th entry that libraft wants
 * stored.  If we are submitting that entry ourselves, the original is reused.
 * Otherwise, as for an entry in a peer's message, the data is copied. */
static struct hts_entry *
entry_of(const struct hts_core *core, const struct raft_entry *from, size_t i)
{
    struct hts_entry *entry;

    if (core->submitting != NULL && from->batch == core->submitting[i]) {
        return hts_entry_ref(core->submitting[i]);
    }
    entry = hts_entry_new(from->term, (uint8_t)from->type, from->buf.len);
    if (entry != NULL) {
        memcpy(entry->data, from->buf.base, from->buf.len);
    }
    return entry;
}

static ht_err cache_entries(struct hts_core *core,
                            const struct raft_update *update,
                            struct hts_job *job)
{
    for (unsigned i = 0; i < update->entries.n; i++) {
        const struct raft_entry *from = &update->entries.batch[i];
        struct hts_entry *entry = entry_of(core, from, i);

        if (entry == NULL || hts_cache_push(&core->cache, entry) != HT_OK) {
            hts_entry_unref(entry);
            return HT_ENOMEM;
        }
        if (entry->type != HTI_ENTRY_CHANGE) {
            hts_core_time(core, hti_get_le(entry->data, 8));
        }
        job->entries[job->count++] = hts_entry_ref(entry);
    }
    return HT_OK;
}

/* Excludes the entries from index `from` onward from all unfinished appends.
 * Those entries have been replaced, so their indexes must not be reported as
 * durable when the appends complete. */
static void truncate_appends(struct hts_core *core, uint64_t from)
{
    for (size_t i = 0; i < core->appends.count; i++) {
        uint64_t *last = hts_ring_at(&core->appends, i);

        if (*last >= from) {
            *last = from - 1;
        }
    }
}

/* Adds libraft's new entries to the in-memory log, replacing any from that
 * index onward, and starts appending them to the log on disk. */
static ht_err save_entries(struct hts_core *core,
                           const struct raft_update *update)
{
    struct hts_job *job = hts_job_new(HTI_JOB_APPEND);
    uint64_t index = update->entries.index;
    uint64_t *last;

    if (job == NULL) {
        return HT_ENOMEM;
    }
    job->index = index;
    job->entries = calloc(update->entries.n, sizeof(struct hts_entry *));
    last = hts_ring_push(&core->appends);
    if (job->entries == NULL || last == NULL) {
        hts_job_free(job);
        return HT_ENOMEM;
    }
    *last = 0;
    truncate_appends(core, index);
    hts_cache_cut(&core->cache, index);
    if (cache_entries(core, update, job) != HT_OK) {
        hts_job_free(job);
        return HT_ENOMEM;
    }
    *last = index + update->entries.n - 1;
    hts_core_submit(core, job);
    return HT_OK;
}

static ht_err apply_update(struct hts_core *core,
                           const struct raft_update *update)
{
    ht_err err = HT_OK;

    if (update->flags &
        ((RAFT_UPDATE_CURRENT_TERM) | (RAFT_UPDATE_VOTED_FOR))) {
        err = hts_core_save_meta(core);
    }
    if (err == HT_OK && (update->flags & (RAFT_UPDATE_ENTRIES))) {
        core->batch_kept = true;
        err = save_entries(core, update);
    }
    if (err == HT_OK && (update->flags & (RAFT_UPDATE_SNAPSHOT))) {
        truncate_appends(core, 1);
        err = hts_core_install(core, update);
    }
    if (err == HT_OK && (update->flags & (RAFT_UPDATE_MESSAGES))) {
        for (unsigned i = 0; i < update->messages.n; i++) {
            hts_core_send_raft(core, &update->messages.batch[i]);
        }
    }
    return hts_core_fail(core, err, "out of memory");
}

static ht_err
step_once(struct hts_core *core, struct raft_event *event, int *ret_rv)
{
    struct raft_update update = {};
    ht_err err;
    int rv;

    event->time = core->now.us / 1000;
    event->capacity = core->full ? 0 : 1;
    rv = raft_step(&core->raft, event, &update);
    if (ret_rv != NULL) {
        *ret_rv = rv;
    }
    if (rv != 0) {
        if (ret_rv != NULL && rv != RAFT_NOMEM && rv != RAFT_SHUTDOWN) {
            return HT_OK;
        }
        return hts_core_fail(core, rv == RAFT_NOMEM ? HT_ENOMEM : HT_ECORRUPT,
                             raft_strerror(rv));
    }
    err = apply_update(core, &update);
    /* Free the barrier entry that libraft itself allocates for a new leader. */
    if ((update.flags & (RAFT_UPDATE_ENTRIES)) &&
        update.entries.batch == &core->raft.barrier) {
        raft_free(core->raft.barrier.batch);
    }
    return err;
}

ht_err hts_core_conf_committed(struct hts_core *core)
{
    uint64_t index = core->raft.configuration_uncommitted_index;
    const struct hts_entry *entry = hts_cache_get(&core->cache, index);
    struct raft_event event = {.type = RAFT_CONFIGURATION};
    ht_err err;

    if (index == 0 || entry == NULL) {
        return HT_OK; /* nothing is pending, or a snapshot replaced the entry */
    }
    event.configuration.index = index;
    err = hts_conf_decode(entry->data, entry->len, &event.configuration.conf);
    if (err != HT_OK) {
        return hts_core_fail(core, err, "a configuration cannot be read");
    }
    return step_once(core, &event, NULL);
}

/* Tells libraft that its pending configuration is committed as soon as the
 * commit index reaches it, without waiting for it to be applied.  libraft
 * tracks only one uncommitted configuration, so it has to know before the next
 * one arrives. */
static ht_err commit_conf(struct hts_core *core)
{
    uint64_t index = core->raft.configuration_uncommitted_index;

    return index == 0 || index > core->raft.commit_index
               ? HT_OK
               : hts_core_conf_committed(core);
}

ht_err
hts_core_step(struct hts_core *core, struct raft_event *event, int *ret_rv)
{
    ht_err err = step_once(core, event, ret_rv);

    return err == HT_OK ? commit_conf(core) : err;
}

ht_err hts_core_submit_entries(struct hts_core *core,
                               struct hts_entry **entries,
                               size_t count,
                               int *ret_rv)
{
    struct raft_entry *array = calloc(count, sizeof(*array));
    struct raft_event event = {.type = RAFT_SUBMIT};
    ht_err err;

    if (array == NULL) {
        return hts_core_fail(core, HT_ENOMEM, "out of memory");
    }
    for (size_t i = 0; i < count; i++) {
        entries[i]->term = core->raft.current_term;
        array[i] = (struct raft_entry){
            .term = core->raft.current_term,
            .type = (enum raft_entry_type)entries[i]->type,
            .buf = {.base = entries[i]->data, .len = entries[i]->len},
            .batch = entries[i], /* libraft only checks this for NULL */
        };
    }
    event.submit.entries = array;
    event.submit.n = (unsigned)count;
    core->submitting = entries;
    err = hts_core_step(core, &event, ret_rv);
    core->submitting = NULL;
    free(array);
    return err;
}
