/* SPDX-License-Identifier: Apache-2.0 */
/* strict_fault.h - names the faults that only the strict readiness probe
 * reports.
 *
 * ht_node_fault() leaves out a part whose name has this prefix when it is asked
 * for any fault.  So such a fault delays neither /readyz nor the service
 * manager's start.  If it is asked for the prefix itself, it finds any of these
 * faults. */
#ifndef HTI_BASE_REPORT_STRICT_FAULT_H
#define HTI_BASE_REPORT_STRICT_FAULT_H

#define HTI_STRICT_FAULT "hardtack.strict."

#endif /* HTI_BASE_REPORT_STRICT_FAULT_H */
