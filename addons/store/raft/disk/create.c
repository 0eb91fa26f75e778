/* SPDX-License-Identifier: Apache-2.0 */
/* create.c - creates the files of a new Raft member, and clears out a directory
 * so that a new member can use it.  If a crash interrupts either operation at
 * any step, the next start completes it or rolls it back.  The functions are
 * declared in store.h. */
#include <stdio.h>
#include <string.h>

#include "addons/store/raft/disk/store.h"

/* The name of a marker file that is created first and removed last.  While it
 * exists, the directory holds a member that is not fully created. */
#define CREATING "creating"

static ht_err mark_creating(const struct hts_disk *disk)
{
    int fd = disk->ops->open(disk->arg, CREATING, HTI_DISK_CREATE);

    if (fd < 0) {
        return hts_disk_err(fd);
    }
    disk->ops->close(disk->arg, fd);
    return hts_disk_err(disk->ops->sync_dir(disk->arg));
}

ht_err hts_store_create(const struct hts_disk *disk,
                        const struct hts_meta *who,
                        const char *node_name,
                        uint32_t file_bytes)
{
    struct hts_meta meta = *who;
    struct hts_log_found found;
    struct hts_entry *entry = NULL;
    struct hts_log *log = NULL;
    size_t written = 0;
    ht_err err = mark_creating(disk);

    if (err == HT_OK && who->group != 0) {
        meta.term = 1;
        entry = hts_conf_first_entry(who->id, node_name);
        err = entry != NULL ? HT_OK : HT_ENOMEM;
        if (err == HT_OK) {
            err = hts_log_open(disk, file_bytes, false, NULL, &found, &log);
        }
        if (err == HT_OK) {
            err = hts_log_append(log, 1, &entry, 1, &written);
        }
        if (err == HT_OK) {
            err = hts_log_sync(log);
        }
        hts_log_free(log);
        hts_entry_unref(entry);
    }
    if (err == HT_OK) {
        err = hts_meta_create(disk, &meta);
    }
    if (err == HT_OK) {
        err = hts_disk_err(disk->ops->unlink(disk->arg, CREATING));
    }
    return err == HT_OK ? hts_disk_err(disk->ops->sync_dir(disk->arg)) : err;
}

/* The state of set_aside() while it iterates over the directory. */
struct move_state {
    const struct hts_disk *disk;
    char folder[32];
    int err;
};

static void move_data(const char *name, uint64_t, void *arg)
{
    struct move_state *move_state = arg;
    const struct hts_disk *disk = move_state->disk;

    if (move_state->err == 0 &&
        (strncmp(name, "log-", 4) == 0 || strncmp(name, "snap-", 5) == 0)) {
        move_state->err =
            disk->ops->move_into(disk->arg, name, move_state->folder);
    }
}

/* Moves the files of member `id` into the subdirectory "lost-<id>".  The
 * metadata file is moved last, because after a crash it tells the next start to
 * finish the job.  Returns HT_ENOENT on success, since the directory then no
 * longer holds a member. */
static ht_err set_aside(const struct hts_disk *disk, uint64_t id)
{
    struct move_state move_state = {.disk = disk};
    int err;

    hts_disk_name(move_state.folder, "lost-", id);
    err = disk->ops->list(disk->arg, move_data, &move_state);
    if (err == 0) {
        err = move_state.err != 0 ? move_state.err
                                  : disk->ops->sync_dir(disk->arg);
    }
    if (err == 0) {
        err = disk->ops->move_into(disk->arg, "meta", move_state.folder);
    }
    if (err == 0) {
        err = disk->ops->sync_dir(disk->arg);
    }
    /* HT_ENOENT means success here, so report a failure that would map to it as
     * HT_EIO.  Otherwise the caller would assume that the directory is
     * empty. */
    return err == 0
               ? HT_ENOENT
               : hts_disk_err(err == -ENOENT || err == -ENOTDIR ? -EIO : err);
}

/* What hts_store_exists() has found in the directory. */
struct dir_scan {
    bool meta;
    bool creating;
    bool other;
    /* Files that an interrupted creation may have left behind. */
    char names[8][32];
    size_t count;
};

static void classify_file(const char *name, uint64_t, void *arg)
{
    struct dir_scan *dir_scan = arg;

    if (strcmp(name, CREATING) == 0) {
        dir_scan->creating = true;
        return;
    }
    if (strcmp(name, "lock") == 0) {
        return;
    }
    dir_scan->meta |= strcmp(name, "meta") == 0;
    dir_scan->other |=
        strncmp(name, "log-", 4) == 0 || strncmp(name, "snap-", 5) == 0;
    if (dir_scan->count < 8 && strlen(name) < 32 &&
        (strncmp(name, "log-", 4) == 0 || strncmp(name, "meta", 4) == 0 ||
         strncmp(name, "snap-", 5) == 0)) {
        (void)snprintf(dir_scan->names[dir_scan->count++], 32, "%s", name);
    }
}

ht_err hts_store_exists(const struct hts_disk *disk)
{
    struct dir_scan dir_scan = {};
    struct hts_meta meta;
    int err = disk->ops->list(disk->arg, classify_file, &dir_scan);

    while (err == 0 && dir_scan.creating && dir_scan.count > 0) {
        for (size_t i = 0; i < dir_scan.count && err == 0; i++) {
            err = disk->ops->unlink(disk->arg, dir_scan.names[i]);
        }
        dir_scan = (struct dir_scan){};
        err = err == 0 ? disk->ops->list(disk->arg, classify_file, &dir_scan)
                       : err;
    }
    if (err != 0) {
        return hts_disk_err(err);
    }
    if (dir_scan.creating) {
        return HT_ENOENT;
    }
    if (dir_scan.meta) {
        /* If the metadata says that the member's files are being moved to a
         * subdirectory, finish moving them.  Ignore such a mark from an earlier
         * term, which means that an older release has used the directory
         * since. */
        return hts_meta_read(disk, &meta) == HT_OK &&
                       meta.loss.index == HTI_LOSS_SET_ASIDE &&
                       meta.loss.term == meta.term
                   ? set_aside(disk, meta.id)
                   : HT_OK;
    }
    if (dir_scan.other) {
        return hts_disk_fail(HT_ECORRUPT, "meta: missing, but there is a log");
    }
    return HT_ENOENT;
}

/* Records in the metadata file that the member's files are to be moved into a
 * subdirectory.  The next call to hts_store_exists() moves them. */
static ht_err mark_set_aside(const struct hts_disk *disk)
{
    struct hts_meta meta;
    uint64_t fsyncs = 0;
    ht_err err = hts_meta_read(disk, &meta);

    if (err != HT_OK) {
        /* If the file is missing, an earlier attempt has already moved it. */
        return err == HT_ENOENT ? HT_OK : err;
    }
    meta.loss = (struct hts_loss){meta.term, HTI_LOSS_SET_ASIDE};
    return hts_meta_write(disk, &meta, &fsyncs);
}

ht_err hts_store_renew(const struct hts_load *load)
{
    ht_err err = load->sets_aside ? mark_set_aside(&load->disk)
                                  : mark_creating(&load->disk);

    if (err != HT_OK) {
        return err;
    }
    err = hts_store_exists(&load->disk);
    return err == HT_ENOENT ? hts_store_create(&load->disk, &load->renewal,
                                               load->node, load->file_bytes)
                            : err;
}
