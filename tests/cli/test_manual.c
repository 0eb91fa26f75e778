/* SPDX-License-Identifier: Apache-2.0 */
/* The man pages, docs/configuration.md, docs/commands.md and
 * config/hardtack.conf list the settings, commands and options as the tables
 * have them.  With WRITE in the environment, as `make docs` has it, they are
 * written. */
#include "tests/lib/check.h"

#include <ctype.h>
#include <hardtack/entity.h>
#include <hardtack/gateway.h>
#include <hardtack/kv.h>
#include <hardtack/postgres.h>
#include <hardtack/subprocess.h>

#include "base/report/setting.h"
#include "cli/plugins.h"
#include "cli/shell/cli.h"
#include "node/config/file.h"

#define LINE 79

static const ht_part *const parts[] = {
    &hti_node_part, &plugins_part,   &ht_subprocess_part, &ht_gateway_part,
    &ht_kv_part,    &ht_entity_part, &ht_postgres_part,   NULL};

static char *read_all(const char *path)
{
    FILE *in = fopen(path, "re");
    char *text = calloc(1, HTI_CONFIG_BYTES_MAX);

    if (in == NULL) {
        free(text);
        return NULL; /* not run from the top of the tree */
    }
    CHECK(fread(text, 1, HTI_CONFIG_BYTES_MAX - 1, in) > 0);
    (void)fclose(in);
    return text;
}

/* ---- what all say ------------------------------------------------------- */

/* "" if there is none. */
static const char *standard(const ht_setting *s, char *buf, size_t len)
{
    if (s->otherwise != NULL || s->standard_text != NULL) {
        return s->otherwise != NULL ? s->otherwise : s->standard_text;
    }
    return s->standard != 0 || s->type == HT_SETTING_BOOL
               ? hti_setting_print(s, s->standard, buf, len)
               : "";
}

static const char *value(const ht_setting *s, char *buf, size_t len)
{
    return s->example != NULL ? s->example : standard(s, buf, len);
}

/* ---- the sample --------------------------------------------------------- */

/* In lines that begin with "# ". */
static void comment(FILE *out, const char *text)
{
    size_t at = 1;

    fputs("#", out);
    while (*text != '\0') {
        size_t blanks = strspn(text, " ");
        size_t word = strcspn(text + blanks, " ");

        if (at + blanks + word > LINE) {
            fputs("\n#", out);
            at = 1;
        }
        blanks = at == 1 ? 1 : blanks;
        text += strspn(text, " ");
        fprintf(out, "%*s%.*s", (int)blanks, "", (int)word, text);
        at += blanks + word;
        text += word;
    }
    fputs("\n", out);
}

static void sample_section(FILE *out, const ht_section *section, bool needed)
{
    const char *mark = needed ? "" : "#";
    char buf[64], text[300];

    if (section->help != NULL) {
        comment(out, section->help);
    }
    fprintf(out, "%s[%s%s]\n", mark, section->name,
            section->size != 0 ? " example" : "");
    for (const ht_setting *s = section->settings; s->name != NULL; s++) {
        comment(out, s->help);
        if (s->otherwise != NULL) {
            snprintf(text, sizeof(text), "Default: %s.", s->otherwise);
            comment(out, text);
        }
        fprintf(out, "%s%s = %s\n", needed && s->required ? "" : "#", s->name,
                value(s, buf, sizeof(buf)));
    }
}

static void sample(FILE *out)
{
    for (const ht_part *const *part = parts; *part != NULL; part++) {
        for (const ht_section *at = (*part)->sections; at->name != NULL; at++) {
            fputs(at == hti_node_part.sections ? "" : "\n", out);
            sample_section(out, at, *part == &hti_node_part && at->size == 0);
        }
    }
}

/* ---- the man pages ------------------------------------------------------ */

/* Paragraphs with an empty line between them, a sentence a line; what is
 * indented stays as it is. */
static void sentences(FILE *out, const char *text)
{
    bool indented = false;

    for (size_t len; *text != '\0'; text += len) {
        const char *end = strstr(text, ".  ");

        len = strcspn(text, "\n\v");
        if (end != NULL && end < text + len) {
            len = (size_t)(end + 1 - text);
        }
        if (indented != (text[0] == ' ')) {
            indented = !indented;
            fputs(indented ? ".Bd -literal\n" : ".Ed\n", out);
        }
        fprintf(out, "%s%.*s\n", strchr(".'", text[0]) != NULL ? "\\&" : "",
                (int)len, text);
        if (text[len] == '\v' || strncmp(text + len, "\n\n", 2) == 0) {
            fputs(indented ? ".Ed\n.Pp\n" : ".Pp\n", out);
            indented = false;
        }
        len += strspn(text + len, text[len] == ' ' ? " " : "\n\v");
    }
}

/* If a required setting has an exception, its help text says when it is
 * required. */
static bool is_always_required(const ht_setting *s)
{
    return s->required && strcasestr(s->help, "required") == NULL;
}

/* Writes the range of the value as a sentence, followed by `end`. */
static void range(FILE *out, const ht_setting *s, char end)
{
    char buf[64], max[64];

    if (s->min != 0 && s->max != 0) {
        fprintf(out, "Range: %s to %s.%c",
                hti_setting_print(s, s->min, buf, sizeof(buf)),
                hti_setting_print(s, s->max, max, sizeof(max)), end);
    } else if (s->min != 0 || s->max != 0) {
        fprintf(out, "%s: %s.%c", s->min != 0 ? "Minimum" : "Maximum",
                hti_setting_print(s, s->min + s->max, buf, sizeof(buf)), end);
    }
}

/* Writes the default and the range, with `end` after each sentence. */
static void default_and_range(FILE *out, const ht_setting *s, char end)
{
    char buf[64];
    const char *text = standard(s, buf, sizeof(buf));

    if (is_always_required(s)) {
        fprintf(out, "Required.%c", end);
    } else if (text[0] != '\0') {
        fprintf(out, "Default: %s.%c", text, end);
    }
    range(out, s, end);
}

static void manual_value(FILE *out, const ht_setting *s)
{
    sentences(out, s->help);
    default_and_range(out, s, '\n');
}

static void manual_setting(FILE *out, const ht_setting *s)
{
    char form[200];

    fprintf(out, ".It Ic %s No = Ar %s\n", s->name,
            hti_setting_syntax(s, form, sizeof(form)));
    manual_value(out, s);
    if (s->option != NULL) {
        fprintf(out, "Option:\n.Fl -%s .\n", s->option);
    }
    if (s->live) {
        fputs("A change takes effect on\n.Dv SIGHUP .\n", out);
    }
}

static void settings(FILE *out)
{
    for (const ht_part *const *part = parts; *part != NULL; part++) {
        for (const ht_section *at = (*part)->sections; at->name != NULL; at++) {
            fprintf(out, ".Ss [%s%s]\\&\n", at->name,
                    at->size != 0 ? " NAME" : "");
            if (at->help != NULL) {
                sentences(out, at->help);
            }
            fputs(".Bl -tag -width Ds\n", out);
            for (const ht_setting *s = at->settings; s->name != NULL; s++) {
                manual_setting(out, s);
            }
            fputs(".El\n", out);
        }
    }
}

/* "-o, --output FILE" */
static void option(FILE *out, const char *macro, const ht_setting *s)
{
    char form[200];

    fprintf(out, "%s ", macro);
    if (s->option != NULL) {
        fprintf(out, "Fl %s , ", s->option);
    }
    fprintf(out, "Fl -%s", s->name);
    if (s->type != HT_SETTING_BOOL) {
        fprintf(out, " Ar %s", hti_setting_syntax(s, form, sizeof(form)));
    }
    fputs("\n", out);
}

/* Whether a command that stands before c in its table has that option, too. */
static bool explained(const struct command *all,
                      const struct command *c,
                      const ht_setting *option)
{
    for (; all < c; all++) {
        for (const ht_setting *s = all->options; s && s->name; s++) {
            if (strcmp(s->help, option->help) == 0) {
                return true;
            }
        }
    }
    return false;
}

static void options(FILE *out,
                    const ht_setting *s,
                    const struct command *all,
                    const struct command *c)
{
    bool any = false;

    for (; s && s->name; s++) {
        if (!explained(all, c, s)) {
            fputs(any ? "" : ".Bl -tag -width Ds\n", out);
            any = true;
            option(out, ".It", s);
            if (s->type == HT_SETTING_BOOL) {
                sentences(out, s->help);
            } else {
                manual_value(out, s);
            }
        }
    }
    fputs(any ? ".El\n" : "", out);
}

static void
command_list(FILE *out, const char *group, const struct command *all)
{
    fputs(".Bl -tag -width Ds\n", out);
    for (const struct command *c = all; c->name != NULL; c++) {
        fprintf(out, ".It Xo\n.Nm %s%s\n", group, c->name);
        for (const ht_setting *s = c->options; s && s->name; s++) {
            option(out, ".Op", s);
        }
        if (c->arguments != NULL) {
            fprintf(out, ".Ar %s\n", c->arguments);
        }
        fputs(".Xc\n", out);
        sentences(out, c->help);
        options(out, c->options, all, c);
    }
    fputs(".El\n", out);
}

static void commands(FILE *out)
{
    char group[32];

    for (size_t i = 0; cli_commands[i] != NULL; i++) {
        const struct command *table = cli_commands[i];

        fprintf(out, ".Ss %s", table->name);
        for (const struct command *c = table + 1; c->name != NULL; c++) {
            fprintf(out, ", %s", c->name);
        }
        fputs("\n", out);
        if (table->commands != NULL) {
            sentences(out, table->help);
            snprintf(group, sizeof(group), "%s ", table->name);
            command_list(out, group, table->commands);
        } else {
            command_list(out, "", table);
        }
    }
    fputs(".Ss The node to talk to\n", out);
    options(out, client_node_options, NULL, NULL);
    fputs(".Ss Output\n", out);
    options(out, client_output_options, NULL, NULL);
}

/* ---- from mdoc to Markdown ---------------------------------------------- */

/* Writes the arguments of a macro as code, with the punctuation outside. */
static void mdoc_code(FILE *out, const char *prefix, const char *text)
{
    fprintf(out, "`%s", prefix);
    for (; *text != '\0'; text++) {
        if (strncmp(text, " , ", 3) == 0) {
            fputs("`, `", out);
            text += 2;
        } else if (text[strspn(text, " ,.)")] == '\0') {
            break;
        } else if (*text == '\\') {
            fputs(*++text == 'e' ? "\\" : "", out);
        } else {
            fputc(*text, out);
        }
    }
    fputs("`", out);
    for (; *text != '\0'; text++) {
        if (*text != ' ') {
            fputc(*text, out);
        }
    }
}

static void mdoc_macro(FILE *out, const char *line)
{
    char macro[3] = "";
    const char *rest = line + strnlen(line, strlen(".Xx "));

    CHECK(sscanf(line, ".%2s", macro) == 1);
    if (strcmp(macro, "Sh") == 0) {
        fputs("\n## ", out);
        for (const char *at = rest; *at != '\0'; at++) {
            fputc(at == rest ? *at : tolower(*at), out);
        }
        fputs("\n", out);
    } else if (strcmp(macro, "It") == 0) {
        fputs("\n**", out);
        mdoc_code(out, "", rest + strlen("Xx "));
        fputs("**:", out);
    } else if (strcmp(macro, "Fl") == 0) {
        mdoc_code(out, "-", rest);
    } else if (strstr("Cm Dq Dv Ev Ic In Li Pa", macro) != NULL) {
        mdoc_code(out, "", rest);
    } else if (strstr("Bd Ed", macro) != NULL) {
        fputs("```", out);
    } else if (strstr("Bl El Pp", macro) == NULL) {
        fail_msg("mdoc_macro() cannot convert the line \"%s\"", line);
    }
    fputs("\n", out);
}

/* Converts the part of a man page between begin and end.  So the text that
 * comes from no table is written only once, too. */
static void
mdoc_part(FILE *out, const char *path, const char *begin, const char *end)
{
    char *text = read_all(path), *from, *to;

    CHECK(text != NULL);
    from = strstr(text, begin);
    to = strstr(text, end);
    CHECK(from != NULL && to != NULL);
    from += strlen(begin);
    *to = '\0';
    for (const char *line; (line = strsep(&from, "\n")) != NULL;) {
        if (line[0] == '.') {
            mdoc_macro(out, line);
        } else {
            fprintf(out, "%s\n", line);
        }
    }
    free(text);
}

/* ---- the pages in Markdown ---------------------------------------------- */

/* Writes plain text so that Markdown shows it as it is, also in a table.  What
 * stands between backticks is code already. */
static void page_text(FILE *out, const char *text, size_t len)
{
    bool in_code = false;

    for (size_t i = 0; i < len; i++) {
        in_code ^= text[i] == '`';
        if (!in_code && text[i] == '<') {
            fputs("&lt;", out);
        } else if (!in_code && strchr("*|\\", text[i]) != NULL) {
            fprintf(out, "\\%c", text[i]);
        } else {
            fputc(text[i], out);
        }
    }
}

/* Writes the paragraphs of a help text.  Indented lines become a code block. */
static void page_paragraphs(FILE *out, const char *text)
{
    bool in_block = false;

    while (text != NULL && *text != '\0') {
        size_t len = strcspn(text, "\n\v");

        if (text[0] == ' ') {
            fprintf(out, "%s    %.*s\n", in_block ? "" : "\n", (int)len, text);
        } else {
            fputs("\n", out);
            page_text(out, text, len);
            fputs("\n", out);
        }
        in_block = text[0] == ' ';
        text += len + strspn(text + len, "\n\v");
    }
}

/* Writes the cells with the form of the value and with the help text, and
 * leaves the second one open.  A flag is an option without a value. */
static void page_cells(FILE *out, const ht_setting *s, bool is_flag)
{
    char buf[200];
    const char *form = is_flag ? "" : hti_setting_syntax(s, buf, sizeof(buf));

    page_text(out, form, strlen(form));
    fputs(" | ", out);
    page_text(out, s->help, strlen(s->help));
    fputs(" ", out);
}

static void page_setting(FILE *out, const ht_setting *s)
{
    char buf[64];
    const char *text =
        is_always_required(s) ? "(required)" : standard(s, buf, sizeof(buf));

    fprintf(out, "| `%s` | ", s->name);
    page_cells(out, s, false);
    range(out, s, ' ');
    fputs("| ", out);
    page_text(out, text, strlen(text));
    fputs(" | ", out);
    if (s->option != NULL) {
        fprintf(out, "`--%s` ", s->option);
    }
    fprintf(out, "| %s |\n", s->live ? "yes" : "no");
}

static void page_section(FILE *out, const ht_section *section)
{
    fprintf(out, "\n## `[%s%s]`\n", section->name,
            section->size != 0 ? " NAME" : "");
    page_paragraphs(out, section->help);
    fputs("\n| setting | value | meaning | default | option | reload |\n"
          "| --- | --- | --- | --- | --- | --- |\n",
          out);
    for (const ht_setting *s = section->settings; s->name != NULL; s++) {
        page_setting(out, s);
    }
}

static void page_of_settings(FILE *out)
{
    const char *man = "docs/man/hardtack.conf.5";

    /* A man page ends with its example, but this page starts with it. */
    fputs("\n## Examples\n", out);
    mdoc_part(out, man, ".Sh EXAMPLES", "\n.Sh SEE ALSO");
    fputs("\n## Syntax\n", out);
    mdoc_part(out, man, ".Sh DESCRIPTION", "\n.\\\" settings:");
    fputs("\nIn the tables below, the *option* column gives the option of "
          "[`hardtack start`](commands.md#hardtack-start) that overrides the "
          "setting.  The *reload* column says whether a [reload](#reloading) "
          "applies a new value.  For cookie files and most certificates, a "
          "reload picks up new contents, but not a new path.\n",
          out);
    for (const ht_part *const *part = parts; *part != NULL; part++) {
        for (const ht_section *at = (*part)->sections; at->name != NULL; at++) {
            page_section(out, at);
        }
    }
    mdoc_part(out, man, "settings end\n", "\n.Sh EXAMPLES");
}

static void page_options(FILE *out, const ht_setting *s)
{
    if (s == NULL || s->name == NULL) {
        return;
    }
    fputs("\n| option | value | meaning |\n| --- | --- | --- |\n", out);
    for (; s->name != NULL; s++) {
        fputs("| ", out);
        if (s->option != NULL) {
            fprintf(out, "`-%s`, ", s->option);
        }
        fprintf(out, "`--%s` | ", s->name);
        page_cells(out, s, s->type == HT_SETTING_BOOL);
        if (s->type != HT_SETTING_BOOL) {
            default_and_range(out, s, ' ');
        }
        fputs("|\n", out);
    }
}

/* `group` is "", or the name of the command above c with a space after it. */
static void page_command(FILE *out, const char *group, const struct command *c)
{
    fprintf(out, "\n%s hardtack %s%s\n", group[0] != '\0' ? "###" : "##", group,
            c->name);
    if (c->arguments != NULL) {
        fprintf(out, "\n`hardtack %s%s [OPTION...] %s`\n", group, c->name,
                c->arguments);
    }
    page_paragraphs(out, c->help);
    page_options(out, c->options);
}

static void page_of_commands(FILE *out)
{
    char group[32];

    fputs("\n## The node to talk to\n", out);
    page_options(out, client_node_options);
    fputs("\n## Options for output\n", out);
    page_options(out, client_output_options);
    for (size_t i = 0; cli_commands[i] != NULL; i++) {
        for (const struct command *c = cli_commands[i]; c->name != NULL; c++) {
            page_command(out, "", c);
            snprintf(group, sizeof(group), "%s ", c->name);
            for (const struct command *sub = c->commands; sub && sub->name;
                 sub++) {
                page_command(out, group, sub);
            }
        }
    }
    mdoc_part(out, "docs/man/hardtack.1", "commands end\n", "\n.Sh SEE ALSO");
}

/* ---- files -------------------------------------------------------------- */

/* What stands between begin and end (NULL: to the end) is what list writes. */
static void check_file(const char *path,
                       const char *begin,
                       const char *end,
                       void (*list)(FILE *out))
{
    char *text = read_all(path);
    char *want = NULL, *from, *to;
    size_t len;
    FILE *out;

    if (text == NULL) {
        skip();
    }
    from = strstr(text, begin);
    CHECK(from != NULL);
    from += strlen(begin);
    to = end != NULL ? strstr(from, end) : from + strlen(from);
    CHECK(to != NULL);
    out = open_memstream(&want, &len);
    fprintf(out, "%.*s", (int)(from - text), text);
    list(out);
    fputs(to, out);
    (void)fclose(out);
    if (getenv("WRITE") != NULL) {
        out = fopen(path, "we");
        CHECK(out != NULL && fputs(want, out) >= 0 && fclose(out) == 0);
    } else if (strcmp(text, want) != 0) {
        fail_msg("%s is not current: run `make docs`", path);
    }
    free(want);
    free(text);
}

TEST(test_manual)
{
    check_file("docs/man/hardtack.conf.5",
               ".\\\" settings: written by `make docs`\n",
               ".\\\" settings end\n", settings);
    check_file("docs/man/hardtack.1",
               ".\\\" commands: written by `make docs`\n",
               ".\\\" commands end\n", commands);
}

TEST(test_pages)
{
    const char *begin = "<!-- What follows is written by `make docs`. -->\n";

    check_file("docs/configuration.md", begin, NULL, page_of_settings);
    check_file("docs/commands.md", begin, NULL, page_of_commands);
}

TEST(test_sample)
{
    check_file("config/hardtack.conf",
               "# What follows is written by `make docs`.\n\n", NULL, sample);
}

/* The sample as it is, and with every setting taken out of its comment. */
TEST(test_the_sample_is_right)
{
    char *text = read_all("config/hardtack.conf");
    const ht_config *node;
    ht_config_file *file;

    if (text == NULL) {
        skip();
    }
    CHECK_OK(hti_config_new("sample", parts + 1, &file));
    if (hti_config_parse(file, text, strlen(text)) != HT_OK ||
        ht_config_node(file, &node) != HT_OK) {
        fail_msg("%s", ht_start_error());
    }
    ht_config_free(file);
    for (char *line = text; line != NULL; line = strchr(line, '\n')) {
        line += *line == '\n';
        if (line[0] == '#' && (islower(line[1]) || line[1] == '[')) {
            line[0] = ' ';
        }
    }
    CHECK_OK(hti_config_new("sample", parts + 1, &file));
    if (hti_config_parse(file, text, strlen(text)) != HT_OK ||
        ht_config_node(file, &node) != HT_OK) {
        fail_msg("%s", ht_start_error());
    }
    ht_config_free(file);
    free(text);
}

CHECK_MAIN(NULL, NULL)
