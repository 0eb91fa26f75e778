/* SPDX-License-Identifier: Apache-2.0 */
/* value.h - reads the value of a setting in a configuration file.
 *
 * A value can be read in two ways.  The literal reading is all text up to " ;",
 * which begins a comment, without the white space at its ends.  The plain
 * reading is what a user of TOML, YAML or a shell expects: it drops a " #
 * comment", quotes, brackets around a list and invisible characters, and "~/"
 * is the home directory.  The kind of the setting decides which reading is
 * used:
 *
 *   numbers, keywords, names, lists   plain
 *   paths                             plain, unless the literal path exists
 *   a Content-Security-Policy         plain; " ;" in it needs quotes
 *   free text                         literal
 *
 * Free text is any text or list in a section that the application defines, and
 * the few settings of Hardtack itself in which a quote or a # may be part of
 * the value.  The tables declare both (base/report/setting.h).  If the literal
 * reading is used but is probably not what the user meant, the result has a
 * warning.
 *
 * Thread: any.  The file system is consulted only if the two readings of a path
 * differ. */
#ifndef HTI_NODE_CONFIG_VALUE_H
#define HTI_NODE_CONFIG_VALUE_H

#include <hardtack/program.h>

#include "proto/arena.h"

struct hti_config_value {
    const ht_section *section;
    const ht_setting *setting;
    /* All that follows the "=" in its line. */
    const char *text;
    /* The text is from ht_config_set(), so a shell has removed its quotes. */
    bool exact;
    struct hti_arena *memory; /* for the texts that the struct points to */
    /* The result: the reason of an error, or a warning, or "". */
    char note[400];
};

/* Stores the value in the setting's field of base.  Returns HT_OK, HT_ECONFIG
 * or HT_ENOMEM. */
HT_MUSTUSE ht_err hti_config_value_read(struct hti_config_value *value,
                                        void *base);
/* Returns the plain reading of a section's label, if the section is one of
 * Hardtack's, or else the label itself.  It may change the text. */
char *hti_config_label(const ht_section *section, char *label);

#endif /* HTI_NODE_CONFIG_VALUE_H */
