/* SPDX-License-Identifier: Apache-2.0 */
/* part.h - checks the gateway's sections of a configuration file, for `hardtack
 * start
 * --check`. */
#ifndef GW_PART_H
#define GW_PART_H

#include <hardtack/program.h>

/* Reads the gateway's rules, keys and pages, but opens no port.  After an
 * error, ht_gateway_start_error() has the reason. */
HT_MUSTUSE ht_err gw_part_check(ht_node *node, const ht_config_file *file);

#endif /* GW_PART_H */
