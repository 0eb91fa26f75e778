/* SPDX-License-Identifier: Apache-2.0 */
/* changes.c - implements changes.h. */
#include "addons/postgres/changes.h"

#include <stdlib.h>

#include "addons/postgres/arrays.h"

enum column { REQUEST, KEY, VALUE };

struct change {
    struct hte_row row;
    uint32_t request; /* the request's number, in network byte order */
};

/* The changes of a batch that are not superseded. */
struct list {
    struct change *items;
    size_t count;
    size_t of_kind[HTE_ROW_CLEAR + 1];
};

/* Orders a request's changes by key.  Changes to the same key keep their order,
 * which is that of their addresses in the request. */
static int compare_changes(const void *left, const void *right)
{
    const char *a = ((const struct change *)left)->row.key;
    const char *b = ((const struct change *)right)->row.key;
    int order = strcmp(a, b);

    return order != 0 ? order : (a > b) - (a < b);
}

static void keep(struct list *list, struct change change)
{
    list->items[list->count++] = change;
    list->of_kind[change.row.kind]++;
}

/* Adds one request's changes to the list.  They are sorted, which also lets the
 * server work through its index from left to right. */
static void add_request(struct list *list, uint32_t number, ht_bytes changes)
{
    struct change *all = list->items + list->count;
    struct change next = {.request = htobe32(number)}, clear = {};
    size_t count = 0;

    while (hte_row_next(&changes, &next.row)) {
        if (next.row.kind == HTE_ROW_CLEAR) {
            clear = next; /* it is always the last change */
        } else {
            all[count++] = next;
        }
    }
    qsort(all, count, sizeof(*all), compare_changes);
    for (size_t i = 0; i < count; i++) {
        const char *key = all[i].row.key;

        if ((i + 1 == count || strcmp(key, all[i + 1].row.key) != 0) &&
            (clear.row.key == NULL || !hti_begins(key, clear.row.key))) {
            keep(list, all[i]);
        }
    }
    if (clear.row.key != NULL) {
        keep(list, clear);
    }
}

static ht_bytes element_of(const struct change *change, enum column column)
{
    return column == VALUE ? change->row.value
           : column == KEY
               ? hti_bytes_of(change->row.key)
               : (ht_bytes){&change->request, sizeof(change->request)};
}

static char *put_array(char *to,
                       const struct list *list,
                       enum hte_row_kind kind,
                       enum column column)
{
    to = htp_put_array_head(to, column == REQUEST ? HTP_INT4 : HTP_BYTEA,
                            list->of_kind[kind]);
    for (size_t i = 0; i < list->count; i++) {
        if (list->items[i].row.kind == kind) {
            to = htp_put_element(to, element_of(&list->items[i], column));
        }
    }
    return to;
}

static void put_arrays(const struct list *list, struct htp_changes *out)
{
    char *at = out->memory;

    for (enum hte_row_kind kind = HTE_ROW_PUT; kind <= out->last_kind; kind++) {
        for (enum column column = REQUEST;
             column <= (kind == HTE_ROW_PUT ? VALUE : KEY); column++) {
            const char *array = at;

            at = put_array(at, list, kind, column);
            out->arrays[out->count++] = (ht_bytes){array, (size_t)(at - array)};
        }
    }
}

static size_t count_changes(ht_bytes changes)
{
    struct hte_row row;
    size_t count = 0;

    while (hte_row_next(&changes, &row)) {
        count++;
    }
    return count;
}

/* A request without changes only stores a backlog.  It gets a statement that
 * deletes rows too, so that a role without that privilege is refused before the
 * backlog is acknowledged. */
static enum hte_row_kind last_kind_of(const struct list *list, bool has_empty)
{
    return list->of_kind[HTE_ROW_CLEAR] > 0                 ? HTE_ROW_CLEAR
           : list->of_kind[HTE_ROW_DELETE] > 0 || has_empty ? HTE_ROW_DELETE
                                                            : HTE_ROW_PUT;
}

bool htp_changes_encode(const ht_bytes *const *requests,
                        size_t count,
                        struct htp_changes *ret)
{
    const size_t overhead = 3 * HTP_ELEMENT_HEAD_BYTES + sizeof(uint32_t);
    size_t changes = 0, bytes = HTP_CHANGE_ARRAYS_MAX * HTP_ARRAY_HEAD_BYTES;
    bool has_empty = false;
    struct list list = {};
    char *memory;

    for (size_t i = 0; i < count; i++) {
        changes += count_changes(requests[i][HTP_OF_ROWS]);
        bytes += requests[i][HTP_OF_ROWS].len;
        has_empty |= requests[i][HTP_OF_ROWS].len == 0;
    }
    list.items = malloc((changes + 1) * sizeof(*list.items));
    memory = list.items != NULL ? malloc(bytes + changes * overhead) : NULL;
    if (memory != NULL) {
        for (size_t i = 0; i < count; i++) {
            add_request(&list, (uint32_t)i + 1, requests[i][HTP_OF_ROWS]);
        }
        *ret = (struct htp_changes){.last_kind = last_kind_of(&list, has_empty),
                                    .memory = memory};
        put_arrays(&list, ret);
    }
    free(list.items);
    return memory != NULL;
}
