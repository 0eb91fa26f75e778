/* SPDX-License-Identifier: Apache-2.0 */
/* plugins.h - loads actors from shared objects (hardtack/plugin.h) for
 * `hardtack start`.  Each section [plugin NAME] of the configuration file names
 * one plugin.
 *
 * All plugins are loaded before the node starts, so that a missing file is
 * reported before the node listens.  They are started in order once the node
 * runs, and stopped after every actor has ended.  They are never unloaded,
 * because an actor's code may still be on some stack.  Each is loaded from a
 * copy in memory, so its file may be overwritten meanwhile. */
#ifndef CLI_PLUGINS_H
#define CLI_PLUGINS_H

#include <hardtack/program.h>

extern const ht_part plugins_part;

/* Load all plugins of the file.  HT_ECONFIG: plugins_error() says why. */
HT_MUSTUSE ht_err plugins_load(const ht_config_file *file);
const char *plugins_error(void);
void plugins_stop(void);

/* Adds a section [subprocess NAME] for each plugin of the file; call it instead
 * of plugins_load().  `more` has names and values of further settings in turn,
 * and ends with a NULL name.  A NULL value is left out. */
HT_MUSTUSE ht_err plugins_isolate(ht_config_file *file,
                                  const char *const *more);
/* The main function of a subprocess that runs a plugin.  Returns an exit code.
 */
int plugins_run_isolated(void);

#endif /* CLI_PLUGINS_H */
