/* SPDX-License-Identifier: Apache-2.0 */
/* client.h - helpers for the clients of a key-value store.  They are also
 * linked into the library for entities (hardtack/entity.h), which is such a
 * client.  Any thread may call them. */
#ifndef HTI_KV_REQUEST_CLIENT_H
#define HTI_KV_REQUEST_CLIENT_H

#include <hardtack/kv.h>

#include "addons/store/kv/request/messages.h"

/* The name of the default store. */
#define HTI_KV_STORE "kv"
/* The front of each node that has a member joins a group in this scope. */
#define HTI_KV_SCOPE "hardtack.kv"
/* At most so many of that group are considered.  On PostgreSQL every node is a
 * member, so this is more than a Raft group can have. */
#define HTI_KV_MEMBERS_MAX 128u
/* A member whose log is a table has this prefix and its store as a name too. */
#define HTI_KV_ON_TABLE "hardtack.on-table."
/* The actor that manages a node's global names. */
#define HTI_KV_NAMES "hardtack.names"
/* The help text of a metric that both the front and the member count. */
#define HTI_KV_REFUSED_HELP "Requests refused, at a limit or without a leader."

/* When a front changes to a store that was restored from a backup, and before
 * it sends a request there, it casts this to its node's entity manager and
 * actor for global names.  The arguments are the store's name (a string) and
 * `since` (a uint64_t).  The revisions, fencing tokens and leases up to `since`
 * are from before the restore.  The cast is lost at a full mailbox; the
 * receiver then learns of the restore by losing its lease (member/outdated.h).
 */
#define HTI_KV_RESTORED "HtKvRestored"

/* A gateway casts this to its node's front if one of its rules names the front.
 * The node is then ready only while it can use the store.  The sender must be
 * an actor, because a cast without a sender may have come from any node. */
#define HTI_KV_NEEDED "HtKvNeeded"

/* Writes the registered name of the store's front to ret. */
void hts_kv_front_name(const char *store, char ret[80]);
/* Returns the store's label in metrics.  It is "" for the default store, which
 * means that there is no label. */
const char *hts_kv_store_label(const char *store);
/* Copies a key's value into memory that the caller owns.  Fails with HT_ENOMEM.
 */
HT_MUSTUSE ht_err hts_kv_value_copy(const KeyValue *kv, ht_kv_value *ret_value);

#endif /* HTI_KV_REQUEST_CLIENT_H */
