/* SPDX-License-Identifier: Apache-2.0 */
/* hardtack/program.h - runs your own program as `hardtack start` runs a node:
 * it reads a configuration file, writes a log, and runs the node until SIGTERM.
 *
 *   static const ht_part mine = {.name = "the calculator", .start = start};
 *   const ht_part *const parts[] = {&mine, &ht_gateway_part, NULL};
 *   ht_config_file *file = NULL;
 *   ht_err err = ht_config_load("calculator.conf", parts, &file);
 *
 *   if (!err)
 *       err = ht_run(file);
 *   if (err)
 *       fprintf(stderr, "calculator: %s\n", ht_start_error());
 *   ht_config_free(file);
 *
 * A *part* is a component that ht_run() starts and stops with the node.
 * Hardtack provides ht_kv_part, ht_entity_part and ht_gateway_part, and you
 * write the parts of your application.  Each part defines its own sections of
 * the configuration file.  hardtack.conf(5) describes the node's sections. */
#ifndef HARDTACK_PROGRAM_H
#define HARDTACK_PROGRAM_H

#include <hardtack/base.h>
#include <hardtack/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- settings ----------------------------------------------------------- */

/** The syntax of a setting's value, and the C type of the field that gets it.
 */
typedef enum ht_setting_type {
    /* A string, stored as const char *.  It is NULL if the setting is
     * absent. */
    HT_SETTING_TEXT = 1,
    /* Strings separated by commas, stored as a const char *const * field that
     * is directly followed by a size_t field for their number. */
    HT_SETTING_LIST,
    /* "yes" or "no", stored as bool. */
    HT_SETTING_BOOL,
    /* A port from 1 to 65535, or "any" for HT_PORT_ANY, stored as int. */
    HT_SETTING_PORT,
    /* A number, stored as uint32_t. */
    HT_SETTING_COUNT,
    /* A size such as 65536, 64KiB or 8MiB, stored as uint32_t in bytes. */
    HT_SETTING_BYTES,
    /* A size such as 65536, 64KiB or 8MiB, stored as uint64_t in bytes. */
    HT_SETTING_BYTES64,
    /* A number, stored as uint64_t. */
    HT_SETTING_COUNT64,
    /* A duration such as 500ms, 5s, 2m or 1h, stored as uint32_t in
     * milliseconds. */
    HT_SETTING_MS,
    /* A duration such as 50us or 1ms, stored as uint32_t in microseconds.
     * "off" is stored as HT_INFINITE. */
    HT_SETTING_US,
    /* File permissions in octal, stored as unsigned. */
    HT_SETTING_MODE,
    /* One keyword from ht_setting.words, stored as an enum.  The first keyword
     * has the value 1. */
    HT_SETTING_WORD,
    /* Several keywords from ht_setting.words, stored as an unsigned bit mask.
     * The keyword at position n of that list, counted from 1, sets the bit 1 <<
     * n. */
    HT_SETTING_WORDS,
    /* A duration as for HT_SETTING_MS, or "off", which is stored as
     * HT_INFINITE. */
    HT_SETTING_MS_OR_OFF,
} ht_setting_type;

/** Describes one setting of a configuration file.  The parser, the range checks
 * and the generated documentation all use this description. */
typedef struct ht_setting {
    const char *name;
    ht_setting_type type;
    /* The offset of the setting's field in its struct, from offsetof(). */
    size_t at;
    /* The default value of a numeric setting, or 0 if the setting has no
     * default. */
    uint64_t standard;
    /* The allowed range of a numeric setting.  If min or max is 0, the limit of
     * the setting's type applies. */
    uint64_t min, max;
    /* The allowed keywords, separated by spaces, such as "cookie tls none". */
    const char *words;
    /* The default value of a string setting. */
    const char *standard_text;
    /* For documentation: text that describes the setting's default, if that
     * default is not a fixed value. */
    const char *otherwise;
    /* For documentation: an example value for a setting without a default. */
    const char *example;
    /* For documentation: a placeholder for a string value, such as "FILE". */
    const char *value;
    /* For documentation: one or more sentences that explain the setting. */
    const char *help;
    /* The name of the matching command-line option of `hardtack start`. */
    const char *option;
    /* If true, the setting must be given whenever its section is present. */
    bool required;
    /* If true, the setting can be changed with SIGHUP while the node runs. */
    bool live;
} ht_setting;

/**
 * Describes a section of a configuration file.  A plain section, [name], may
 * occur once.  A labelled section, [name LABEL], may occur many times.
 */
typedef struct ht_section {
    const char *name;
    const char *help;
    /* The section's settings.  An entry whose name is NULL ends the array. */
    const ht_setting *settings;
    /* For a plain section, [name], size is 0, and the values are stored in the
     * settings struct of the ht_part that defines the section.  For a labelled
     * section, [name LABEL], each occurrence gets its own struct of this size,
     * whose first field is a const char * for the label. */
    size_t size;
    /* How often a labelled section, [name LABEL], may occur in the file. 0
     * means 1024. */
    unsigned max;
} ht_section;

/** A parsed configuration, from ht_config_load(). */
typedef struct ht_config_file ht_config_file;

/**
 * A component of a program that ht_run() starts and stops with the node.  Only
 * the field `name` is required; every other field may be NULL or 0.  The
 * callbacks run in the thread that called ht_run().
 */
typedef struct ht_part {
    /* The name of this component in log and error messages, such as "the
     * gateway". */
    const char *name;
    /* The size of the struct in which this component's settings from the
     * configuration file are stored. */
    size_t size;
    /* The sections of the configuration file that this component defines.  An
     * entry whose name is NULL ends the array. */
    const ht_section *sections;
    /* Starts the component.  The pointer that it stores in *ret_part is passed
     * to the callbacks ready, reload, drain and stop.  If the pointer is NULL,
     * those callbacks are not called. */
    ht_err (*start)(ht_node *node, const ht_config_file *file, void **ret_part);
    /* Returns a message that explains why the start callback has failed. */
    const char *(*start_error)(void);
    /* Returns whether the component is ready to work.  It may write key=value
     * pairs, such as "gateway=8080", to the buffer `text`.  When the whole node
     * is ready, it announces that in one line on the file descriptor given by
     * the setting ready_fd, and these pairs are added to that line. */
    bool (*ready)(void *part, char *text, size_t len);
    /* Applies the configuration after SIGHUP has caused it to be read again. */
    void (*reload)(void *part, const ht_config_file *file);
    /* Hands the component's work over to other nodes during a shutdown.  It
     * runs after the peers have learned that this node is leaving, and before
     * the node waits for its remaining work to finish.  It may block for
     * ht_node_time_left() milliseconds.  A component that would keep the node
     * busy during that wait should stop here and set *part to NULL. */
    void (*drain)(void **part);
    /* Stops the component.  It runs before the node is freed. */
    void (*stop)(void *part);
} ht_part;

/* ---- a configuration file ----------------------------------------------- */

/**
 * Reads a configuration file, and blocks while it does so.  If path is NULL, no
 * file is read, and all settings have their defaults.  The file must belong to
 * the process's user or to root, and no other user may be able to change it.
 * `parts` lists the program's components, which define their own sections of
 * the file.  It is a NULL-terminated array, or NULL, and must stay valid until
 * ht_config_free().
 *
 * In the sections of your own components, a string or list is taken literally,
 * up to a " ;" that begins a comment.  ht_run() logs warnings about doubtful
 * values in Hardtack's sections.
 *
 * Returns HT_OK, HT_ECONFIG for an error in the file, HT_ENOENT, HT_EACCES,
 * HT_EIO or HT_ENOMEM.  ht_start_error() explains the error, with the file name
 * and line number.
 */
HT_API HT_MUSTUSE ht_err ht_config_load(const char *path,
                                        const ht_part *const *parts,
                                        ht_config_file **ret_file);
/**
 * Overrides a setting, for example from a command-line option.  The value takes
 * precedence over the file, even after the file is read again.  section is the
 * text between the brackets, such as "node" or "peer b".  Returns HT_OK,
 * HT_ECONFIG if the setting or its value is invalid, or HT_ENOMEM.
 */
HT_API HT_MUSTUSE ht_err ht_config_set(ht_config_file *file,
                                       const char *section,
                                       const char *name,
                                       const char *value);
/**
 * Returns the struct with the settings that the configuration file gives to
 * `part`, a component of the program.  Returns NULL if that component has no
 * settings struct.  The fields of absent settings are 0.  The struct is valid
 * until ht_config_free().
 */
HT_API const void *ht_config_get(const ht_config_file *file,
                                 const ht_part *part);
/**
 * Iterates over the sections of a configuration file that have the same name
 * and different labels, such as [peer a] and [peer b].  `section` is that name.
 * Pass NULL as `previous` to get the struct with the settings of the first
 * section, and pass the last result to get the next.  Returns NULL after the
 * last section.  The structs are valid until ht_config_free().
 */
HT_API const void *ht_config_next(const ht_config_file *file,
                                  const char *section,
                                  const void *previous);
/**
 * Builds the ht_config for a program that calls ht_node_start() itself instead
 * of ht_run().  *ret_config is valid until ht_config_free().  Do not call
 * ht_config_set() afterwards.  Returns HT_OK, HT_ECONFIG if a required setting
 * is missing, or HT_ENOMEM.
 */
HT_API HT_MUSTUSE ht_err ht_config_node(ht_config_file *file,
                                        const ht_config **ret_config);
/** Frees a configuration and all its structs.  Does nothing for NULL. */
HT_API void ht_config_free(ht_config_file *file);

/* ---- run ---------------------------------------------------------------- */

/**
 * Starts a node and the components (ht_part) that were passed to
 * ht_config_load(), and runs them until SIGTERM or SIGINT arrives.  The node
 * then leaves its cluster in the steps that docs/operations.md describes.  A
 * second signal ends the process at once with status 1.  The process also exits
 * with status 1 if the shutdown exceeds the time limit in the setting `drain`
 * by one second, for example because a handler hangs.  SIGHUP reloads the
 * configuration file.
 *
 * The function installs handlers for those three signals, and makes SIGPIPE
 * harmless.  All four signals are unblocked in the threads that run your code,
 * so child processes react to them as usual; ht_node_start() says which signals
 * stay blocked.  If the program has no handler for a fault such as SIGSEGV, the
 * fault is logged with the actor, its message and a backtrace before the
 * process ends.
 *
 * The function also notifies the service manager when everything is ready
 * (sd_notify(3)), writes the log to stderr, and raises the limit of open files
 * as far as allowed.
 *
 * It blocks until everything has stopped, and a process may have only one
 * ht_run() at a time.  If it returns an error, ht_start_error() explains why
 * the start failed.
 */
HT_API HT_MUSTUSE ht_err ht_run(ht_config_file *file);

/* ---- run without signals ------------------------------------------------ */

/**
 * A node and its components, for a program that handles signals itself, such as
 * the interpreter of another language.  The functions below are the steps of
 * ht_run().  Any thread may call them, but no actor, and only one thread at a
 * time for each ht_program.  A process may have several.
 */
typedef struct hti_program ht_program;

/**
 * Starts a node and the components that were passed to ht_config_load(), as
 * ht_run() does, and returns without waiting for peers.  It installs no signal
 * handler, and the node's threads block the signals that ht_node_start()
 * describes.  The log goes to stderr.  `file` must stay valid until
 * ht_program_stop().  If it returns an error, ht_start_error() explains why.
 */
HT_API HT_MUSTUSE ht_err ht_program_start(ht_config_file *file,
                                          ht_program **ret_program);
/**
 * Gives the log lines of all programs of this process to `log` instead of
 * writing them to stderr.  The setting `level` still applies, and the argument
 * `arg` of the function is NULL.  NULL restores stderr.  Any thread may call
 * it.
 */
HT_API void ht_program_set_log(ht_log_fn log);
/**
 * Returns the program's node, which is valid until ht_program_stop().  Any
 * thread may call this function at any time.
 */
HT_API ht_node *ht_program_node(const ht_program *program);
/**
 * Returns whether the node has tried to reach each of its peers, and all
 * components can work.  Five seconds after the start, it is enough that no
 * component reports a fault.  It does not block, so call it at intervals.
 */
HT_API bool ht_program_is_ready(ht_program *program);
/**
 * Reports that the program is ready: in the log, to the service manager, and as
 * the settings port_file and ready_fd ask.  In a subprocess it tells the
 * parent.  Call it when your actors have been started.  A second call does
 * nothing.  Returns HT_OK, or HT_EIO if the port file cannot be written.
 */
HT_API HT_MUSTUSE ht_err ht_program_announce(ht_program *program);
/**
 * Reads the configuration file again, as ht_run() does after SIGHUP.  If the
 * file has a mistake, nothing changes, and the error is logged and returned.
 */
HT_API ht_err ht_program_reload(ht_program *program);
/**
 * Lets the node leave its cluster and drain, as ht_run() does after SIGTERM.
 * It then stops the components, and frees the node and `program`.  It blocks
 * until every actor has ended, which takes longer than the setting `drain` only
 * if a handler hangs.  Does nothing for NULL.
 */
HT_API void ht_program_stop(ht_program *program);
/**
 * Runs a started program to its end as ht_run() does: it handles the signals,
 * reports when the program is ready, and after SIGTERM or SIGINT stops it as
 * ht_program_stop() does.  Use it instead of ht_run() to start actors in
 * between.  `program` is stopped and freed even if an error is returned, which
 * ht_start_error() explains.
 */
HT_API HT_MUSTUSE ht_err ht_program_run(ht_program *program);

#ifdef __cplusplus
}
#endif

#endif /* HARDTACK_PROGRAM_H */
