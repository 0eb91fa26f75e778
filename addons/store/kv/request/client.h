/* SPDX-License-Identifier: Apache-2.0 */
/* client.h - helpers for clients of the key-value store.  They are also linked
 * into the entity library (hardtack/entity.h), which is one such client.  Any
 * thread may call them. */
#ifndef HTI_KV_REQUEST_CLIENT_H
#define HTI_KV_REQUEST_CLIENT_H

#include <hardtack/kv.h>

#include "addons/store/kv/request/messages.h"

/* The name of the default store. */
#define HTI_KV_STORE "kv"
/* The scope of the actor groups through which a store's members are found.  On
 * every node that has a member, the store's local proxy (the front) joins the
 * group named after the store. */
#define HTI_KV_SCOPE "hardtack.kv"
/* The maximum number of members that we look up in HTI_KV_SCOPE.  This is more
 * than a Raft group can have, because every node is a member when the store is
 * in PostgreSQL. */
#define HTI_KV_MEMBERS_MAX 128u
/* A member whose log is a database table registers a second name, which
 * consists of this prefix and the store's name. */
#define HTI_KV_ON_TABLE "hardtack.on-table."
/* The name of the actor that manages a node's global names. */
#define HTI_KV_NAMES "hardtack.names"
/* The help text for the metric of refused requests, which both the front and
 * the member report. */
#define HTI_KV_REFUSED_HELP                                                    \
    "Requests that were refused or failed, for example because a limit was "   \
    "reached or there was no leader."

/* The message that announces a restore.  When a front switches to a store that
 * was restored from a backup, it casts this to its node's entity manager and to
 * the actor for global names, before sending any request to that store.  The
 * arguments are the store's name (a string) and `since` (a uint64_t).
 * Revisions, fencing tokens and leases up to `since` date from before the
 * restore.
 *
 * The cast is lost if the receiver's mailbox is full.  The receiver then finds
 * out about the restore when it loses its lease (member/outdated.h). */
#define HTI_KV_RESTORED "HtKvRestored"

/* A gateway casts this message to its node's front if one of its rules names
 * that front.  From then on, the node is ready only while it can use the store.
 * The sender must be an actor, because a cast without a sender could have come
 * from any node. */
#define HTI_KV_NEEDED "HtKvNeeded"

/* Writes to `ret` the registered name of the store's front, the local actor
 * that forwards requests to the store. */
void hts_kv_front_name(const char *store, char ret[80]);
/* Returns the value of the store's label in metrics.  For the default store
 * this is "", which means that the label is omitted. */
const char *hts_kv_store_label(const char *store);
/* Copies a key's value and metadata to *ret_value.  The caller owns the copy.
 * Can fail with HT_ENOMEM. */
HT_MUSTUSE ht_err hts_kv_value_copy(const KeyValue *kv, ht_kv_value *ret_value);

#endif /* HTI_KV_REQUEST_CLIENT_H */
