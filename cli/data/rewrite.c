/* SPDX-License-Identifier: Apache-2.0 */
/* rewrite.c - implements `hardtack entities rewrite`, `delete` and `purge`, the
 * commands that modify entities without needing an input file. */
#include <stddef.h>

#include "addons/entity/inner.pb-c.h"
#include "cli/data/batch.h"

/* Queues each entity in a page for rewriting.  The requests carry the version
 * of the entity type that the first page reported.  Every node that owns one of
 * the entities must have that same version. */
static int rewrite_page(const Hardtack__Entity__ScanReply *page, void *arg)
{
    struct data_batch *batch = arg;
    int code = EXIT_OK;

    if (batch->request.what != DATA_WRITING(REWRITE)) {
        batch->request.what = DATA_WRITING(REWRITE);
        batch->request.version = page->version;
    }
    for (size_t i = 0; code == EXIT_OK && i < page->n_entries; i++) {
        code = data_batch_add(batch, page->entries[i]->id, NULL, 0, 0);
    }
    return code;
}

/* Tells the cluster that all entities of the type have been rewritten. */
static int end_rewrite(const struct data_batch *batch)
{
    Hardtack__Entity__WriteRequest request = batch->request;
    Hardtack__Entity__WriteReply *reply = NULL;
    int code;

    request.what = DATA_WRITING(REWRITTEN);
    code = data_ask(batch->client, "Write", &request.base, &reply);
    hardtack__entity__write_reply__free_unpacked(reply, NULL);
    return code;
}

/* Creates a batch for the type.  Its requests carry the type's current pause
 * state, so that nodes refuse them if that state has changed in the meantime.
 * Prints an error and returns NULL on failure. */
static struct data_batch *create_batch(struct client *client, const char *type)
{
    Hardtack__Entity__PauseReply pause;
    struct data_batch *batch =
        data_ask_pause(client, type, DATA_PAUSING(ASK), &pause) == EXIT_OK
            ? data_batch_new(client, type)
            : NULL;

    if (batch != NULL) {
        batch->request.pause = pause.since;
    }
    return batch;
}

int data_rewrite(void *given)
{
    Hardtack__Entity__ScanRequest request =
        HARDTACK__ENTITY__SCAN_REQUEST__INIT;
    struct cli *cli = given;
    struct data_batch *batch = create_batch(&cli->client, cli->arguments[0]);
    int code;

    if (batch == NULL) {
        return EXIT_FAILED;
    }
    request.type = (char *)cli->arguments[0];
    request.raw = true; /* include entities whose state is empty */
    code = data_each_page(&cli->client, request, rewrite_page, batch);
    code = code == EXIT_OK ? data_batch_send(batch) : code;
    if (code == EXIT_OK && batch->refused == 0) {
        code = end_rewrite(batch);
    }
    return data_batch_end(batch, code);
}

const ht_setting data_purge_options[] = {
    {.name = "empty",
     CLI_OPTION(BOOL, data_given, empty),
     .help = "Also delete empty records that are not marked as forgotten."},
    {.name = NULL}};

/* Queues the empty records in a page for purging.  The other records are not
 * sent, to avoid holding up their entities.  The node that owns a record checks
 * it again before deleting it. */
static int purge_page(const Hardtack__Entity__ScanReply *page, void *arg)
{
    struct data_batch *batch = arg;
    int code = EXIT_OK;

    batch->request.version = page->version;
    for (size_t i = 0; code == EXIT_OK && i < page->n_entries; i++) {
        const Hardtack__Entity__Entry *entry = page->entries[i];
        Hardtack__Hub__Record *record = hardtack__hub__record__unpack(
            NULL, entry->data.len, entry->data.data);

        if (record != NULL && entry->fault[0] == '\0' &&
            record->state.len + record->n_posts + record->n_answers == 0) {
            code = data_batch_add(batch, entry->id, NULL, 0, 0);
        } else {
            batch->equal++;
        }
        hardtack__hub__record__free_unpacked(record, NULL);
    }
    return code;
}

static int purge_all(struct data_batch *batch)
{
    Hardtack__Entity__ScanRequest request =
        HARDTACK__ENTITY__SCAN_REQUEST__INIT;
    int code;

    request.type = batch->request.type;
    request.raw = true;
    batch->equal = batch->refused = 0;
    code = data_each_page(batch->client, request, purge_page, batch);
    return code == EXIT_OK ? data_batch_send(batch) : code;
}

int data_purge(void *given)
{
    struct data_given *in = given;
    struct data_batch *batch =
        create_batch(&in->cli.client, in->cli.arguments[0]);
    int code;

    if (batch == NULL) {
        return EXIT_FAILED;
    }
    data_warn_of_move(&in->cli.client, in->cli.arguments[0],
                      "the purged entities may return if it moves back");
    batch->request.what =
        in->empty ? DATA_WRITING(PURGE_EMPTY) : DATA_WRITING(PURGE);
    code = purge_all(batch);
    /* --empty needs a second pass.  In PostgreSQL, if an empty record was not
     * marked by ht_entity_forget(), the first pass only turns it into a
     * tombstone. */
    if (code == EXIT_OK && in->empty) {
        code = purge_all(batch);
    }
    return data_batch_end(batch, code);
}

int data_delete(void *given)
{
    struct cli *cli = given;
    char type[256];
    const char *id = data_split(cli->arguments[0], type);
    struct data_batch *batch;
    int code;

    if (id == NULL) {
        return cli_usage("name one entity, as TYPE/ID");
    }
    if ((batch = create_batch(&cli->client, type)) == NULL) {
        return EXIT_FAILED;
    }
    batch->request.what = DATA_WRITING(RECORD);
    batch->request.replace = true;
    code = data_batch_add(batch, id, NULL, 0, 0);
    return data_batch_end(batch,
                          code == EXIT_OK ? data_batch_send(batch) : code);
}
