/* SPDX-License-Identifier: Apache-2.0 */
/* row_reads.c - answers the reads of rows that an entity's actor asks for.  A
 * read takes one page from the storage, and lays the waiting changes over it.
 * It copies those changes when it begins, because a write may drop them from
 * the queue after the storage has read the page.
 *
 * The reads at a storage are limited, and the entities take turns.  A crowd of
 * readers would otherwise delay the store's heartbeats and leases, and so end
 * the streams and calls of all other entities. */
#include "addons/entity/base/row_merge.h"
#include "addons/entity/host/host.h"
#include "addons/entity/host/rows.h"
#include "addons/entity/send/send.h"

/* A storage gets this many reads at a time.  Each may return about 1 MiB,
 * whatever its limit of rows is.  The store gets fewer, because the requests
 * for the leases wait behind those pages. */
#define READS_MAX       128
#define STORE_READS_MAX 16

struct read {
    struct hte_queue_node link;
    struct hte_entity *entity; /* An abandoned read has no entity. */
    struct hte_manager *manager;
    struct hte_io *io;
    uint64_t number;
    uint64_t until_ms; /* The read fails if its turn comes later. */
    uint32_t needed;   /* The storage is asked for this many rows. */
    struct hti_bytes asked;
    /* These two point into `asked`. */
    struct hte_range range;
    ht_bytes changes;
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

static void finish(struct read *read,
                   ht_err err,
                   const ht_entity_record *rows,
                   size_t count)
{
    struct hti_bytes page = {0};

    if (read->entity != NULL && read->entity->shard != NULL) {
        if (err == HT_OK) {
            hte_rows_merge(&page, &read->range, rows, count, read->changes);
        }
        answer(read->entity, read->number, page.failed ? HT_ENOMEM : err,
               (ht_bytes){page.data, page.failed ? 0 : page.len});
    }
    hti_bytes_fini(&page);
    read_free(read);
}

static void
on_page(void *arg, ht_err err, const ht_entity_record *rows, size_t count)
{
    struct read *read = arg;

    read->io->row_reads--;
    hte_queue_move(&read->io->marked, &read->manager->marked_ios);
    finish(read, err, rows, count);
}

bool hte_row_reads_next(const struct hte_manager *manager, struct hte_io *io)
{
    struct hte_rows *rows;
    struct read *read;
    struct hte_range range;

    if (io->row_reads == (io == &manager->io ? STORE_READS_MAX : READS_MAX)) {
        return false;
    }
    rows = HTI_CONTAINER(hte_queue_pop(&io->readers), struct hte_rows, reader);
    read = READ(rows->waiting_reads.first);
    hte_queue_move(&read->link, &rows->reads);
    hte_queue_move(&rows->reader,
                   rows->waiting_reads.count > 0 ? &io->readers : NULL);
    if (hte_now(manager) >= read->until_ms) {
        finish(read, HT_ETIMEDOUT, NULL, 0);
        return true;
    }
    range = read->range;
    range.limit = read->needed;
    io->row_reads++;
    hte_storage_read_rows(read->entity->type, read->entity->id, &range, on_page,
                          read);
    return true;
}

static void ask_storage(struct read *read)
{
    const struct hte_entity *e = read->entity;

    read->changes = (ht_bytes){read->asked.data, read->asked.len};
    if (read->asked.failed || !hte_range_next(&read->changes, &read->range)) {
        finish(read, HT_ENOMEM, NULL, 0);
        return;
    }
    read->needed =
        e->rows->exist ? hte_rows_needed(&read->range, read->changes) : 0;
    if (e->type->abilities.rows == NULL) {
        finish(read, HT_EUNSUPPORTED, NULL, 0);
    } else if (e->rows->has_overflowed) {
        finish(read, HT_ETOOBIG, NULL, 0);
    } else if (read->needed == 0) {
        finish(read, HT_OK, NULL, 0);
    } else {
        hte_queue_move(&read->link, &e->rows->waiting_reads);
        hte_queue_move(&e->rows->reader, &read->io->readers);
        (void)hte_row_reads_next(e->manager, read->io);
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
    *read = (struct read){.entity = e,
                          .manager = e->manager,
                          .io = e->type->io,
                          .number = letter->number,
                          .until_ms = hte_now(e->manager) + HTE_STORAGE_MS};
    hte_range_add(&read->asked, &range);
    hte_rows_select(&read->asked, &range,
                    (ht_bytes){e->rows->queue.data, e->rows->queue.len});
    hte_rows_select(&read->asked, &range, unsent);
    ask_storage(read);
}

void hte_row_reads_abandon(struct hte_entity *e)
{
    if (e->rows == NULL) {
        return;
    }
    hte_queue_move(&e->rows->reader, NULL);
    while (e->rows->waiting_reads.count > 0) {
        read_free(READ(hte_queue_pop(&e->rows->waiting_reads)));
    }
    while (e->rows->reads.count > 0) {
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
