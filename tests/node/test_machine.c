/* SPDX-License-Identifier: Apache-2.0 */
/* The limits of control groups, in the layouts that hosts and containers have.
 */
#include "tests/lib/check.h"

#include <ftw.h>
#include <sched.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/os/machine.h"

static char home[4096], scratch[] = "/tmp/ht-machine-XXXXXX";

/* The tests run in a scratch directory, so their mount points are relative. */
static int enter(void **)
{
    memset(strrchr(scratch, '-') + 1, 'X', 6);
    return getcwd(home, sizeof(home)) != NULL && mkdtemp(scratch) != NULL
               ? chdir(scratch)
               : -1;
}

static int remove_one(const char *path, const struct stat *, int, struct FTW *)
{
    return remove(path);
}

static int leave(void **)
{
    return chdir(home) | nftw(scratch, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

static void put(const char *path, const char *text)
{
    char directory[200];
    FILE *out;

    for (const char *at = path; (at = strchr(at, '/')) != NULL; at++) {
        snprintf(directory, sizeof(directory), "%.*s", (int)(at - path), path);
        (void)mkdir(directory, 0700);
    }
    out = fopen(path, "w");
    CHECK(out != NULL && fputs(text, out) >= 0 && fclose(out) == 0);
}

static void expect(uint64_t cpus, uint64_t memory_bytes)
{
    struct hti_cgroup_limits limits = hti_cgroup_limits(".");

    assert_int_equal(limits.cpus, cpus);
    assert_int_equal(limits.memory_bytes, memory_bytes);
}

TEST(test_version_2)
{
    expect(UINT64_MAX, UINT64_MAX);
    put("cgroup", "0::/\n");
    put("mountinfo", "20 1 0:5 / /proc rw - proc proc rw\n"
                     "21 1 0:6 / my\\040fs ro shared:4 - cgroup2 cgroup2 rw\n");
    put("my fs/cpu.max", "max 100000\n");
    put("my fs/memory.max", "max\n");
    expect(UINT64_MAX, UINT64_MAX);
    put("my fs/cpu.max", "150000 100000\n");
    put("my fs/memory.max", "536870912\n");
    expect(2, 536870912);
    put("my fs/cpu.max", "10000 100000\n");
    put("my fs/memory.high", "4096\n");
    expect(1, 4096);
    put("cgroup", "0::/../outside\n");
    expect(UINT64_MAX, UINT64_MAX);
}

TEST(test_a_parent_limits_too)
{
    put("cgroup", "0::/pod/a:b.scope\n");
    put("mountinfo", "21 1 0:6 / fs rw - cgroup2 cgroup2 rw\n");
    put("fs/pod/cpu.max", "300000 100000\n");
    put("fs/pod/memory.max", "8192\n");
    put("fs/pod/a:b.scope/cpu.max", "800000 100000\n");
    put("fs/pod/a:b.scope/memory.max", "4096\n");
    expect(3, 4096);
}

/* Docker mounts the container's own group, but the file cgroup has its path on
 * the host.  The hierarchy of version 2 has no controller here. */
TEST(test_version_1_in_a_container)
{
    put("cgroup", "5:cpuset:/other\n4:cpu,cpuacct:/docker/1\n3:memory:/docker/"
                  "1\n0::/docker/1\n");
    put("mountinfo",
        "21 1 0:6 /docker/1 cpu ro - cgroup cgroup rw,cpu,cpuacct\n"
        "22 1 0:7 /docker/1 memory ro - cgroup cgroup rw,memory\n"
        "23 1 0:7 /docker/12 wrong ro - cgroup cgroup rw,memory\n"
        "24 1 0:8 / wrong ro - cgroup cgroup rw,cpuset\n"
        "25 1 0:9 / wrong rw - cgroup2 cgroup2 rw\n");
    put("cpu/cpu.cfs_quota_us", "-1\n");
    put("cpu/cpu.cfs_period_us", "50000\n");
    put("memory/memory.limit_in_bytes", "1048576\n");
    expect(UINT64_MAX, 1048576);
    put("cpu/cpu.cfs_quota_us", "200000\n");
    expect(4, 1048576);
}

TEST_WITH(test_affinity, NULL, NULL)
{
    cpu_set_t all, one;

    CPU_ZERO(&one);
    CPU_SET((size_t)sched_getcpu(), &one);
    CHECK(sched_getaffinity(0, sizeof(all), &all) == 0);
    CHECK(sched_setaffinity(0, sizeof(one), &one) == 0);
    assert_int_equal(hti_machine_cpus(), 1);
    CHECK(sched_setaffinity(0, sizeof(all), &all) == 0);
    CHECK(hti_machine_memory() > 0);
}

CHECK_MAIN(enter, leave)
