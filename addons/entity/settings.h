/* SPDX-License-Identifier: Apache-2.0 */
/* settings.h - the settings of ht_entity_config, with defaults and ranges. */
#ifndef HTE_SETTINGS_H
#define HTE_SETTINGS_H

#include <hardtack/program.h>

extern const ht_setting hte_settings[];

#endif /* HTE_SETTINGS_H */
