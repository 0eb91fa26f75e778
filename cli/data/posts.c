/* SPDX-License-Identifier: Apache-2.0 */
/* posts.c - implements `hardtack entities posts` and `unpost`, which list and
 * cancel the posts (durable messages) of entities. */
#include "cli/data/posts.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/os/clock.h"
#include "cli/data/data.h"
#include "cli/shell/pb_json.h"
#include "cli/shell/table.h"

#define POSTS(name) HARDTACK__ENTITY__SCAN_REQUEST__POSTS__##name
#define COLUMNS "ENTITY|>NUMBER|NAME|TO|METHOD|>FAILURES|>NEXT TRY|LAST ERROR"
/* The maximum number of rows in one table.  A longer list is printed as several
 * tables, to bound memory use. */
#define ROWS_MAX 10000

struct posts_given posts_given;

struct listing {
    struct posts_given *in;
    const char *type;
    struct table table;
    uint64_t scanned, rows;
    int code; /* an error code if the list is incomplete, otherwise EXIT_OK */
};

static void add_next_try(struct table *table,
                         const Hardtack__Entity__StoredPost *stored)
{
    uint64_t due_ms = stored->post->due_ms, now_ms = hti_wall_ms();

    if (stored->post->set_aside || stored->ending) {
        table_text(table, stored->ending ? "ending" : "set aside");
    } else if (due_ms <= now_ms) {
        table_text(table, "now");
    } else {
        table_duration(table, due_ms - now_ms);
    }
}

static void flush(struct listing *listing)
{
    data_progress_end();
    table_print(&listing->table, stdout);
    table_fini(&listing->table);
}

static void add_row(struct listing *listing,
                    const char *entity,
                    const Hardtack__Entity__StoredPost *stored)
{
    const Hardtack__Entity__Post *post = stored->post;
    struct table *table = &listing->table;

    if (listing->rows++ == ROWS_MAX) {
        flush(listing);
        table_init(table, COLUMNS);
        listing->rows = 1;
    }
    table_text(table, entity);
    table_number(table, stored->number);
    table_text(table, post->name[0] != '\0' ? post->name : "-");
    table_text(table, post->to[0] != '\0' ? post->to : "itself");
    table_text(table, post->method);
    table_number(table, post->failures);
    add_next_try(table, stored);
    table_text(table, stored->error[0] != '\0' ? stored->error : "-");
}

static int print_json(const char *entity,
                      const Hardtack__Entity__StoredPost *stored)
{
    json_t *line = pb_json(&stored->base);

    (void)json_object_set_new(line, "entity", json_string(entity));
    data_progress_end();
    return pb_json_print_line(line);
}

static int add_entry(struct listing *listing,
                     const Hardtack__Entity__Entry *entry)
{
    char entity[512];
    int code = EXIT_OK;

    (void)snprintf(entity, sizeof(entity), "%s/%s", listing->type, entry->id);
    if (entry->fault[0] != '\0') {
        data_progress_end();
        listing->code = cli_fail("the posts of %s cannot be read: %s", entity,
                                 entry->fault);
    }
    for (size_t i = 0; i < entry->n_posts && code == EXIT_OK; i++) {
        if (entry->posts[i]->post == NULL) {
            continue;
        }
        if (listing->in->cli.client.json) {
            code = print_json(entity, entry->posts[i]);
        } else {
            add_row(listing, entity, entry->posts[i]);
        }
    }
    return code;
}

static int add_page(const Hardtack__Entity__ScanReply *page, void *arg)
{
    struct listing *listing = arg;
    int code = EXIT_OK;

    for (size_t i = 0; i < page->n_entries && code == EXIT_OK; i++) {
        code = add_entry(listing, page->entries[i]);
    }
    listing->scanned += page->scanned;
    data_progress(listing->scanned, "entities searched");
    return code;
}

/* Lists the posts of one type or one entity.  `name` is "TYPE" or "TYPE/ID". */
static int list(struct listing *listing, const char *name)
{
    Hardtack__Entity__ScanRequest request =
        HARDTACK__ENTITY__SCAN_REQUEST__INIT;
    char type[256];
    const char *id = data_split(name, type);
    int code;

    request.type = type;
    request.id = (char *)(id != NULL ? id : "");
    request.posts = listing->in->failing ? POSTS(FAILING) : POSTS(ALL);
    listing->type = type;
    code = data_each_page(&listing->in->cli.client, request, add_page, listing);
    listing->type = NULL;
    return code;
}

/* Lists the posts of every entity type.  If one type cannot be scanned, we
 * report the error and continue with the others. */
static int list_all_types(struct listing *listing)
{
    const struct client_method to = {
        HT_ENTITIES, &hardtack__entity__entities__descriptor, "Shards"};
    Hardtack__Entity__ShardsRequest request =
        HARDTACK__ENTITY__SHARDS_REQUEST__INIT;
    ProtobufCMessage *reply = NULL;
    int code =
        client_ask(&listing->in->cli.client, &to, &request.base, 0, &reply);
    const Hardtack__Entity__ShardsReply *shards = (const void *)reply;

    for (size_t i = 0; shards != NULL && i < shards->n_types; i++) {
        const Hardtack__Entity__Type *type = shards->types[i];
        int one = type->n_members > 0
                      ? list(listing, type->name)
                      : cli_fail("%s has no host, so its posts are left out",
                                 type->name);

        code = code != EXIT_OK ? code : one;
    }
    protobuf_c_message_free_unpacked(reply, NULL);
    return code;
}

int posts_list(void *given)
{
    struct listing listing = {.in = given};
    const struct cli *cli = &listing.in->cli;
    int code;

    table_init(&listing.table, COLUMNS);
    code = cli->count > 0 ? list(&listing, cli->arguments[0])
                          : list_all_types(&listing);
    if (!cli->client.json && (code == EXIT_OK || listing.rows > 0)) {
        flush(&listing);
    } else {
        data_progress_end();
        table_fini(&listing.table);
    }
    return code != EXIT_OK ? code : listing.code;
}

int posts_check_cancel(void *given)
{
    struct posts_given *in = given;
    const char *text = in->cli.arguments[1];

    errno = 0;
    in->number = strtoull(text, NULL, 10);
    if (errno != 0 || text[0] == '\0' ||
        text[strspn(text, "0123456789")] != '\0') {
        return cli_usage("a post is named by its number, which `hardtack "
                         "entities posts` shows");
    }
    return EXIT_OK;
}

int posts_cancel(void *given)
{
    Hardtack__Entity__UnpostRequest request =
        HARDTACK__ENTITY__UNPOST_REQUEST__INIT;
    struct posts_given *in = given;
    ProtobufCMessage *reply = NULL;
    int code;

    request.name = (char *)in->cli.arguments[0];
    request.number = in->number;
    code = data_ask(&in->cli.client, "Unpost", &request.base, &reply);
    protobuf_c_message_free_unpacked(reply, NULL);
    return code;
}

const ht_setting posts_options[] = {
    {.name = "failing",
     CLI_OPTION(BOOL, posts_given, failing),
     .help = "List only the posts whose last attempt failed, or that have been "
             "set aside."},
    {.name = NULL}};
