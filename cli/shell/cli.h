/* SPDX-License-Identifier: Apache-2.0 */
/* cli.h - the table of the commands of `hardtack`.  Each command is a struct
 * command with its options, arguments, help text and function.  cli_run()
 * parses the command line by that table, connects to a node if the command
 * needs one, and calls the function. */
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

/* What was given on the command line.  The struct of each command begins with
 * this. */
struct cli {
    const char *command;                          /* "kv get" */
    const char *arguments[CLI_ARGUMENTS_MAX + 1]; /* NULL behind the last */
    size_t count;                                 /* of arguments */
    struct client client;
};

struct command {
    const char *name;
    /* The help text.  The list of commands shows only its first sentence. */
    const char *help;
    bool first_is_default; /* run the first subcommand if none is named */
    /* Subcommands; the last one has a NULL name.  The fields below are then
     * unused. */
    const struct command *commands;

    int (*run)(void *in);   /* returns an exit code */
    int (*check)(void *in); /* runs before it connects; may be NULL */
    void *in;               /* the command's struct, which holds the defaults */
    const char *arguments;  /* "KEY VALUE" */
    size_t least, most;     /* the range of the number of arguments */
    /* The command's options, which describe fields of in.  In each row, name is
     * the long option, and option is its letter, if it has one. */
    const ht_setting *options;
    /* Settings of the configuration file that can be given as options, too. */
    const ht_part *const *parts;
    /* the default timeout; 0 if the command talks to no node */
    uint32_t timeout_ms;
    bool at_argument; /* the argument is the node's address */
    bool opens;       /* it calls client_open() itself */
};

/* Runs the one of the commands that argv names.  Returns an exit code. */
int cli_run(const struct command *const *commands, int argc, char **argv);

/* cli_given() returns the ith setting that was given as an option, or NULL if
 * there are no more. */
struct cli_given {
    const char *section, *name, *value;
};
const struct cli_given *cli_given(size_t i);

/* Rows of options, for tables of settings. */
#define CLI_OPTION(kind, of, field)                                            \
    .type = HT_SETTING_##kind, .at = offsetof(struct of, field)
#define CLI_JSON                                                               \
    {                                                                          \
        .name = "json", .option = "j", CLI_OPTION(BOOL, cli, client.json),     \
        .help = "Print JSON."                                                  \
    }

/* All commands, in tables that end with a NULL name.  The last pointer is NULL.
 */
extern const struct command *const cli_commands[];
extern const struct command start_commands[], cookie_commands[],
    cert_commands[], token_commands[], look_commands[], actors_commands[],
    inspect_commands[], tap_commands[], top_commands[], message_commands[],
    kind_commands[], kv_commands[], backup_commands[], raft_commands[],
    why_commands[], entities_commands[], subprocess_commands[];

/* Print "hardtack: " and a message to stderr, escaped as by say(). */
void cli_error(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* These two macros call cli_error(), and yield the exit code for a failure or
 * for a wrong command line. */
#define cli_fail(...)  (cli_error(__VA_ARGS__), EXIT_FAILED)
#define cli_usage(...) (cli_error(__VA_ARGS__), EXIT_USAGE)

/* Write 256 random bits, in hexadecimal, to a new file that only we can read,
 * or to standard output if path is NULL. */
int cli_make_secret(const char *path);

/* If this is process 1, it returns only in a child, and the first process goes
 * on as its init (init.c).  Returns an exit code. */
int init_if_first(void);

/* Convert the name of an error, such as "HT_EBUSY".  Returns HT_EPROTO if there
 * is no such error. */
ht_err cli_err_named(const char *name);

#endif /* CLI_SHELL_CLI_H */
