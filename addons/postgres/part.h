/* SPDX-License-Identifier: Apache-2.0 */
/* part.h - checks the sections [postgres] of a configuration file, for
 * `hardtack start
 * --check`. */
#ifndef HTP_PART_H
#define HTP_PART_H

#include <hardtack/program.h>

/* Assigns the types on this node and reads the passwords, but connects to no
 * database.  After an error, the part's start_error() has the reason. */
HT_MUSTUSE ht_err htp_part_check(ht_node *node, const ht_config_file *file);

#endif /* HTP_PART_H */
