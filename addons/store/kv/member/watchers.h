/* SPDX-License-Identifier: Apache-2.0 */
/* watchers.h - indexes the watchers of a replica of the key-value store.  A
 * watcher is a client's subscription to the changes of keys.  With these
 * indexes, a changed key, a timeout or an event such as the end of an actor
 * touches only the watchers that it concerns.  These functions neither send
 * messages nor allocate memory.
 *
 * Three words describe the state of a watcher:
 *
 * - It is *due* if it is queued to be served.
 * - It is *current* if it has seen all changes, and waits for a new change.
 * - It is *blocked* if the mailbox of the watching actor is full.
 *
 * Thread: the actor that runs the replica. */
#ifndef HTI_KV_MEMBER_WATCHERS_H
#define HTI_KV_MEMBER_WATCHERS_H

#include <hardtack/actor.h>
#include <sys/queue.h>

#include "addons/store/kv/state/changes.h"

enum hts_kv_order {
    HTS_KV_BY_TIME, /* wake_ms */
    HTS_KV_BY_ID,   /* ref, then id, then call */
    HTS_KV_BY_MONITOR,
    HTS_KV_BY_KEY,  /* only those that are current */
    HTS_KV_BLOCKED, /* only the blocked ones, by ref and id */
    HTS_KV_ORDERS
};

struct hts_kv_watcher_entry {
    RB_ENTRY(hts_kv_watcher_entry) link;
    struct hts_kv_watcher *watcher;
    enum hts_kv_order order;
};

struct hts_kv_watcher {
    /* These belong to watchers.c. */
    struct hts_kv_watcher_entry entries[HTS_KV_ORDERS];
    TAILQ_ENTRY(hts_kv_watcher) link;
    uint64_t serial, wake_ms;
    size_t of_actor; /* how many its actor has; only valid in the first by id */
    bool blocked;    /* its actor's mailbox is full */
    bool due;
    bool current; /* it waits for a change, and `from` is not kept up to date */

    struct hts_kv_filter filter; /* its key follows this struct */
    uint64_t from;               /* the first revision to send next */
    uint64_t told; /* the watcher knows everything before this revision */
    /* For actors. */
    uint64_t id; /* 0: this watcher is a call */
    ht_ref ref;
    ht_monitor_id monitor;
    uint64_t told_ms;
    bool client; /* a gateway's client */
    /* For calls. */
    ht_call call;
    uint64_t until_ms;
    uint32_t limit;
};

struct hts_kv_watchers {
    RB_HEAD(hts_kv_watcher_tree, hts_kv_watcher_entry) trees[HTS_KV_ORDERS];
    TAILQ_HEAD(, hts_kv_watcher) due; /* to be served, the first one next */
    size_t count;
    uint64_t serial;
    uint64_t checked; /* no change up to this revision is for a current one */
};

void hts_kv_watchers_init(struct hts_kv_watchers *all);
/* Adds a watcher, which is due at first.  Its filter, id, ref, call and monitor
 * must not change afterwards. */
void hts_kv_watchers_add(struct hts_kv_watchers *all, struct hts_kv_watcher *w);
void hts_kv_watchers_remove(struct hts_kv_watchers *all,
                            struct hts_kv_watcher *w);

/* Makes each watcher due whose keys have changed or whose wake_ms has come. */
void hts_kv_watchers_check(struct hts_kv_watchers *all,
                           const struct hts_kv *kv,
                           uint64_t now_ms);
/* Makes the watcher due, unless it already is. */
void hts_kv_watchers_wake(struct hts_kv_watchers *all,
                          struct hts_kv_watcher *w);
/* Takes a due watcher that has been served, and makes it due again at wake_ms.
 * If it has seen all revisions that were checked, a change of its keys wakes it
 * earlier. */
void hts_kv_watchers_sleep(struct hts_kv_watchers *all,
                           struct hts_kv_watcher *w,
                           uint64_t wake_ms);
/* Marks the watcher as blocked until hts_kv_watchers_unblock() is called for
 * its actor. */
void hts_kv_watchers_block(struct hts_kv_watchers *all,
                           struct hts_kv_watcher *w);
/* Makes the actor's blocked watchers due, and returns whether it had any. */
bool hts_kv_watchers_unblock(struct hts_kv_watchers *all, ht_ref ref);

/* Returns how many watchers an actor has.  Waiting calls are not counted. */
size_t hts_kv_watchers_count(struct hts_kv_watchers *all, ht_ref ref);
/* Returns the first watcher that does not sort before like in this order, or
 * NULL.  like needs only the fields by which that order sorts. */
struct hts_kv_watcher *hts_kv_watchers_from(struct hts_kv_watchers *all,
                                            enum hts_kv_order order,
                                            const struct hts_kv_watcher *like);
/* Returns the watcher with the earliest wake_ms, or NULL if there is none. */
struct hts_kv_watcher *hts_kv_watchers_first(struct hts_kv_watchers *all);

#endif /* HTI_KV_MEMBER_WATCHERS_H */
