/* SPDX-License-Identifier: Apache-2.0 */
/* disk.c - an in-memory file system that tracks which writes have been synced,
 * and can inject crashes and other faults.
 *
 * File contents and the directory both exist in two versions: `now` is what the
 * running process sees, and `durable` is what has reached the disk. */
#include "sim/disk.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/data/table.h"

#define SECTOR      512u
#define CHANGES_MAX 256
#define FDS_MAX     32
#define NAME_BYTES  64

struct data {
    uint8_t *bytes;
    size_t len;
    size_t cap;
};

struct write {
    struct write *next;
    uint64_t at;
    size_t len;
    uint8_t bytes[];
};

/* The contents of a file, independent of its names. */
struct inode {
    /* References from current names, on-disk names, pending directory changes
     * and open descriptors. */
    unsigned refs;
    struct sim_disk_counts *counts; /* the statistics of the file's disk */
    struct data now;
    struct data durable;
    struct write *writes; /* unsynced writes, oldest first */
    struct write **tail;
};

struct name {
    char name[NAME_BYTES];
    struct inode *inode;
    UT_hash_handle hh;
};

/* A directory change that has not been synced yet. */
struct change {
    char name[NAME_BYTES];
    struct inode *inode; /* the name's new file, or NULL if it was removed */
};

struct sim_disk {
    uint64_t random;
    void *owner;
    struct name *now;
    struct name *durable;
    struct change changes[CHANGES_MAX];
    size_t changes_count;
    struct inode *fds[FDS_MAX];
    unsigned left; /* operations until the disk dies, or 0 for no limit */
    bool dead;
    bool full;
    bool fail_sync;
    bool forget; /* the failing sync drops data instead of killing the disk */
    bool forgot;
    uint64_t room;
    struct sim_disk_counts counts;
};

static uint64_t next_random(struct sim_disk *disk)
{
    disk->random = disk->random * 6364136223846793005u + 1442695040888963407u;
    return disk->random >> 33;
}

static void require(bool condition, const char *what)
{
    if (!condition) {
        fprintf(stderr, "simulated disk: %s\n", what);
        abort();
    }
}

/* ---- files -------------------------------------------------------------- */

/* Discards the file's unsynced writes, so that they never become durable. */
static void forget(struct inode *inode)
{
    while (inode->writes != NULL) {
        struct write *next = inode->writes->next;

        free(inode->writes);
        inode->writes = next;
    }
    inode->tail = &inode->writes;
}

static void count_freed(const struct inode *inode, uint64_t bytes)
{
    inode->counts->freed_bytes += bytes;
    inode->counts->freed_bytes_max = MAX(inode->counts->freed_bytes_max, bytes);
}

static void unref(struct inode *inode)
{
    if (inode == NULL || --inode->refs > 0) {
        return;
    }
    count_freed(inode, inode->now.len);
    forget(inode);
    free(inode->now.bytes);
    free(inode->durable.bytes);
    free(inode);
}

static struct inode *ref(struct inode *inode)
{
    if (inode != NULL) {
        inode->refs++;
    }
    return inode;
}

static void
write_data(struct data *data, uint64_t at, const uint8_t *bytes, size_t len)
{
    if (at + len > data->cap) {
        size_t cap = MAX(at + len, 2 * data->cap);
        uint8_t *grown = realloc(data->bytes, cap);

        require(grown != NULL, "no memory");
        data->bytes = grown;
        data->cap = cap;
    }
    if (at + len > data->len) {
        memset(data->bytes + data->len, 0, at + len - data->len);
        data->len = at + len;
    }
    memcpy(data->bytes + at, bytes, len);
}

static struct name *find_name(struct name *names, const char *name)
{
    struct name *at;

    HASH_FIND_STR(names, name, at);
    return at;
}

/* Makes `name` refer to `inode` in a directory table, or removes the name if
 * `inode` is NULL. */
static void set_name(struct name **names, const char *name, struct inode *inode)
{
    struct name *at = find_name(*names, name);

    if (at != NULL) {
        HASH_DEL(*names, at);
        unref(at->inode);
        free(at);
    }
    if (inode != NULL) {
        at = calloc(1, sizeof(*at));
        require(at != NULL, "no memory");
        snprintf(at->name, sizeof(at->name), "%s", name);
        at->inode = ref(inode);
        HASH_ADD_STR(*names, name, at);
        require(hti_in_table(&at->hh), "no memory");
    }
}

static void clear_names(struct name **names)
{
    struct name *at = *names, *next;

    HASH_CLEAR(hh, *names);
    for (; at != NULL; at = next) {
        next = at->hh.next;
        unref(at->inode);
        free(at);
    }
}

static struct name *copy_names(const struct name *names)
{
    struct name *same = NULL;

    for (; names != NULL; names = names->hh.next) {
        set_name(&same, names->name, names->inode);
    }
    return same;
}

/* ---- operations --------------------------------------------------------- */

/* Counts one operation towards sim_disk_die_after(), and returns whether the
 * disk still works. */
static bool count_operation(struct sim_disk *disk)
{
    if (disk->left > 0 && --disk->left == 0) {
        disk->dead = true;
    }
    return !disk->dead;
}

/* Makes the first `count` pending directory changes durable, and discards the
 * rest. */
static void sync_names(struct sim_disk *disk, size_t count)
{
    for (size_t i = 0; i < disk->changes_count; i++) {
        if (i < count) {
            set_name(&disk->durable, disk->changes[i].name,
                     disk->changes[i].inode);
        }
        unref(disk->changes[i].inode);
    }
    disk->changes_count = 0;
}

static void
change_name(struct sim_disk *disk, const char *name, struct inode *inode)
{
    struct change *change;

    if (disk->changes_count == CHANGES_MAX) {
        sync_names(disk,
                   /* A real OS would eventually flush them too. */
                   disk->changes_count);
    }
    set_name(&disk->now, name, inode);
    change = &disk->changes[disk->changes_count++];
    snprintf(change->name, sizeof(change->name), "%s", name);
    change->inode = ref(inode);
}

static int op_open(void *arg, const char *name, int how)
{
    struct sim_disk *disk = arg;
    struct name *at;

    if (!count_operation(disk)) {
        return -EIO;
    }
    at = find_name(disk->now, name);
    if (at == NULL && how != HTI_DISK_CREATE) {
        return -ENOENT;
    }
    if (how == HTI_DISK_CREATE) {
        struct inode *inode = calloc(1, sizeof(*inode));

        require(inode != NULL, "no memory");
        inode->tail = &inode->writes;
        inode->refs = 1;
        inode->counts = &disk->counts;
        change_name(disk, name, inode);
        unref(inode);
        at = find_name(disk->now, name);
    }
    for (int i = 0; i < FDS_MAX; i++) {
        if (disk->fds[i] == NULL) {
            disk->fds[i] = ref(at->inode);
            return i;
        }
    }
    require(false, "descriptors leak");
    return -EMFILE;
}

static void op_close(void *arg, int fd)
{
    struct sim_disk *disk = arg;

    if (disk->fds[fd] != NULL) {
        unref(disk->fds[fd]);
        disk->fds[fd] = NULL;
    }
}

static ssize_t op_pread(void *arg, int fd, void *buf, size_t len, uint64_t at)
{
    struct sim_disk *disk = arg;
    const struct data *data;

    if (!count_operation(disk)) {
        return -EIO;
    }
    data = &disk->fds[fd]->now;
    if (at >= data->len) {
        return 0;
    }
    if (len > data->len - at) {
        len = data->len - (size_t)at;
    }
    memcpy(buf, data->bytes + at, len);
    return (ssize_t)len;
}

static int
op_pwrite(void *arg, int fd, const void *buf, size_t len, uint64_t at)
{
    struct sim_disk *disk = arg;
    struct inode *inode;
    struct write *write;

    if (!count_operation(disk)) {
        return -EIO;
    }
    inode = disk->fds[fd];
    if (disk->full && at + len > inode->now.len) {
        return -ENOSPC;
    }
    write = malloc(sizeof(*write) + len);
    require(write != NULL, "no memory");
    write->next = NULL;
    write->at = at;
    write->len = len;
    memcpy(write->bytes, buf, len);
    *inode->tail = write;
    inode->tail = &write->next;
    write_data(&inode->now, at, buf, len);
    disk->counts.written_bytes += len;
    return 0;
}

/* Makes all of the file's unsynced writes durable. */
static void sync_writes(struct inode *inode)
{
    uint64_t bytes = 0;

    while (inode->writes != NULL) {
        struct write *write = inode->writes;

        write_data(&inode->durable, write->at, write->bytes, write->len);
        bytes += write->len;
        inode->writes = write->next;
        free(write);
    }
    inode->counts->synced_bytes_max =
        MAX(inode->counts->synced_bytes_max, bytes);
    inode->tail = &inode->writes;
}

static int op_sync(void *arg, int fd)
{
    struct sim_disk *disk = arg;

    if (count_operation(disk) && disk->fail_sync) {
        disk->fail_sync = false;
        disk->forgot = disk->forget;
        disk->dead = !disk->forget;
        if (disk->forget) {
            forget(disk->fds[fd]);
        }
        return -EIO;
    }
    if (disk->dead) {
        return -EIO;
    }
    sync_writes(disk->fds[fd]);
    return 0;
}

static int op_rename(void *arg, const char *from, const char *to)
{
    struct sim_disk *disk = arg;
    struct name *at;
    struct inode *inode;

    if (!count_operation(disk)) {
        return -EIO;
    }
    at = find_name(disk->now, from);
    if (at == NULL) {
        return -ENOENT;
    }
    inode = ref(at->inode);
    change_name(disk, to, inode);
    change_name(disk, from, NULL);
    unref(inode);
    return 0;
}

/* Moves a file into a subdirectory.  There are no real subdirectories here, so
 * `folder` just becomes a prefix of the name. */
static int op_move_into(void *arg, const char *name, const char *folder)
{
    char to[NAME_BYTES];

    snprintf(to, sizeof(to), "%s/%s", folder, name);
    return op_rename(arg, name, to);
}

static int op_unlink(void *arg, const char *name)
{
    struct sim_disk *disk = arg;

    if (!count_operation(disk)) {
        return -EIO;
    }
    if (find_name(disk->now, name) == NULL) {
        return -ENOENT;
    }
    change_name(disk, name, NULL);
    return 0;
}

static int op_sync_dir(void *arg)
{
    struct sim_disk *disk = arg;

    if (!count_operation(disk)) {
        return -EIO;
    }
    sync_names(disk, disk->changes_count);
    return 0;
}

static int op_list(void *arg,
                   void (*fn)(const char *name, uint64_t size, void *fn_arg),
                   void *fn_arg)
{
    struct sim_disk *disk = arg;
    struct name *names;

    if (!count_operation(disk)) {
        return -EIO;
    }
    names = copy_names(disk->now); /* fn may remove files */
    for (struct name *at = names; at != NULL; at = at->hh.next) {
        if (strchr(at->name, '/') == NULL) {
            fn(at->name, at->inode->now.len, fn_arg);
        }
    }
    clear_names(&names);
    return 0;
}

/* Shortens an unlinked file by `by_bytes`.  Fails if the file still has a name
 * or another descriptor, or if nothing of it would remain. */
static int op_shorten(void *arg, int fd, uint64_t by_bytes)
{
    struct sim_disk *disk = arg;
    struct inode *inode = disk->fds[fd];

    if (!count_operation(disk)) {
        return -EIO;
    }
    for (struct name *at = disk->now; at != NULL; at = at->hh.next) {
        if (at->inode == inode) {
            return -EINVAL;
        }
    }
    for (int i = 0; i < FDS_MAX; i++) {
        if (i != fd && disk->fds[i] == inode) {
            return -EINVAL;
        }
    }
    if (inode->now.len <= by_bytes) {
        return -EINVAL;
    }
    sync_writes(inode);
    inode->now.len -= by_bytes;
    inode->durable.len = MIN(inode->durable.len, inode->now.len);
    count_freed(inode, by_bytes);
    return 0;
}

static uint64_t op_room(void *arg)
{
    const struct sim_disk *disk = arg;

    return disk->full ? 0 : disk->room;
}

static const struct hts_disk_ops operations = {.open = op_open,
                                               .close = op_close,
                                               .pread = op_pread,
                                               .pwrite = op_pwrite,
                                               .sync = op_sync,
                                               .rename = op_rename,
                                               .move_into = op_move_into,
                                               .unlink = op_unlink,
                                               .sync_dir = op_sync_dir,
                                               .list = op_list,
                                               .shorten = op_shorten,
                                               .room = op_room};

/* ---- lifecycle and faults ----------------------------------------------- */

struct sim_disk *sim_disk_new(uint64_t seed)
{
    struct sim_disk *disk = calloc(1, sizeof(*disk));

    require(disk != NULL, "no memory");
    disk->random = seed * 0x9e3779b97f4a7c15u + 1;
    disk->room = UINT64_MAX;
    return disk;
}

void sim_disk_wipe(struct sim_disk *disk)
{
    sim_disk_close_all(disk);
    sync_names(disk, 0);
    clear_names(&disk->now);
    clear_names(&disk->durable);
    disk->dead = disk->full = disk->fail_sync = false;
    disk->left = 0;
}

void sim_disk_free(struct sim_disk *disk)
{
    if (disk != NULL) {
        sim_disk_wipe(disk);
        free(disk);
    }
}

struct hts_disk sim_disk_files(struct sim_disk *disk)
{
    return (struct hts_disk){.ops = &operations, .arg = disk};
}

void **sim_disk_owner(struct sim_disk *disk)
{
    return &disk->owner;
}

const struct sim_disk_counts *sim_disk_counts(const struct sim_disk *disk)
{
    return &disk->counts;
}

void sim_disk_set_room(struct sim_disk *disk, uint64_t bytes)
{
    disk->room = bytes;
}

void sim_disk_close_all(struct sim_disk *disk)
{
    for (int i = 0; i < FDS_MAX; i++) {
        op_close(disk, i);
    }
    disk->left = 0;
    disk->dead = disk->forgot = false;
}

/* Applies a power failure to one file.  Each sector of each unsynced write
 * either reaches the disk or is lost, at random. */
static void tear_writes(struct sim_disk *disk, struct inode *inode)
{
    while (inode->writes != NULL) {
        struct write *write = inode->writes;
        bool most = next_random(disk) % 2 == 0;

        for (size_t done = 0; done < write->len;) {
            size_t left = SECTOR - (size_t)((write->at + done) % SECTOR);
            size_t len = left < write->len - done ? left : write->len - done;

            if (next_random(disk) % 8 < (most ? 7u : 2u)) {
                write_data(&inode->durable, write->at + done,
                           write->bytes + done, len);
            }
            done += len;
        }
        inode->writes = write->next;
        free(write);
    }
    inode->tail = &inode->writes;
    free(inode->now.bytes);
    inode->now = (struct data){};
    if (inode->durable.len > 0) {
        write_data(&inode->now, 0, inode->durable.bytes, inode->durable.len);
    }
}

void sim_disk_crash(struct sim_disk *disk)
{
    size_t count = disk->changes_count;

    sim_disk_close_all(disk);
    sync_names(disk, count > 0 ? (size_t)next_random(disk) % (count + 1) : 0);
    clear_names(&disk->now);
    disk->now = copy_names(disk->durable);
    for (struct name *at = disk->now; at != NULL; at = at->hh.next) {
        tear_writes(disk, at->inode);
    }
}

void sim_disk_die_after(struct sim_disk *disk, unsigned count)
{
    disk->left = count;
}

bool sim_disk_died(const struct sim_disk *disk)
{
    return disk->dead;
}

void sim_disk_full(struct sim_disk *disk, bool full)
{
    disk->full = full;
}

void sim_disk_fail_sync(struct sim_disk *disk, bool dies)
{
    disk->fail_sync = true;
    disk->forget = !dies;
}

bool sim_disk_forgot(const struct sim_disk *disk)
{
    return disk->forgot;
}

void sim_disk_calm(struct sim_disk *disk)
{
    disk->left = 0;
    disk->full = disk->fail_sync = false;
}

static struct inode *by_prefix(struct sim_disk *disk, const char *prefix)
{
    for (struct name *at = disk->now; at != NULL; at = at->hh.next) {
        if (strncmp(at->name, prefix, strlen(prefix)) == 0) {
            return at->inode;
        }
    }
    return NULL;
}

bool sim_disk_flip(struct sim_disk *disk,
                   const char *prefix,
                   uint64_t at,
                   uint8_t bit)
{
    struct inode *inode = by_prefix(disk, prefix);

    if (inode == NULL || at >= inode->now.len || at >= inode->durable.len) {
        return false;
    }
    inode->now.bytes[at] ^= (uint8_t)(1u << (bit & 7));
    inode->durable.bytes[at] ^= (uint8_t)(1u << (bit & 7));
    return true;
}

bool sim_disk_cut(struct sim_disk *disk, const char *prefix, uint64_t len)
{
    struct inode *inode = by_prefix(disk, prefix);

    if (inode == NULL || len >= inode->now.len) {
        return false;
    }
    sync_writes(inode);
    inode->now.len = len;
    inode->durable.len = MIN(inode->durable.len, len);
    return true;
}
