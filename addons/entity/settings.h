/* SPDX-License-Identifier: Apache-2.0 */
/* settings.h - the table that gives the name, default and range of each field
 * of ht_entity_config.  These are the settings in the [entities] section of a
 * configuration file. */
#ifndef HTE_SETTINGS_H
#define HTE_SETTINGS_H

#include <hardtack/entity.h>
#include <hardtack/program.h>

#include "addons/entity/base/place.h"
#include "base/os/error_message.h"

extern const ht_setting hte_settings[];

/* The end of the error message for a name that hte_is_name() rejects. */
#define HTE_NAME_RULE                                                          \
    "needs 1 to " HTI_TEXT_OF(HTE_TYPE_MAX) " of a-z A-Z 0-9 . _ -"

/* Returns whether `text` is a valid name for a store, a type or a table. */
bool hte_is_name(const char *text);

/* Validates `config` and fills in its defaults.  Returns NULL if it is valid,
 * and otherwise the reason, which may have been written to `why`. */
const char *
hte_settings_resolve(ht_entity_config *config, char *why, size_t why_len);

#endif /* HTE_SETTINGS_H */
