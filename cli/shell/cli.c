/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/shell/cli.h"

#include <argp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/report/setting.h"
#include "cli/shell/suggest.h"
#include "node/config/table.h"

#define OPTIONS_MAX  128
#define OPTION_FIRST 0x500
#define TEXTS_BYTES  16384

/* ---- options ------------------------------------------------------------ */

/* The current command's options, in argp's format.  sources[i] records the
 * setting that options[i] was generated from. */
static struct argp_option options[OPTIONS_MAX + 1];
static struct {
    const ht_section *section; /* configuration file section, or NULL */
    /* The option's setting.  If `section` is NULL, it describes a field of
     * `base`. */
    const ht_setting *setting;
    void *base;
} sources[OPTIONS_MAX];
static size_t options_count;

static struct cli_given *given; /* settings given as options; never freed */
static size_t given_count;

const struct cli_given *cli_given(size_t i)
{
    return i < given_count ? &given[i] : NULL;
}

/* An arena for the options' generated help strings.  Format a string at
 * next_text(), and then call keep_text() to retain it. */
static char texts[TEXTS_BYTES];
static size_t texts_len;

static char *next_text(size_t *ret_len)
{
    *ret_len = sizeof(texts) - texts_len;
    return texts + texts_len;
}

static const char *keep_text(const char *text)
{
    texts_len += strlen(text) + 1;
    return text;
}

/* Returns the length of the first sentence of `text`, excluding the period. */
static int first_sentence_len(const char *text)
{
    int len = 0;

    while (text[len] != '\0' &&
           (text[len] != '.' || strchr(" \v", text[len + 1]) == NULL)) {
        len++;
    }
    return len;
}

/* Builds an option's help string from the first sentence of the setting's help,
 * followed by its default value. */
static const char *describe(const ht_setting *setting)
{
    const char *standard = setting->otherwise != NULL ? setting->otherwise
                                                      : setting->standard_text;
    char number[32];
    size_t len;
    char *text = next_text(&len);

    if (setting->standard != 0) {
        standard = hti_setting_print(setting, setting->standard, number,
                                     sizeof(number));
    }
    (void)snprintf(text, len, "%.*s%s%s%s", first_sentence_len(setting->help),
                   setting->help, standard != NULL ? " (default: " : "",
                   standard != NULL ? standard : "",
                   standard != NULL ? ")" : "");
    return keep_text(text);
}

static void add_option(const struct argp_option *option,
                       const ht_section *section,
                       const ht_setting *setting,
                       void *base)
{
    if (options_count < OPTIONS_MAX) {
        sources[options_count].section = section;
        sources[options_count].setting = setting;
        sources[options_count].base = base;
        options[options_count++] = *option;
    }
}

/* Adds a group of options under an optional heading.  If `section` is NULL,
 * `settings` describes the command's own options, which are fields of `base`.
 * Otherwise it describes that section of the configuration file, and only
 * settings that have an option name are added. */
static void add_options(const char *heading,
                        const ht_section *section,
                        const ht_setting *settings,
                        void *base)
{
    static int group;
    bool first = true;

    group++;
    for (const ht_setting *at = settings; at != NULL && at->name != NULL;
         at++) {
        struct argp_option option = {.name = at->name, .group = group};
        size_t len;
        char *form = next_text(&len);

        if (section != NULL && at->option == NULL) {
            continue;
        }
        if (first && heading != NULL) {
            add_option(&(struct argp_option){.doc = heading, .group = group},
                       NULL, NULL, NULL);
        }
        first = false;
        option.key = OPTION_FIRST + (int)options_count;
        if (section != NULL) {
            option.name = at->option;
        } else if (at->option != NULL) {
            option.key = (unsigned char)at->option[0];
        }
        if (at->type != HT_SETTING_BOOL) {
            option.arg = keep_text(hti_setting_syntax(at, form, len));
        }
        option.doc = describe(at);
        add_option(&option, section, at, base);
    }
}

static void add_parts(const ht_part *const *parts)
{
    for (const ht_part *part = &hti_node_part; part != NULL; part = *parts++) {
        for (const ht_section *at = part->sections;
             at != NULL && at->name != NULL; at++) {
            size_t len;
            char *heading = next_text(&len);

            (void)snprintf(heading, len, "Settings of [%s]:", at->name);
            add_options(keep_text(heading), at, at->settings, NULL);
        }
    }
}

/* ---- parsing ------------------------------------------------------------ */

/* Appends `text` to a field of type HT_SETTING_LIST.  The first call allocates
 * space for `most` entries.  Returns false if out of memory. */
static bool append(void *field, const char *text, size_t most)
{
    const char **list;
    size_t count;

    memcpy(&list, field, sizeof(list));
    memcpy(&count, (char *)field + sizeof(list), sizeof(count));
    if (count == 0) {
        list = calloc(most, sizeof(*list)); /* never freed */
    }
    if (list == NULL) {
        return false;
    }
    list[count++] = text;
    memcpy(field, &list, sizeof(list));
    memcpy((char *)field + sizeof(list), &count, sizeof(count));
    return true;
}

/* Returns whether `text` is "0" for a count that defaults to 0 anyway.  The
 * caller can then skip parsing the option, since it would change nothing. */
static bool
is_default_zero(const ht_setting *setting, const char *text, const void *base)
{
    static const uint64_t zero;
    size_t size = setting->type == HT_SETTING_COUNT     ? sizeof(uint32_t)
                  : setting->type == HT_SETTING_COUNT64 ? sizeof(uint64_t)
                                                        : 0;

    return size > 0 && setting->standard == 0 && setting->min == 0 &&
           strcmp(text, "0") == 0 &&
           memcmp((const char *)base + setting->at, &zero, size) == 0;
}

/* Parses the value of a command's option, for any type other than text or list.
 * Unlike in the configuration file, a duration may omit its unit, in which case
 * it is in seconds. */
static void parse_value(const ht_setting *setting,
                        const char *value,
                        void *base,
                        struct argp_state *state)
{
    const char *text = value;
    char with_unit[16], expected[256];
    uint32_t ms;

    if (setting->type == HT_SETTING_MS && hti_read_ms(value, &ms)) {
        (void)snprintf(with_unit, sizeof(with_unit), "%ums", ms);
        text = with_unit;
    }
    if (!is_default_zero(setting, text, base) &&
        !hti_setting_read(setting, text, base, expected, sizeof(expected))) {
        argp_error(state, "--%s %s: expected %s", setting->name, value,
                   expected);
    }
}

static void apply_option(size_t i, char *arg, struct argp_state *state)
{
    const ht_setting *setting = sources[i].setting;
    const char *value = arg != NULL ? arg : "yes";
    char *field = sources[i].base;
    /* An upper bound on the number of list values or settings given, since each
     * element of argv holds at most one. */
    size_t most = (size_t)state->argc;

    if (sources[i].section != NULL) {
        if (given == NULL && (given = calloc(most, sizeof(*given))) == NULL) {
            argp_error(state, "%s", ht_strerror(HT_ENOMEM));
            return;
        }
        given[given_count++] =
            (struct cli_given){sources[i].section->name, setting->name, value};
        return;
    }
    field += setting->at;
    if (setting->type == HT_SETTING_TEXT) {
        memcpy(field, &value, sizeof(value));
    } else if (setting->type == HT_SETTING_LIST) {
        if (!append(field, value, most)) {
            argp_error(state, "%s", ht_strerror(HT_ENOMEM));
        }
    } else {
        parse_value(setting, value, sources[i].base, state);
    }
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
    const struct command *command = state->input;
    struct cli *in = command->in;

    if (key == ARGP_KEY_ARG) {
        if (in->count == command->most) {
            argp_error(state, "\"%s\" is an argument too many", arg);
        }
        in->arguments[in->count++] = arg;
        return 0;
    }
    if (key == ARGP_KEY_END && in->count < command->least) {
        argp_error(state, "%s is missing", command->arguments);
    }
    for (size_t i = 0; i < options_count; i++) {
        if (options[i].key == key && sources[i].setting != NULL) {
            apply_option(i, arg, state);
            return 0;
        }
    }
    return ARGP_ERR_UNKNOWN;
}

/* Parses a command's options and arguments, connects to the node if necessary,
 * and runs the command.  Returns an exit code. */
static int run(const struct command *command, int argc, char **argv)
{
    const struct argp argp = {
        options, parse, command->arguments, command->help, NULL, NULL, NULL};
    struct cli *in = command->in;
    int code;

    in->command = argv[0] + strlen("hardtack ");
    in->client.timeout_ms = command->timeout_ms;
    add_options(NULL, NULL, command->options, in);
    if (command->timeout_ms != 0) {
        add_options("The node to talk to:", NULL, client_node_options, in);
        add_options("Output:", NULL, client_output_options, in);
    }
    if (command->parts != NULL) {
        add_parts(command->parts);
    }
    if (argp_parse(&argp, argc, argv, 0, NULL, (void *)command) != 0) {
        return EXIT_USAGE;
    }
    if (command->at_argument && in->count > 0) {
        in->client.address = in->arguments[0];
    }
    code = command->check != NULL ? command->check(in) : EXIT_OK;
    if (code != EXIT_OK || command->timeout_ms == 0 || command->opens) {
        return code != EXIT_OK ? code : command->run(in);
    }
    code = client_open(&in->client);
    if (code == EXIT_OK) {
        code = command->run(in);
        client_close(&in->client);
    }
    return code;
}

/* ---- selecting the command ----------------------------------------------- */

static const struct command *find_command(const struct command *const *tables,
                                          const char *name)
{
    for (; *tables != NULL; tables++) {
        for (const struct command *at = *tables; at->name != NULL; at++) {
            if (strcmp(at->name, name) == 0) {
                return at;
            }
        }
    }
    return NULL;
}

static void
print_help(const struct command *const *tables, const char *program, FILE *out)
{
    fprintf(out, "usage: %s COMMAND [OPTION...] [ARGUMENT...]\n\n", program);
    for (; *tables != NULL; tables++) {
        for (const struct command *at = *tables; at->name != NULL; at++) {
            fprintf(out, "  %-12s %.*s\n", at->name,
                    first_sentence_len(at->help), at->help);
        }
    }
    fprintf(out,
            "\n`%s COMMAND --help` explains a command; `man hardtack` all of "
            "them.\n",
            program);
}

static bool asks_for_help(const char *word)
{
    return strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0 ||
           strcmp(word, "-?") == 0 || strcmp(word, "help") == 0;
}

static int no_such_command(const struct command *const *tables,
                           const char *program,
                           const char *typed)
{
    const struct command *meant = cli_suggest(tables, typed);

    if (meant != NULL) {
        return cli_usage("there is no command \"%s\"; did you mean `%s %s`?",
                         typed, program, meant->name);
    }
    return cli_usage("there is no command \"%s\"; `%s --help` lists them",
                     typed, program);
}

/* Rewrites "help kv get" as "kv get --help", dropping any options that follow
 * the command names.  Returns the new argc. */
static int move_help_after_names(int argc, char **argv)
{
    static char help[] = "--help";
    int at = 1;

    for (; at + 1 < argc && argv[at + 1][0] != '-'; at++) {
        argv[at] = argv[at + 1];
    }
    argv[at] = help;
    argv[at + 1] = NULL;
    return at + 1;
}

/* Looks up argv[1] in `tables` and runs that command, recursing if it has
 * subcommands.  Returns an exit code. */
static int dispatch(const struct command *const *tables, int argc, char **argv)
{
    static char name[64] = "hardtack";
    const struct command *command;

    if (argc < 2) {
        print_help(tables, name, stderr);
        return EXIT_USAGE;
    }
    if (strcmp(argv[1], "help") == 0) {
        argc = move_help_after_names(argc, argv);
    }
    if (asks_for_help(argv[1])) {
        print_help(tables, name, stdout);
        return EXIT_OK;
    }
    command = find_command(tables, argv[1]);
    if (command == NULL) {
        return no_such_command(tables, name, argv[1]);
    }
    (void)snprintf(name + strlen(name), sizeof(name) - strlen(name), " %s",
                   command->name);
    argv[1] = name;
    if (command->first_is_default &&
        (argc == 2 || (argv[2][0] == '-' && !asks_for_help(argv[2])))) {
        command = command->commands;
    }
    return command->commands != NULL
               ? dispatch(
                     (const struct command *const[]){command->commands, NULL},
                     argc - 1, argv + 1)
               : run(command, argc - 1, argv + 1);
}

int cli_run(const struct command *const *commands, int argc, char **argv)
{
    return dispatch(commands, argc, argv);
}
