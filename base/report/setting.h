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

/* The configuration keywords for the values of ht_encryption. */
#define HTI_ENCRYPTION_WORDS "cookie tls none"

/* HTI_END_OF_OWN_SECTION terminates the settings table of each of Hardtack's
 * built-in sections.  It indicates that quotes and comments are stripped from
 * the section's values, whereas values in a section defined by the program are
 * taken literally (node/config/value.h). */
#define HTI_SETTING_END_OF_OWN ((ht_setting_type)0x41)
#define HTI_END_OF_OWN_SECTION .name = NULL, .type = HTI_SETTING_END_OF_OWN

/* Marks a text setting whose value is taken literally, although quotes and
 * comments are normally stripped in Hardtack's built-in sections.  Use it where
 * stripping quotes could split a cluster, rename users, or change a program's
 * arguments.  A suspicious value only causes a warning. */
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

/* Parses `text` and stores the value in the setting's field of the struct
 * `base`.  Handles all types except HT_SETTING_TEXT and HT_SETTING_LIST.  On
 * error, returns false and writes a description of the valid values, such as "a
 * port, 1 to 65535, or any", to the `len`-byte buffer `expected`. */
bool hti_setting_read(const ht_setting *setting,
                      const char *text,
                      void *base,
                      char *expected,
                      size_t len);
/* Formats a number with its unit, a file mode, a boolean or an HT_SETTING_WORD
 * value, in the syntax of the configuration file.  Returns `buf`.
 *
 * This is not a complete inverse of hti_setting_read().  It does not support
 * HT_SETTING_WORDS, and it prints the values for "any" and "off" as large
 * numbers, which cannot be read back. */
const char *hti_setting_print(const ht_setting *setting,
                              uint64_t value,
                              char *buf,
                              size_t len);
/* Writes a summary of the setting's syntax, such as "TIME" or "yes | no", to
 * `buf`.  Returns `buf`. */
const char *
hti_setting_syntax(const ht_setting *setting, char *buf, size_t len);

/* Replaces the zero fields of the struct `base` with their defaults, and checks
 * that the others are in range.  The `settings` table ends with a NULL name.
 * `size` is the size of the struct; fields beyond it are ignored.  On error,
 * returns HT_ECONFIG and writes the reason to `why`. */
HT_MUSTUSE ht_err hti_settings_fill(const ht_setting *settings,
                                    void *base,
                                    size_t size,
                                    char *why,
                                    size_t why_len);
bool hti_setting_equal(const ht_setting *setting, const void *a, const void *b);
/* Returns whether every setting has the same value in the structs `a` and
 * `b`. */
bool hti_settings_equal(const ht_setting *settings,
                        const void *a,
                        const void *b);

/* Returns the 1-based position of a word in the space-separated list `words`,
 * ignoring case, or 0 if it is not in the list. */
unsigned hti_word(const char *words, const char *text, size_t len);
/* Parses a duration from the command line.  This is either a number with a unit
 * (500ms, 5s, 2m, 1h) or a plain number of seconds (5, 0.25). */
bool hti_read_ms(const char *text, uint32_t *ret_ms);

#endif /* BASE_REPORT_SETTING_H */
