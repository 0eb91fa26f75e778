/* SPDX-License-Identifier: Apache-2.0 */
/* keys.h - which node, and which of its members of a group, has a key.
 *
 * The answers depend only on the key, the node's name and the set of pids, so
 * all nodes agree.  A change of this arithmetic is a change of the protocol.
 *
 * Thread: any, with the directory lock. */
#ifndef HTI_ACTOR_KEYS_H
#define HTI_ACTOR_KEYS_H

#include "actor/groups.h"

/* The node with the least distance has the key, which is a hash.  A node's
 * chance is proportional to its members (at least 1). */
uint64_t hti_keys_distance(uint64_t key, const char *node, size_t members);

/* An empty index with room for count members, and some more.  Release it with
 * free().  NULL: no memory. */
struct hti_keys *hti_keys_new(size_t count);
/* These two do nothing if *keys is NULL.  They free an index that is full or
 * mostly empty, and set *keys to NULL: the next route makes one that fits. */
void hti_keys_add(struct hti_keys **keys, struct hti_dir_member *m);
void hti_keys_remove(struct hti_keys **keys, const struct hti_dir_member *m);
/* The index must not be empty. */
const struct hti_dir_member *hti_keys_find(const struct hti_keys *keys,
                                           uint64_t key);

#endif /* HTI_ACTOR_KEYS_H */
