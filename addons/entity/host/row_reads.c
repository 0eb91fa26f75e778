/* SPDX-License-Identifier: Apache-2.0 */
/* row_reads.c - answers the reads of rows that an entity's actor asks for.  A
 * read takes one page from the storage, and lays the waiting changes over it.
 * It copies those changes when it begins, because a write may drop them from
 * the queue after the storage has read the page. */
#include "addons/entity/base/row_merge.h"
#include "addons/entity/host/host.h"
#include "addons/entity/host/rows.h"
#include "addons/entity/send/send.h"

struct read {
    struct hte_queue_node link;
    struct hte_entity *entity; /* An abandoned read has no entity. */
    uint64_t number;
    struct hti_bytes asked; /* the range, and then the changes */
};

#define READ(at) HTI_CONTAINER(at, struct read, link)

static void read_free(struct read *read)
{
    hte_queue_move(&read->link, NULL);
    hti_bytes_fini(&read->asked);
    free(read);
}

/* Without memory for the answer, the actor ends, or it would wait for ever. */
static void
answer(struct hte_entity *e, uint64_t number, ht_err err, ht_bytes page)
{
    struct hte_letter *letter = hte_letter_new(HTE_READ_ROWS, number, "", page);

    if (letter == NULL) {
        hte_entity_stop(e);
        return;
    }
    letter->err = err;
    hte_entity_send(e, letter);
}

static void
on_page(void *arg, ht_err err, const ht_entity_record *records, size_t count)
{
    struct read *read = arg;
    ht_bytes changes = {read->asked.data, read->asked.len};
    struct hti_bytes page = {0};
    struct hte_range range;

    if (read->entity != NULL && read->entity->shard != NULL) {
        if (err == HT_OK && hte_range_next(&changes, &range)) {
            hte_rows_merge(&page, &range, records, count, changes);
        }
        answer(read->entity, read->number, page.failed ? HT_ENOMEM : err,
               (ht_bytes){page.data, page.failed ? 0 : page.len});
    }
    hti_bytes_fini(&page);
    read_free(read);
}

static void ask_storage(struct read *read)
{
    const struct hte_entity *e = read->entity;
    ht_bytes changes = {read->asked.data, read->asked.len};
    struct hte_range range;

    if (read->asked.failed || !hte_range_next(&changes, &range)) {
        on_page(read, HT_ENOMEM, NULL, 0);
        return;
    }
    range.limit = e->rows->exist ? hte_rows_needed(&range, changes) : 0;
    if (e->type->abilities.rows == NULL) {
        on_page(read, HT_EUNSUPPORTED, NULL, 0);
    } else if (e->rows->has_overflowed) {
        on_page(read, HT_ETOOBIG, NULL, 0);
    } else if (range.limit == 0) {
        on_page(read, HT_OK, NULL, 0);
    } else {
        hte_storage_read_rows(e->type, e->id, &range, on_page, read);
    }
}

void hte_row_reads_begin(struct hte_entity *e, const struct hte_letter *letter)
{
    ht_bytes unsent = hte_bytes(letter->data);
    struct hte_range range;
    struct read *read = hte_range_next(&unsent, &range) && hte_rows_use(e)
                            ? malloc(sizeof(*read))
                            : NULL;

    if (read == NULL) {
        answer(e, letter->number, HT_ENOMEM, (ht_bytes){0});
        return;
    }
    *read = (struct read){.entity = e, .number = letter->number};
    hte_queue_move(&read->link, &e->rows->reads);
    hte_range_add(&read->asked, &range);
    hte_rows_select(&read->asked, &range,
                    (ht_bytes){e->rows->queue.data, e->rows->queue.len});
    hte_rows_select(&read->asked, &range, unsent);
    ask_storage(read);
}

void hte_row_reads_abandon(struct hte_entity *e)
{
    while (e->rows != NULL && e->rows->reads.count > 0) {
        struct read *read = READ(e->rows->reads.first);

        read->entity = NULL;
        hti_bytes_fini(&read->asked);
        hte_queue_move(&read->link, &e->manager->abandoned_reads);
    }
}

void hte_row_reads_fini(struct hte_manager *manager)
{
    while (manager->abandoned_reads.count > 0) {
        read_free(READ(hte_queue_pop(&manager->abandoned_reads)));
    }
}
