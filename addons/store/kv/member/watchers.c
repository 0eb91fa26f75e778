/* SPDX-License-Identifier: Apache-2.0 */
/* watchers.c - the search trees that index the watchers of a replica of the
 * key-value store.  A watcher is a client's subscription to the changes of
 * keys.  The trees sort the watchers by their next timeout, by id, by the
 * monitor that reports the end of the watching actor, and by watched key.
 * watchers.h describes their use. */
#include "addons/store/kv/member/watchers.h"

/* ---- sort orders --------------------------------------------------------- */

/* Orders filters with exact keys before those with prefixes.  Within each
 * group, the order is descending, so that the prefixes of a key come after the
 * key itself. */
static int compare_keys(const struct hts_kv_filter *a,
                        const struct hts_kv_filter *b)
{
    if (a->by_prefix != b->by_prefix) {
        return a->by_prefix ? 1 : -1;
    }
    return hts_kv_key_compare(b->key, b->len, a->key, a->len);
}

static int compare(enum hts_kv_order by,
                   const struct hts_kv_watcher *a,
                   const struct hts_kv_watcher *b)
{
    int order;

    if (by == HTS_KV_BY_KEY) {
        order = compare_keys(&a->filter, &b->filter);
    } else if (by == HTS_KV_BY_TIME) {
        order = hti_then(0, a->wake_ms, b->wake_ms);
    } else if (by == HTS_KV_BY_MONITOR) {
        order = hti_then(0, a->monitor.id, b->monitor.id);
    } else {
        order = hti_then(0, a->ref.node, b->ref.node);
        order = hti_then(order, a->ref.pid, b->ref.pid);
        order = hti_then(order, a->id, b->id);
        order = hti_then(order, a->call.id, b->call.id);
    }
    return hti_then(order, a->serial, b->serial);
}

static int compare_entries(const struct hts_kv_watcher_entry *a,
                           const struct hts_kv_watcher_entry *b)
{
    return compare(a->order, a->watcher, b->watcher);
}

HTI_TREE(hts_kv_watcher_tree, hts_kv_watcher_entry, link, compare_entries)

static void tree_insert(struct hts_kv_watchers *all,
                        struct hts_kv_watcher *w,
                        enum hts_kv_order order)
{
    w->entries[order].watcher = w;
    w->entries[order].order = order;
    RB_INSERT(hts_kv_watcher_tree, &all->trees[order], &w->entries[order]);
}

static void tree_remove(struct hts_kv_watchers *all,
                        struct hts_kv_watcher *w,
                        enum hts_kv_order order)
{
    RB_REMOVE(hts_kv_watcher_tree, &all->trees[order], &w->entries[order]);
}

struct hts_kv_watcher *
hts_kv_watchers_lower_bound(struct hts_kv_watchers *all,
                            enum hts_kv_order order,
                            const struct hts_kv_watcher *like)
{
    struct hts_kv_watcher_entry *at = RB_ROOT(&all->trees[order]);
    struct hts_kv_watcher *found = NULL;

    while (at != NULL) {
        if (compare(order, like, at->watcher) < 0) {
            found = at->watcher;
            at = RB_LEFT(at, link);
        } else {
            at = RB_RIGHT(at, link);
        }
    }
    return found;
}

struct hts_kv_watcher *hts_kv_watchers_first(struct hts_kv_watchers *all)
{
    return hts_kv_watchers_lower_bound(all, HTS_KV_BY_TIME,
                                       &(struct hts_kv_watcher){});
}

/* ---- the watchers of one actor ------------------------------------------- */

static struct hts_kv_watcher *
first_of(struct hts_kv_watchers *all, enum hts_kv_order order, ht_ref ref)
{
    struct hts_kv_watcher *w = hts_kv_watchers_lower_bound(
        all, order, &(struct hts_kv_watcher){.ref = ref, .id = 1});

    return w != NULL && ht_ref_equal(w->ref, ref) ? w : NULL;
}

size_t hts_kv_watchers_count(struct hts_kv_watchers *all, ht_ref ref)
{
    const struct hts_kv_watcher *first = first_of(all, HTS_KV_BY_ID, ref);

    return first != NULL ? first->actor_watcher_count : 0;
}

static void set_count(struct hts_kv_watchers *all, ht_ref ref, size_t count)
{
    struct hts_kv_watcher *first = first_of(all, HTS_KV_BY_ID, ref);

    if (first != NULL) {
        first->actor_watcher_count = count;
    }
}

void hts_kv_watchers_block(struct hts_kv_watchers *all,
                           struct hts_kv_watcher *w)
{
    w->blocked = true;
    tree_insert(all, w, HTS_KV_BLOCKED);
}

bool hts_kv_watchers_unblock(struct hts_kv_watchers *all, ht_ref ref)
{
    struct hts_kv_watcher *w;
    bool any = false;

    while ((w = first_of(all, HTS_KV_BLOCKED, ref)) != NULL) {
        tree_remove(all, w, HTS_KV_BLOCKED);
        w->blocked = false;
        hts_kv_watchers_wake(all, w);
        any = true;
    }
    return any;
}

/* ---- one watcher --------------------------------------------------------- */

void hts_kv_watchers_init(struct hts_kv_watchers *all)
{
    *all = (struct hts_kv_watchers){};
    TAILQ_INIT(&all->due);
}

void hts_kv_watchers_add(struct hts_kv_watchers *all, struct hts_kv_watcher *w)
{
    size_t others = hts_kv_watchers_count(all, w->ref);

    w->serial = ++all->serial;
    w->wake_ms = UINT64_MAX;
    for (enum hts_kv_order order = 0; order < HTS_KV_BY_KEY; order++) {
        tree_insert(all, w, order);
    }
    all->count++;
    set_count(all, w->ref, others + 1);
    hts_kv_watchers_wake(all, w);
}

void hts_kv_watchers_remove(struct hts_kv_watchers *all,
                            struct hts_kv_watcher *w)
{
    size_t count = hts_kv_watchers_count(all, w->ref);

    hts_kv_watchers_wake(all, w);
    TAILQ_REMOVE(&all->due, w, link);
    for (enum hts_kv_order order = 0; order < HTS_KV_BY_KEY; order++) {
        tree_remove(all, w, order);
    }
    if (w->blocked) {
        tree_remove(all, w, HTS_KV_BLOCKED);
    }
    all->count--;
    set_count(all, w->ref, count - 1);
}

void hts_kv_watchers_wake(struct hts_kv_watchers *all, struct hts_kv_watcher *w)
{
    if (w->current) {
        tree_remove(all, w, HTS_KV_BY_KEY);
        w->current = false;
        w->from = w->from > all->checked ? w->from : all->checked + 1;
    }
    if (!w->due) {
        TAILQ_INSERT_TAIL(&all->due, w, link);
        w->due = true;
    }
}

static void
set_time(struct hts_kv_watchers *all, struct hts_kv_watcher *w, uint64_t ms)
{
    tree_remove(all, w, HTS_KV_BY_TIME);
    w->wake_ms = ms;
    tree_insert(all, w, HTS_KV_BY_TIME);
}

void hts_kv_watchers_sleep(struct hts_kv_watchers *all,
                           struct hts_kv_watcher *w,
                           uint64_t wake_ms)
{
    TAILQ_REMOVE(&all->due, w, link);
    w->due = false;
    w->current = w->from > all->checked;
    if (w->current) {
        tree_insert(all, w, HTS_KV_BY_KEY);
    }
    if (wake_ms < w->wake_ms) {
        set_time(all, w, wake_ms);
    }
}

/* ---- changes ------------------------------------------------------------- */

static uint16_t common_len(const struct hts_kv_filter *a,
                           const struct hts_kv_filter *b)
{
    uint16_t len = 0;

    while (len < a->len && len < b->len && a->key[len] == b->key[len]) {
        len++;
    }
    return len;
}

/* Wakes every watcher that is waiting for a new change and whose key or prefix
 * matches the changed key. */
static void wake_for(struct hts_kv_watchers *all,
                     const struct hts_kv_version *change)
{
    struct hts_kv_watcher like = {
        .filter = {.key = change->bytes, .len = change->key_len}};
    struct hts_kv_watcher *w;

    while ((w = hts_kv_watchers_lower_bound(all, HTS_KV_BY_KEY, &like)) !=
               NULL &&
           compare_keys(&w->filter, &like.filter) == 0) {
        hts_kv_watchers_wake(all, w);
    }
    /* Now find the watchers of the key's prefixes, longest first.  Any matching
     * prefix that we have not visited yet is also a prefix of the filter just
     * found.  Each step can therefore shorten the search key to the part that
     * it shares with that filter. */
    like.filter.by_prefix = true;
    while ((w = hts_kv_watchers_lower_bound(all, HTS_KV_BY_KEY, &like)) !=
           NULL) {
        like.filter.len = common_len(&w->filter, &like.filter);
        if (like.filter.len == w->filter.len) {
            hts_kv_watchers_wake(all, w);
        }
    }
}

/* Wakes the current watchers that are affected by changes after all->checked.
 * If the history does not cover those changes, wakes all of them. */
static void check_changes(struct hts_kv_watchers *all, const struct hts_kv *kv)
{
    const struct hts_kv_watcher_tree *current = &all->trees[HTS_KV_BY_KEY];
    const struct hts_kv_history *history = &kv->history;
    bool gap = all->checked < history->compacted || all->checked > kv->revision;

    while (gap && !RB_EMPTY(current)) {
        hts_kv_watchers_wake(all, RB_ROOT(current)->watcher);
    }
    for (size_t at = hts_kv_history_find(history, all->checked + 1);
         at < history->count && !RB_EMPTY(current); at++) {
        const struct hts_kv_version *change = hts_kv_history_at(history, at);

        all->checked = change->revision - 1;
        wake_for(all, change);
    }
    all->checked = kv->revision;
}

void hts_kv_watchers_check(struct hts_kv_watchers *all,
                           const struct hts_kv *kv,
                           uint64_t now_ms)
{
    struct hts_kv_watcher *w;

    check_changes(all, kv);
    while ((w = hts_kv_watchers_first(all)) != NULL && w->wake_ms <= now_ms) {
        set_time(all, w, UINT64_MAX);
        hts_kv_watchers_wake(all, w);
    }
}
