/* SPDX-License-Identifier: Apache-2.0 */
/* setting.h - parses and prints the values of settings, fills in their
 * defaults, and checks their ranges.  A table of ht_setting
 * (hardtack/program.h) describes the settings.
 *
 * The configuration file, the options of the command line, the checks at
 * start-up and the manual all use these tables.  The functions do no I/O and
 * keep no state. */
#ifndef BASE_REPORT_SETTING_H
#define BASE_REPORT_SETTING_H

#include <hardtack/program.h>

/* The values of an ht_encryption. */
#define HTI_ENCRYPTION_WORDS "cookie tls none"

/* A row of a table of settings that gives a second name to an earlier row.  It
 * has no field, and the manual mentions it in one line.  If .option follows,
 * `hardtack start` accepts that option too.
 *
 *   {HTI_ALIAS("peers", "protocol"), .option = "peers"}, */
#define HTI_SETTING_ALIAS ((ht_setting_type)0x40)
#define HTI_ALIAS(alias, of)                                                   \
    .name = (alias), .type = HTI_SETTING_ALIAS, .words = (of),                 \
    .help = "Another name of " of "."

/* A row of a table of sections.  It says that [alias] means [of] if it contains
 * the setting with.  A real section may have the same name as the alias.
 *
 *   {HTI_SECTION_ALIAS("allow", "claim", "clients")}, */
#define HTI_SECTION_ALIAS(alias, with, of)                                     \
    .name = (alias),                                                           \
    .help = "A section [" alias "] that has the setting " with                 \
            " is read as [" of "].",                                           \
    .settings = (const ht_setting[])                                           \
    {                                                                          \
        {HTI_ALIAS(with, of)},                                                 \
        {                                                                      \
            .name = NULL                                                       \
        }                                                                      \
    }

/* The last row of the settings of each section of Hardtack itself.  It declares
 * that quotes and comments are removed from the section's values, while those
 * of a program's own section are taken literally (node/config/value.h). */
#define HTI_SETTING_END_OF_OWN ((ht_setting_type)0x41)
#define HTI_END_OF_OWN_SECTION .name = NULL, .type = HTI_SETTING_END_OF_OWN

/* Marks a text setting of such a section that is taken literally all the same,
 * because removing its quotes could split a cluster, rename users, or change a
 * program's arguments.  A doubtful value only gets a warning. */
#define HTI_LITERAL .words = "literal"

static inline bool hti_section_is_own(const ht_section *section)
{
    const ht_setting *last = section->settings;

    while (last->name != NULL) {
        last++;
    }
    return last->type == HTI_SETTING_END_OF_OWN;
}

static inline bool hti_setting_is_literal(const ht_setting *setting)
{
    return setting->type == HT_SETTING_TEXT && setting->words != NULL;
}

static inline bool hti_section_is_alias(const ht_section *section)
{
    return section->settings[0].name != NULL &&
           section->settings[0].type == HTI_SETTING_ALIAS;
}

/* Reads a text into the setting's field of base, for all types except
 * HT_SETTING_TEXT and _LIST.  After an error returns false, and expected (len
 * bytes) says what is valid: "a port, 1 to 65535, or any". */
bool hti_setting_read(const ht_setting *setting,
                      const char *text,
                      void *base,
                      char *expected,
                      size_t len);
/* Prints a value in the form that hti_setting_read() reads.  Returns buf. */
const char *hti_setting_print(const ht_setting *setting,
                              uint64_t value,
                              char *buf,
                              size_t len);
/* Describes the setting's values: "TIME", "yes | no".  Returns buf. */
const char *hti_setting_form(const ht_setting *setting, char *buf, size_t len);

/* Replaces fields that are 0 with their defaults, and checks all ranges.
 * settings ends with a NULL name.  size is the size of base; fields beyond it
 * are left alone.  HT_ECONFIG with the reason in why. */
HT_MUSTUSE ht_err hti_settings_fill(const ht_setting *settings,
                                    void *base,
                                    size_t size,
                                    char *why,
                                    size_t why_len);
bool hti_setting_equal(const ht_setting *setting, const void *a, const void *b);
/* Whether all settings have equal values in a and b. */
bool hti_settings_equal(const ht_setting *settings,
                        const void *a,
                        const void *b);

/* Returns the position of a word in a list that is separated by spaces, counted
 * from 1, or 0 if it is not in the list. */
unsigned hti_word(const char *words, const char *text, size_t len);
/* Reads a time on the command line: 500ms, 5s, 2m or 1h, or seconds without a
 * unit, such as 5 or 0.25. */
bool hti_read_ms(const char *text, uint32_t *ret_ms);

#endif /* BASE_REPORT_SETTING_H */
