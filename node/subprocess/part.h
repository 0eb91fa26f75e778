/* SPDX-License-Identifier: Apache-2.0 */
/* part.h - checks the sections [subprocess] of a configuration file, for
 * `hardtack start
 * --check`. */
#ifndef HTI_NODE_SUBPROCESS_PART_H
#define HTI_NODE_SUBPROCESS_PART_H

#include <hardtack/program.h>

/* Reads the files of the subprocesses, but runs none.  After an error,
 * ht_start_error() has the reason. */
HT_MUSTUSE ht_err hti_subprocess_part_check(ht_node *node,
                                            const ht_config_file *file);

#endif /* HTI_NODE_SUBPROCESS_PART_H */
