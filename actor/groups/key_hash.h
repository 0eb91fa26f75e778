/* SPDX-License-Identifier: Apache-2.0 */
/* key_hash.h - a consistent-hashing index, used to route a message by key to
 * one member of a process group.  The index maps each key to one of its
 * entries.  An index holds either the nodes that have members in the group, or
 * the group's members on one node.
 *
 * The result depends only on the key and the ids of the entries, so all nodes
 * agree on it.  Any change to the arithmetic is therefore a protocol change.
 *
 * Thread: any that holds the directory lock (directory.h). */
#ifndef HTI_ACTOR_GROUPS_KEY_HASH_H
#define HTI_ACTOR_GROUPS_KEY_HASH_H

#include <stddef.h>
#include <stdint.h>

/* Returns an empty index with room for at least `count` entries, or NULL if out
 * of memory.  Release it with free(). */
struct hti_keys *hti_keys_new(size_t count);
/* These add and remove an entry.  hti_keys_add() returns the entry's position,
 * which hti_keys_remove() takes as `place`.  Both do nothing if *keys is NULL.
 * If the index is full or mostly empty, they free it and set *keys to NULL, so
 * that the next lookup rebuilds it at the right size. */
uint32_t hti_keys_add(struct hti_keys **keys, uint64_t id, void *owner);
void hti_keys_remove(struct hti_keys **keys, uint32_t place);
/* Returns the position of an entry, which must be in the index. */
uint32_t
hti_keys_place(const struct hti_keys *keys, uint64_t id, const void *owner);
bool hti_keys_is_empty(const struct hti_keys *keys);
/* Returns the owner of the entry that `key` maps to.  The key must already be
 * hashed, and the index must not be empty. */
void *hti_keys_find(const struct hti_keys *keys, uint64_t key, unsigned probes);

#endif /* HTI_ACTOR_GROUPS_KEY_HASH_H */
