/* SPDX-License-Identifier: Apache-2.0 */
/* cli.h - the command table of `hardtack`.  Each command is described by a
 * struct command, which holds its options, arguments, help text and function.
 * cli_run() uses the table to parse the command line, connects to a node if the
 * command needs one, and calls the function. */
#ifndef CLI_SHELL_CLI_H
#define CLI_SHELL_CLI_H

#include <hardtack/program.h>

#include "cli/shell/client.h"

enum {
    EXIT_OK = 0,
    EXIT_FAILED = 1,
    EXIT_USAGE = 2,
};

#define CLI_ARGUMENTS_MAX 3

/* The parsed command line.  Each command's own options struct has this as its
 * first member. */
struct cli {
    const char *command;                          /* such as "kv get" */
    const char *arguments[CLI_ARGUMENTS_MAX + 1]; /* NULL-terminated */
    size_t count;                                 /* number of arguments */
    struct client client;
};

/* Describes a command, or a group of subcommands. */
struct command {
    const char *name;
    /* The help text.  The list of commands shows only its first sentence. */
    const char *help;
    bool first_is_default; /* run the first subcommand if none is named */
    /* The subcommands, terminated by an entry with a NULL name.  If this is
     * set, the fields below are unused. */
    const struct command *commands;

    int (*run)(void *in);   /* returns an exit code */
    int (*check)(void *in); /* validates options before connecting, or NULL */
    void *in; /* the command's options struct, initialized with the defaults */
    const char *arguments; /* the usage text, such as "KEY VALUE" */
    size_t least, most;    /* minimum and maximum number of arguments */
    /* The command's options, each of which describes a field of `in`.  In each
     * entry, `name` is the long option, and `option` is the one-letter short
     * option, if any. */
    const ht_setting *options;
    /* The components whose configuration file settings can also be given as
     * options. */
    const ht_part *const *parts;
    /* The default timeout, or 0 if the command does not connect to a node. */
    uint32_t timeout_ms;
    bool at_argument; /* the first argument is the node's address */
    bool opens;       /* run() calls client_open() itself */
};

/* Runs the command that `argv` selects from `commands`.  Returns an exit
 * code. */
int cli_run(const struct command *const *commands, int argc, char **argv);

/* A configuration file setting that was given as a command-line option.
 * cli_given() returns the one at index `i`, or NULL if there are no more. */
struct cli_given {
    const char *section, *name, *value;
};
const struct cli_given *cli_given(size_t i);

/* Helpers for option tables.  CLI_OPTION() gives an option its type and binds
 * it to a struct field.  CLI_JSON is the complete entry for --json. */
#define CLI_OPTION(kind, of, field)                                            \
    .type = HT_SETTING_##kind, .at = offsetof(struct of, field)
#define CLI_JSON                                                               \
    {.name = "json",                                                           \
     .option = "j",                                                            \
     CLI_OPTION(BOOL, cli, client.json),                                       \
     .help = "Print JSON."}

/* The NULL-terminated list of all command tables.  Each table ends with an
 * entry whose name is NULL. */
extern const struct command *const cli_commands[];
extern const struct command start_commands[], cookie_commands[],
    cert_commands[], token_commands[], look_commands[], actors_commands[],
    inspect_commands[], tap_commands[], top_commands[], message_commands[],
    kind_commands[], kv_commands[], backup_commands[], raft_commands[],
    why_commands[], entities_commands[], jobs_commands[], subprocess_commands[];

/* Prints "hardtack: " and a message to stderr, escaping it as say() does. */
void cli_error(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* These two macros call cli_error(), and evaluate to the exit code for a
 * failure and for a usage error, respectively. */
#define cli_fail(...)  (cli_error(__VA_ARGS__), EXIT_FAILED)
#define cli_usage(...) (cli_error(__VA_ARGS__), EXIT_USAGE)

/* Generates a 256-bit random secret and writes it, in hexadecimal, to a new
 * file that only its owner can read.  If `path` is NULL, writes it to standard
 * output instead.  Returns an exit code. */
int cli_make_secret(const char *path);

/* Forks if this process is PID 1, and otherwise does nothing.  After the fork,
 * only the child returns, while the parent stays behind as the init process
 * (init.c).  Returns an exit code. */
int become_init_if_pid1(void);

/* Converts an error name, such as "HT_EBUSY", to its code.  Returns HT_OK for
 * an empty string, and HT_EPROTO for an unknown name. */
ht_err cli_err_from_name(const char *name);

#endif /* CLI_SHELL_CLI_H */
