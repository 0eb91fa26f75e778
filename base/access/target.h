/* SPDX-License-Identifier: Apache-2.0 */
/* target.h - offers the two steps of ht_target_parse(), the parser of actor
 * addresses, as separate functions.  The first splits the text into its parts.
 * The second checks that a name with a slash has the form TYPE/ID, which
 * addresses an entity.  Between the steps, a caller can look for an ordinary
 * actor that has that very name, slash included.
 *
 * The functions do no I/O and keep no state. */
#ifndef BASE_ACCESS_TARGET_H
#define BASE_ACCESS_TARGET_H

#include <hardtack/base.h>

/* Reads an address as ht_target_parse() does, but takes any slash as a part of
 * the name. */
HT_MUSTUSE const char *hti_target_split(ht_target *ret_target,
                                        const char *text);
/* Returns NULL if the name has no slash or is that of an entity, and otherwise
 * a static string that says what is wrong. */
HT_MUSTUSE const char *hti_target_check_slash(const ht_target *target);
/* Returns the NAME of the text global:NAME, or NULL for any other text. */
const char *hti_target_global(const char *text);

#endif /* BASE_ACCESS_TARGET_H */
