/* SPDX-License-Identifier: Apache-2.0 */
/* status.h - reads the state of a process from /proc.  Each function returns 0
 * or false if the information is unavailable.  They may be called from any
 * thread. */
#ifndef HTI_NODE_SUBPROCESS_CHILD_STATUS_H
#define HTI_NODE_SUBPROCESS_CHILD_STATUS_H

#include <stdint.h>
#include <sys/types.h>

uint64_t hti_status_resident_bytes(pid_t pid);
bool hti_status_has_debugger(pid_t pid);
bool hti_status_dumps_core(pid_t pid);

#endif /* HTI_NODE_SUBPROCESS_CHILD_STATUS_H */
