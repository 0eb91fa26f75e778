/* SPDX-License-Identifier: Apache-2.0 */
/* name_record.h - the key and the record that a global name has in the store.
 *
 * Thread: any. */
#ifndef HTI_KV_CLIENT_NAME_RECORD_H
#define HTI_KV_CLIENT_NAME_RECORD_H

#include <hardtack/kv.h>

#include "addons/store/kv/request/messages.h"

/* The runners of a singleton compete for the singleton's name with this suffix.
 * The store has such names, and nodes of all releases must use the same. */
#define HTI_KV_RUNNER_SUFFIX "#keeper"

#define HTI_KV_NAME_KEY_SIZE 300

typedef Hardtack__Kv__NameRecord NameRecord;

bool hts_kv_global_name_valid(const char *name, size_t max);
void hts_kv_name_key(const char *name, char ret[HTI_KV_NAME_KEY_SIZE]);
bool hts_kv_name_is_of_runner(const char *text);
/* Reads the field `actor` of a record or a request, and returns false if it is
 * malformed. */
bool hts_kv_name_read_actor(ht_node *node,
                            ProtobufCBinaryData bytes,
                            ht_ref *ret_ref);
/* Returns whether a process of this node has ended without releasing the name.
 */
bool hts_kv_name_is_abandoned(ht_node *node, const NameRecord *record);

#endif /* HTI_KV_CLIENT_NAME_RECORD_H */
