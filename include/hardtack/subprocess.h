/* SPDX-License-Identifier: Apache-2.0 */
/* hardtack/subprocess.h - runs a plugin or program in a separate process, so
 * that a bug in it cannot crash the node.
 *
 *   ht_subprocess_spec spec = {.name = "shop", .program = "/usr/bin/shop"};
 *   err = ht_subprocess_start(node, &spec, &ref);
 *
 * A *subprocess* is part of its parent node: its actors, names, groups and
 * entities all belong to that node.  The node restarts the subprocess if it
 * crashes, and `hardtack upgrade` can replace its code while calls keep
 * arriving.  See docs/subprocesses.md for the guarantees.
 *
 * A program can run as a subprocess without modification.  Its first call to
 * ht_node_start() joins the parent node, and uses only these fields of the
 * program's configuration: threads, single_threaded, pool_threads, spin_us,
 * inherit_signal_mask, no_heap_trim, calls_max, outbox_bytes_max,
 * mailbox_messages_max and mailbox_bytes_max.  Any limit left at 0 is inherited
 * from the parent.  All other settings come from the parent, including those
 * for logging and tracing, so the program's own log function is never called.
 *
 * The program is considered ready when ht_run() or ht_program_announce()
 * reports it ready, or when it first calls ht_node_run() or ht_node_poll().  If
 * its main thread has a mailbox (see ht_attach()), it also becomes ready when
 * that thread first receives or calls ht_attach_fd().  The parent stops the
 * program with SIGTERM. */
#ifndef HARDTACK_SUBPROCESS_H
#define HARDTACK_SUBPROCESS_H

#include <hardtack/program.h>

#ifdef __cplusplus
extern "C" {
#endif

/**
 * Describes a subprocess.  The fields correspond to the settings of a
 * [subprocess NAME] section of the configuration file.  You must set `name`,
 * and either `plugin` or `program`.
 */
typedef struct ht_subprocess_spec {
    /* The name used for the subprocess in logs and commands: 1 to 64 letters,
     * digits, '.', '_' or '-'. */
    const char *name;
    /* The path of a plugin, which is a shared object (see plugin.h).  It is run
     * by the `hardtack` executable, which must be in PATH unless it is itself
     * the calling program. */
    const char *plugin;
    /* The path of a program or script.  A name without a slash is looked up in
     * PATH. */
    const char *program;
    /* The string passed to a plugin's start function, or a program's
     * command-line arguments.  Arguments are split at spaces, except inside
     * quotes.  May be NULL. */
    const char *args;
    /* How long a single callback may run before the subprocess is terminated
     * and restarted.  0 means 30 seconds, and HT_INFINITE means no limit. */
    uint32_t watchdog_ms;
    /* The probation period after an upgrade.  If the new code crashes within
     * this time, the upgrade is rolled back.  0 means 5 seconds, and
     * HT_INFINITE disables probation. */
    uint32_t probation_ms;
    /* The limit on the subprocess's resident memory, or 0 for no limit. */
    uint64_t memory_bytes;
    /* If true, the subprocess is upgraded, without probation, whenever its file
     * changes. */
    bool watch;
    /* The path of a Python program, either a zip application (.pyz) or a single
     * source file; may be NULL.  If it is set, `program` names the interpreter
     * and `args` holds the script's arguments.  The node keeps its own copy of
     * the script, as it does for a plugin. */
    const char *script;
} ht_subprocess_spec;

/**
 * Starts a subprocess and blocks until it is ready.  The node's `drain` setting
 * limits how long this may take.  The spec is copied.  Call this function only
 * from a thread that is not running an actor, or from an actor that may wait
 * (ht_actor_spec.waits).
 *
 * *ret_ref is set to an actor that represents the subprocess across all
 * restarts and upgrades; ret_ref may be NULL.  If you call ht_stop() on that
 * actor, the subprocess finishes its outstanding calls and exits.  It also
 * exits when the node ends.
 *
 * On failure, returns HT_EINVAL, HT_ENOMEM or one of the errors below.  Call
 * ht_start_error() for details.
 *
 *   HT_ENOENT, HT_EACCES  The file is missing, or is writable by others.
 *   HT_ECONFIG            The spec or the file is invalid.
 *   HT_EEXIST             The node already has a subprocess with this name.
 *   HT_EFAILED            The code failed, crashed or hung during startup.
 *   HT_EUNSUPPORTED       The node is simulated, or is itself a subprocess.
 *   HT_EBUSY              The node already has 64 subprocesses.
 *   HT_ECLOSED            The node is stopping.
 *   HT_EIO                The operating system could not start a process.
 */
HT_API HT_MUSTUSE ht_err ht_subprocess_start(ht_node *node,
                                             const ht_subprocess_spec *spec,
                                             ht_ref *ret_ref);

/**
 * A component for ht_run() that starts a subprocess for each [subprocess NAME]
 * section of the configuration file.  In the array of components that you pass
 * to ht_config_load(), list it after ht_entity_part and before ht_gateway_part.
 * When the program is itself running as a subprocess, this component starts
 * nothing.
 */
extern HT_API const ht_part ht_subprocess_part;

#ifdef __cplusplus
}
#endif

#endif /* HARDTACK_SUBPROCESS_H */
