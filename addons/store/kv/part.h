/* SPDX-License-Identifier: Apache-2.0 */
/* part.h - declares the settings by which a configuration file describes a
 * replica of the key-value store. */
#ifndef HTS_KV_PART_H
#define HTS_KV_PART_H

#include <hardtack/kv.h>

/* The settings of an ht_kv_config. */
extern const ht_setting hts_kv_settings[];

/* Whether a member whose log is a table can use it.  Any thread. */
bool hts_kv_table_is_up(const ht_kv *kv);

#endif /* HTS_KV_PART_H */
