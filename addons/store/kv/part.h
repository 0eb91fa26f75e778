/* SPDX-License-Identifier: Apache-2.0 */
/* part.h - declares the settings by which a configuration file describes a
 * replica of the key-value store. */
#ifndef HTS_KV_PART_H
#define HTS_KV_PART_H

#include <hardtack/kv.h>

/* The settings of an ht_kv_config. */
extern const ht_setting hts_kv_settings[];

/* These check a member's settings as a start does, but open no directory and no
 * database.  After an error, ht_raft_start_error() has the reason. */
HT_MUSTUSE ht_err hts_kv_check_config(const ht_kv_config *from);
HT_MUSTUSE ht_err hts_kv_part_check(ht_node *node, const ht_config_file *file);
/* Logs the fields of config that have no effect. */
void hts_kv_warn_of_ignored(ht_node *node, const ht_kv_config *config);

/* Whether a member whose log is a table can use it.  Any thread. */
bool hts_kv_table_is_up(const ht_kv *kv);

/* Implements ht_kv_part.drain.  The member hands over its lead, and goes on
 * serving. */
void hts_kv_drain(ht_kv *kv);

#endif /* HTS_KV_PART_H */
