/* SPDX-License-Identifier: Apache-2.0 */
#include "node/os/machine.h"

#include <fcntl.h>
#include <limits.h>
#include <malloc.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#define NO_LIMIT UINT64_MAX
#define CPUS_MAX 8192 /* the most CPUs that a Linux build can support */

static FILE *open_in(const char *directory, const char *name)
{
    char path[PATH_MAX];
    int len = snprintf(path, sizeof(path), "%s/%s", directory, name);

    return len > 0 && len < (int)sizeof(path) ? fopen(path, "re") : NULL;
}

/* ---- reading a cgroup's limits ------------------------------------------- */

/* Returns the nth number (counting from 0) in a cgroup file, or NO_LIMIT if
 * there is none.  The kernel writes "max" or "-1" for no limit, and omits the
 * file if the controller is disabled. */
static uint64_t read_number(const char *group, const char *name, unsigned nth)
{
    FILE *in = open_in(group, name);
    char line[64] = "";
    const char *at = line;

    if (in == NULL) {
        return NO_LIMIT;
    }
    if (fgets(line, sizeof(line), in) == NULL) {
        line[0] = '\0';
    }
    (void)fclose(in);
    for (; nth > 0; nth--) {
        at += strcspn(at, " ");
        at += strspn(at, " ");
    }
    return *at >= '1' && *at <= '9' ? strtoull(at, NULL, 10) : NO_LIMIT;
}

static uint64_t whole_cpus(uint64_t quota, uint64_t period)
{
    return quota == NO_LIMIT || period == NO_LIMIT ? NO_LIMIT
                                                   : (quota - 1) / period + 1;
}

/* Returns a cgroup's CPU quota, rounded up to whole CPUs.  We can try the files
 * of both cgroup versions, since only those of the group's own version
 * exist. */
static uint64_t cpus_of(const char *group)
{
    uint64_t v2 = whole_cpus(read_number(group, "cpu.max", 0),
                             read_number(group, "cpu.max", 1));
    uint64_t v1 = whole_cpus(read_number(group, "cpu.cfs_quota_us", 0),
                             read_number(group, "cpu.cfs_period_us", 0));

    return MIN(v2, v1);
}

/* Returns a cgroup's memory limit in bytes.  memory.high counts as a limit too:
 * a process that exceeds it is not killed, but is throttled almost to a
 * halt. */
static uint64_t memory_of(const char *group)
{
    uint64_t max = read_number(group, "memory.max", 0);
    uint64_t high = read_number(group, "memory.high", 0);
    uint64_t v1 = read_number(group, "memory.limit_in_bytes", 0);

    return MIN(MIN(max, high), v1);
}

/* ---- finding our cgroup -------------------------------------------------- */

/* The cgroup that this process belongs to for one controller ("cpu" or
 * "memory"). */
struct group {
    const char *controller;
    bool version_1;
    char name[PATH_MAX];      /* path within the cgroup hierarchy */
    char directory[PATH_MAX]; /* path in the file system */
    size_t mount_len; /* length of the mount point prefix of `directory` */
};

/* Returns whether a comma-separated list contains `word`.  Modifies the
 * list. */
static bool list_contains(char *list, const char *word)
{
    const char *item;

    while ((item = strsep(&list, ",")) != NULL) {
        if (strcmp(item, word) == 0) {
            return true;
        }
    }
    return false;
}

/* Parses a line of /proc/self/cgroup, and records the group's name if the line
 * applies to our controller.  A line looks like "4:cpu,cpuacct:/name" for
 * cgroup v1, and "0::/name" for v2.  A host may use both, in which case a
 * controller belongs to v2 only if no v1 hierarchy has it. */
static void parse_cgroup_line(struct group *group, char *line)
{
    char *controllers;

    (void)strsep(&line, ":");
    controllers = strsep(&line, ":");
    if (line == NULL || group->version_1) {
        return;
    }
    if (controllers[0] != '\0') {
        if (!list_contains(controllers, group->controller)) {
            return;
        }
        group->version_1 = true;
    }
    (void)snprintf(group->name, sizeof(group->name), "%s", line);
}

/* Decodes, in place, the octal escapes that mountinfo uses in paths, such as
 * \040 for a space and \134 for a backslash. */
static char *unescape(char *path)
{
    char *to = path;

    for (const char *at = path; *at != '\0'; at++) {
        if (at[0] == '\\' && strspn(at + 1, "01234567") >= 3) {
            *to++ =
                (char)((at[1] - '0') * 64 + (at[2] - '0') * 8 + at[3] - '0');
            at += 3;
        } else {
            *to++ = *at;
        }
    }
    *to = '\0';
    return path;
}

/* Returns whether a mount is the cgroup hierarchy that contains `group`.
 * `text` is the tail of a mountinfo line: "TYPE SOURCE OPTIONS". */
static bool is_hierarchy_of(const struct group *group, char *text)
{
    const char *type = strsep(&text, " ");

    (void)strsep(&text, " ");
    return group->version_1 ? strcmp(type, "cgroup") == 0 &&
                                  list_contains(text, group->controller)
                            : strcmp(type, "cgroup2") == 0;
}

/* Parses a mountinfo line, and sets group->directory if that mount contains the
 * group.  The line has this form:
 *
 *   ID PARENT DEVICE ROOT POINT ... - TYPE ...
 *
 * In a container, ROOT is often the container's own cgroup rather than "/".
 * The last matching line wins, because a later mount may hide an earlier
 * one. */
static void parse_mountinfo_line(struct group *group, char *line)
{
    char *end = strstr(line, " - ");
    char *root = NULL, *point;
    const char *below;
    size_t len;

    if (end == NULL || !is_hierarchy_of(group, end + 3)) {
        return;
    }
    for (int i = 0; i < 4; i++) {
        root = strsep(&line, " ");
    }
    point = strsep(&line, " ");
    if (root == NULL || point == NULL) {
        return;
    }
    len = strcmp(unescape(root), "/") == 0 ? 0 : strlen(root);
    if (strncmp(group->name, root, len) != 0) {
        return;
    }
    below = group->name + len;
    /* Ignore a group that is outside our cgroup namespace, whose path starts
     * with "/..". */
    if ((below[0] == '\0' || below[0] == '/') &&
        strncmp(below, "/..", 3) != 0 &&
        snprintf(group->directory, sizeof(group->directory), "%s%s",
                 unescape(point), below) < (int)sizeof(group->directory)) {
        group->mount_len = strlen(point);
    }
}

static void each_line(const char *proc,
                      const char *name,
                      void (*take)(struct group *group, char *line),
                      struct group *group)
{
    FILE *in = open_in(proc, name);
    char *line = NULL;
    size_t room = 0;

    if (in == NULL) {
        return;
    }
    while (getline(&line, &room, in) > 0) {
        line[strcspn(line, "\n")] = '\0';
        take(group, line);
    }
    free(line);
    (void)fclose(in);
}

/* Returns the lowest limit among our cgroup and those of its ancestors that are
 * visible to us. */
static uint64_t lowest_limit(const char *proc,
                             const char *controller,
                             uint64_t (*limit_of)(const char *group))
{
    struct group group = {.controller = controller};
    uint64_t limit = NO_LIMIT;
    char *slash;

    each_line(proc, "cgroup", parse_cgroup_line, &group);
    each_line(proc, "mountinfo", parse_mountinfo_line, &group);
    if (group.mount_len == 0) {
        return NO_LIMIT;
    }
    for (;;) {
        uint64_t own = limit_of(group.directory);

        limit = MIN(limit, own);
        slash = strrchr(group.directory + group.mount_len, '/');
        if (slash == NULL) {
            return limit;
        }
        *slash = '\0';
    }
}

struct hti_cgroup_limits hti_cgroup_limits(const char *proc)
{
    return (struct hti_cgroup_limits){
        .cpus = lowest_limit(proc, "cpu", cpus_of),
        .memory_bytes = lowest_limit(proc, "memory", memory_of),
    };
}

/* ---- the machine -------------------------------------------------------- */

unsigned hti_machine_cpus(void)
{
    cpu_set_t mask[CPUS_MAX / CPU_SETSIZE];
    long cpus = sched_getaffinity(0, sizeof(mask), mask) == 0
                    ? CPU_COUNT_S(sizeof(mask), mask)
                    : sysconf(_SC_NPROCESSORS_ONLN);
    uint64_t limit = hti_cgroup_limits("/proc/self").cpus;

    return (unsigned)MIN(cpus > 0 ? (uint64_t)cpus : 1, limit);
}

uint64_t hti_machine_memory(void)
{
    long pages = sysconf(_SC_PHYS_PAGES);
    long size = sysconf(_SC_PAGESIZE);
    uint64_t limit = hti_cgroup_limits("/proc/self").memory_bytes;
    uint64_t bytes = pages > 0 && size > 0
                         ? MIN((uint64_t)pages * (uint64_t)size, limit)
                         : limit;

    return bytes != NO_LIMIT ? bytes : 0;
}

/* ---- memory in use ------------------------------------------------------- */

uint64_t hti_machine_resident(void)
{
    int fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
    char text[64] = "";
    const char *pages;

    if (fd < 0) {
        return 0;
    }
    pages = read(fd, text, sizeof(text) - 1) > 0 ? strchr(text, ' ') : NULL;
    (void)close(fd);
    return pages != NULL
               ? strtoull(pages, NULL, 10) * (uint64_t)sysconf(_SC_PAGESIZE)
               : 0;
}

void hti_machine_trim_heap(void)
{
#ifdef __GLIBC__
    (void)malloc_trim(0);
#endif
}
