/* SPDX-License-Identifier: Apache-2.0 */
#include "node/inspect/top.h"

#include <string.h>
#include <sys/param.h>

#include "actor/call/shed.h"
#include "actor/sched/busy.h"
#include "actor/supervise/health.h"

typedef Hardtack__Inspect__ListReply ListReply;
typedef Hardtack__Inspect__Row Row;

/* ---- rankings ----------------------------------------------------------- */

/* A top-N list, sorted by `amount` in descending order.  A key is a pid or a
 * row index. */
struct leaders {
    size_t count;
    struct leader {
        uint64_t amount, key;
    } list[HTI_TOP_MAX];
};

/* Two top-N lists of up to `max` entries: one for all actors, and one for
 * *ordinary* (non-system) actors. */
struct ranking {
    size_t max;
    struct leaders all, ordinary;
};

/* Inserts `key` into a top-N list if its amount is nonzero and large enough,
 * evicting the last entry if the list is full. */
static void
insert_leader(struct leaders *l, size_t max, uint64_t amount, uint64_t key)
{
    size_t at;

    if (amount <= (l->count < max ? 0 : l->list[max - 1].amount)) {
        return;
    }
    l->count += l->count < max;
    for (at = l->count - 1; at > 0 && amount > l->list[at - 1].amount; at--) {
        l->list[at] = l->list[at - 1];
    }
    l->list[at] = (struct leader){amount, key};
}

static void
rank(struct ranking *r, uint64_t amount, uint64_t key, bool is_ordinary)
{
    insert_leader(&r->all, r->max, amount, key);
    if (is_ordinary) {
        insert_leader(&r->ordinary, r->max, amount, key);
    }
}

/* Merges the ranking's two lists into `keys`, without duplicates.  Returns the
 * number of keys. */
static size_t keys_of(const struct ranking *r, uint64_t keys[2 * HTI_TOP_MAX])
{
    size_t count = 0, ordinary = 0;

    /* The ordinary actors that appear in `all` form a prefix of r->ordinary, so
     * count them in order to skip them below. */
    for (; count < r->all.count; count++) {
        keys[count] = r->all.list[count].key;
        ordinary += ordinary < r->ordinary.count &&
                    r->ordinary.list[ordinary].key == keys[count];
    }
    while (ordinary < r->ordinary.count) {
        keys[count++] = r->ordinary.list[ordinary++].key;
    }
    return count;
}

/* The categories of trouble, in increasing order of rank.  Counts from
 * different categories are not comparable, so we rank by category first.
 * Otherwise overloaded actors would crowd out the supervisors. */
enum trouble_class { OVERLOADED, SUPERVISING, GIVEN_UP };

static uint64_t weight_of(enum trouble_class trouble_class, uint64_t count)
{
    return count > 0 ? (uint64_t)trouble_class << 32 | MIN(count, UINT32_MAX)
                     : 0;
}

/* ---- ranking the actors of this process ---------------------------------- */

struct scan {
    struct hti_rows *rows;
    ListReply *page;
    struct ranking by[HTI_ORDERS];
};

static void rank_busy(uint64_t pid, uint32_t percent, void *arg)
{
    struct scan *scan = arg;

    if (hti_rows_may_list(scan->rows->node, pid)) {
        rank(&scan->by[HTI_BY_BUSY], percent, pid,
             !hti_actor_is_internal(scan->rows->node, pid));
    }
}

static uint64_t trouble_of(ht_node *node, uint64_t pid, bool has_shed)
{
    struct hti_supervisor_health h;

    if (hti_supervisor_health(node, pid, &h)) {
        return weight_of(SUPERVISING, h.recent_restarts + h.held + h.waiting);
    }
    return has_shed ? weight_of(OVERLOADED, hti_shed_of(node, pid)) : 0;
}

/* Ranks all actors in this process.  Building a full row takes several locks,
 * so this reads only the numbers needed for ranking. */
static void rank_actors(struct scan *scan)
{
    ht_node *node = scan->rows->node;
    bool has_shed = hti_shed_is_recent(node);
    ht_actor_info info = {};

    while (hti_rt_actor_next(node, &info)) {
        uint64_t pid = info.ref.pid;
        bool is_ordinary = !hti_actor_is_internal(node, pid);

        if (!hti_rows_may_list(node, pid)) {
            continue;
        }
        rank(&scan->by[HTI_BY_MAILBOX], info.mailbox_messages, pid,
             is_ordinary);
        rank(&scan->by[HTI_BY_HANDLED], info.handled, pid, is_ordinary);
        rank(&scan->by[HTI_BY_TROUBLE], trouble_of(node, pid, has_shed), pid,
             is_ordinary);
    }
    hti_busy_each(node, rank_busy, scan);
}

static void add_rows(struct scan *scan, const uint64_t *pids, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (hti_rows_find(scan->page, pids[i]) == NULL) {
            (void)hti_arena_push(scan->rows->memory, &scan->page->rows,
                                 &scan->page->n_rows,
                                 hti_rows_row(scan->rows, pids[i], 0));
        }
    }
}

void hti_top_list(struct hti_rows *rows,
                  const Hardtack__Inspect__ListRequest *request,
                  ListReply *page)
{
    struct scan *scan = hti_arena_alloc(rows->memory, sizeof(*scan));
    uint64_t pids[2 * HTI_TOP_MAX];

    if (scan == NULL || request->top == 0) {
        return;
    }
    scan->rows = rows;
    scan->page = page;
    for (size_t i = 0; i < HTI_ORDERS; i++) {
        scan->by[i].max = MIN(request->top, HTI_TOP_MAX);
    }
    rank_actors(scan);
    hti_rows_given_up(rows, page);
    for (size_t i = 0; i < HTI_ORDERS; i++) {
        add_rows(scan, pids, keys_of(&scan->by[i], pids));
    }
    add_rows(scan, request->also,
             MIN(request->n_also, (size_t)2 * HTI_TOP_MAX * HTI_ORDERS));
}

/* ---- ranking rows -------------------------------------------------------- */

static uint64_t weight_of_row(const Row *row)
{
    const char *kind = row->n_troubles > 0 ? row->troubles[0]->kind : "";
    uint64_t count = 0;

    for (size_t i = 0; i < row->n_troubles; i++) {
        count += row->troubles[i]->count;
    }
    return weight_of(strcmp(kind, "gave_up") == 0    ? GIVEN_UP
                     : strcmp(kind, "overload") == 0 ? OVERLOADED
                                                     : SUPERVISING,
                     count);
}

static uint64_t amount_of(const Row *row, enum hti_order order)
{
    return order == HTI_BY_MAILBOX   ? row->mailbox_messages
           : order == HTI_BY_HANDLED ? row->handled
           : order == HTI_BY_BUSY    ? row->busy_percent
                                     : weight_of_row(row);
}

size_t hti_top_sort(const ListReply *page,
                    enum hti_order order,
                    size_t max,
                    bool beyond_system,
                    Row *ret_rows[2 * HTI_TOP_MAX])
{
    struct ranking ranking = {.max = MIN(max, HTI_TOP_MAX)};
    uint64_t indexes[2 * HTI_TOP_MAX];
    size_t count;

    for (size_t i = 0; max > 0 && i < page->n_rows; i++) {
        rank(&ranking, amount_of(page->rows[i], order), i,
             beyond_system && !page->rows[i]->system);
    }
    count = keys_of(&ranking, indexes);
    for (size_t i = 0; i < count; i++) {
        ret_rows[i] = page->rows[indexes[i]];
    }
    return count;
}
