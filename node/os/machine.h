/* SPDX-License-Identifier: Apache-2.0 */
/* machine.h - finds out how many processors and how much memory this process
 * may use.  It also measures the memory that it has, and returns what is free.
 *
 * A process in a container or a systemd unit sees all processors and all memory
 * of its host, but is throttled or killed at the limits of its control group.
 * Defaults that depend on the machine's size come from here.  Both versions of
 * cgroups are understood, and the limit of a parent group counts too.
 *
 * Thread: any.  Each query reads a few files of /proc and /sys. */
#ifndef HTI_NODE_OS_MACHINE_H
#define HTI_NODE_OS_MACHINE_H

#include <stdint.h>

/* Returns the number of processors in the calling thread's affinity mask, or
 * the CPU quota, rounded up, if that is less.  It is at least 1. */
unsigned hti_machine_cpus(void);
/* Returns the bytes of physical memory, or the memory limit if that is less.
 * Returns 0 if neither is known. */
uint64_t hti_machine_memory(void);
/* Returns the bytes that the process has resident, or 0 if that is not known.
 * It allocates nothing, so it does not wait for a trim. */
uint64_t hti_machine_resident(void);
/* Returns the free pages of glibc's heap to the system.  It blocks, and other
 * threads may wait for the heap meanwhile. */
void hti_machine_trim_heap(void);

/* UINT64_MAX means that there is no limit. */
struct hti_cgroup_limits {
    uint64_t cpus;
    uint64_t memory_bytes;
};

/* Reads the limits of the control groups alone.  proc is the directory that has
 * the files cgroup and mountinfo, which is /proc/self outside of tests. */
struct hti_cgroup_limits hti_cgroup_limits(const char *proc);

#endif /* HTI_NODE_OS_MACHINE_H */
