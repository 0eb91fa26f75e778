/* SPDX-License-Identifier: Apache-2.0 */
/* start.c - implements `hardtack start`, which runs a node by calling ht_run()
 * (hardtack/program.h).  The node includes the gateway for external clients,
 * the replicated key-value store, entities (actors that the cluster places and
 * wakes on demand), and plugins. */
#include <hardtack/entity.h>
#include <hardtack/gateway.h>
#include <hardtack/kv.h>
#include <hardtack/postgres.h>
#include <hardtack/subprocess.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/plugins.h"
#include "cli/shell/cli.h"
#include "cli/start_check.h"
#include "node/program/program.h"

#define SYSTEM_CONFIG "/etc/hardtack/hardtack.conf"

static struct start {
    struct cli cli;
    const char *file;
    bool no_file, only_check, strict;
    const char *const *connect;
    size_t connect_count;
    const char *const *load;
    size_t load_count;
    bool isolate, watch;
    const char *watchdog, *memory, *probation;
} given;

/* The node's components, in startup order.  The store and entities start before
 * the plugins, which may use them.  The gateway starts after the plugins, so
 * that its first clients can find the plugins' actors. */
static const ht_part *const parts[] = {
    &ht_kv_part,   &ht_entity_part,     &ht_postgres_part,
    &plugins_part, &ht_subprocess_part, &ht_gateway_part,
    NULL};

/* ---- the configuration -------------------------------------------------- */

/* Returns the path of the configuration file to read, or NULL if there is none.
 * The result may point into `buf`. */
static const char *find_file(const struct start *in, char *buf, size_t len)
{
    const char *env = getenv("HARDTACK_CONFIG");
    const char *base = getenv("XDG_CONFIG_HOME");
    const char *home = getenv("HOME");

    if (in->no_file) {
        return NULL;
    }
    if (in->file != NULL || (env != NULL && env[0] != '\0')) {
        return in->file != NULL ? in->file : env;
    }
    buf[0] = '\0';
    if (base != NULL && base[0] == '/') {
        snprintf(buf, len, "%s/hardtack/hardtack.conf", base);
    } else if (home != NULL && home[0] == '/') {
        snprintf(buf, len, "%s/.config/hardtack/hardtack.conf", home);
    }
    if (buf[0] != '\0' && access(buf, F_OK) == 0) {
        return buf;
    }
    return access(SYSTEM_CONFIG, F_OK) == 0 ? SYSTEM_CONFIG : NULL;
}

/* Adds a [peer] section for each --connect option, and a [plugin] section for
 * each --load option. */
static ht_err add_sections(const struct start *in, ht_config_file *file)
{
    char section[64], path[4096];
    ht_err err = HT_OK;

    for (size_t i = 0; err == HT_OK && i < in->connect_count; i++) {
        snprintf(section, sizeof(section), "peer --connect %zu", i + 1);
        err = ht_config_set(file, section, "address", in->connect[i]);
    }
    for (size_t i = 0; err == HT_OK && i < in->load_count; i++) {
        size_t len = strcspn(in->load[i], ":");
        const char *args = in->load[i] + len;

        snprintf(section, sizeof(section), "plugin --load %zu", i + 1);
        snprintf(path, sizeof(path), "%.*s", (int)len, in->load[i]);
        err = ht_config_set(file, section, "path", path);
        if (err == HT_OK && args[0] == ':' && args[1] != '\0') {
            err = ht_config_set(file, section, "args", args + 1);
        }
    }
    return err;
}

static bool isolates(const struct start *in)
{
    return in->isolate || in->watch;
}

/* Applies --isolate and --watch: gives each plugin a subprocess and, with
 * --watch, turns on the `watch` setting of every subprocess. */
static ht_err isolate(const struct start *in, ht_config_file *file)
{
    const ht_subprocess_spec *at = NULL;
    char section[128];

    while (in->watch && (at = ht_config_next(file, "subprocess", at)) != NULL) {
        snprintf(section, sizeof(section), "subprocess %s", at->name);
        if (ht_config_set(file, section, "watch", "yes") != HT_OK) {
            return HT_ECONFIG;
        }
    }
    return plugins_isolate(
        file, (const char *[]){"watchdog", in->watchdog, "memory", in->memory,
                               "probation", in->probation, "watch",
                               in->watch ? "yes" : NULL, NULL});
}

static int check(void *arg)
{
    const struct start *in = arg;

    if (in->strict && !in->only_check) {
        return cli_usage("--strict needs --check");
    }
    return !isolates(in) && (in->watchdog != NULL || in->memory != NULL ||
                             in->probation != NULL)
               ? cli_usage(
                     "--watchdog, --memory and --probation need --isolate")
               : EXIT_OK;
}

/* Applies the command-line options on top of the configuration file. */
static ht_err configure(const struct start *in, ht_config_file *file)
{
    const struct cli_given *option;
    const ht_config *node;
    ht_err err = HT_OK;

    for (size_t i = 0; err == HT_OK && (option = cli_given(i)) != NULL; i++) {
        err = ht_config_set(file, option->section, option->name, option->value);
    }
    if (err == HT_OK) {
        err = add_sections(in, file);
    }
    if (err == HT_OK && isolates(in)) {
        err = isolate(in, file);
    }
    return err == HT_OK ? ht_config_node(file, &node) : err;
}

static int run(void *arg)
{
    const struct start *in = arg;
    char path[4096];
    ht_config_file *file = NULL;
    int code = become_init_if_pid1();
    ht_err err;

    if (code != EXIT_OK) {
        return code;
    }
    err = ht_config_load(find_file(in, path, sizeof(path)), parts, &file);
    if (err != HT_OK || configure(in, file) != HT_OK) {
        code = cli_fail("%s; options give settings, too: `hardtack start "
                        "--help`",
                        ht_start_error());
    } else if (!isolates(in) && plugins_load(file) != HT_OK) {
        code = cli_fail("%s", plugins_error());
    } else if (in->only_check) {
        code = start_check(file, in->strict);
    } else {
        err = hti_program_run(file, plugins_stop);
        code = err == HT_OK ? EXIT_OK : cli_fail("%s", ht_start_error());
    }
    ht_config_free(file);
    return code;
}

/* ---- the command -------------------------------------------------------- */

static const ht_setting options[] = {
    {.name = "config",
     .option = "c",
     CLI_OPTION(TEXT, start, file),
     .value = "FILE",
     .help = "The configuration file to read (see hardtack.conf(5))."},
    {.name = "no-config",
     CLI_OPTION(BOOL, start, no_file),
     .help = "Do not read a configuration file."},
    {.name = "check",
     CLI_OPTION(BOOL, start, only_check),
     .help = "Check the settings and the files that they refer to, and then "
             "exit.  This does not open any port, store or database."},
    {.name = "strict",
     CLI_OPTION(BOOL, start, strict),
     .help = "With --check: also fail on a warning, for example about a "
             "setting that has no effect."},
    {.name = "connect",
     CLI_OPTION(LIST, start, connect),
     .value = "ADDRESS",
     .help = "Connect to this peer, like the `address` setting in a [peer] "
             "section (may be repeated)."},
    {.name = "load",
     CLI_OPTION(LIST, start, load),
     .value = "PATH[:ARGS]",
     .help = "Load actors from this shared object (may be repeated)."},
    {.name = "isolate",
     CLI_OPTION(BOOL, start, isolate),
     .help = "Run each plugin in a subprocess named after its file, so that a "
             "crash in the plugin does not end the node."},
    {.name = "watch",
     CLI_OPTION(BOOL, start, watch),
     .help = "Like --isolate, but also upgrade each subprocess whenever the "
             "file that contains its code changes."},
    {.name = "watchdog",
     CLI_OPTION(TEXT, start, watchdog),
     .value = "TIME",
     .help = "With --isolate: the longest that a single callback may run, or "
             "`off`."},
    {.name = "memory",
     CLI_OPTION(TEXT, start, memory),
     .value = "SIZE",
     .help = "With --isolate: the limit on each subprocess's resident memory."},
    {.name = "probation",
     CLI_OPTION(TEXT, start, probation),
     .value = "TIME",
     .help = "With --isolate: the period after an upgrade in which a crash "
             "causes a rollback, or `off`."},
    {.name = NULL}};

const struct command start_commands[] = {
    {.name = "start",
     .help = "Run a node until it receives SIGTERM.  SIGTERM or SIGINT drains "
             "the node, and a second such signal ends it immediately.\n\n"
             "On SIGHUP, the node rereads its configuration file, and applies "
             "any changes to the cookies, certificates, access rules, log "
             "settings and peers.  It also starts, stops or upgrades "
             "subprocesses to match the file.  If the file contains an error, "
             "the node logs the error and keeps its current settings."
             "\vThe log goes to standard error.  The node is ready when it "
             "logs HT-NODE-READY.\n\n"
             "Without --config, the node reads the file named by "
             "$HARDTACK_CONFIG.  If that is not set, it reads the first of "
             "these files that exists: $XDG_CONFIG_HOME/hardtack/hardtack.conf "
             "(by default under ~/.config), then " SYSTEM_CONFIG ".\n\n"
             "Some settings can also be given as command-line options, which "
             "override the file.  See hardtack.conf(5) for the names of these "
             "options.",
     .run = run,
     .check = check,
     .in = &given,
     .options = options,
     .parts = parts},
    {.name = NULL}};
