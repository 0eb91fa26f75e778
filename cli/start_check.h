/* SPDX-License-Identifier: Apache-2.0 */
/* start_check.h - implements `hardtack start --check`. */
#ifndef CLI_START_CHECK_H
#define CLI_START_CHECK_H

#include <hardtack/program.h>

/* Checks the settings, and reads the files that they name.  It opens no port,
 * store or database, so it can run beside the node that has this configuration.
 * Prints the result, and returns an exit code.  With is_strict, a warning is a
 * failure. */
int start_check(ht_config_file *file, bool is_strict);

#endif /* CLI_START_CHECK_H */
