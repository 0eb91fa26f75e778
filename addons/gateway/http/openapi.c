/* SPDX-License-Identifier: Apache-2.0 */
/* openapi.c - builds the OpenAPI document from the descriptions of services.
 * See openapi.h. */
#include "addons/gateway/http/openapi.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "addons/gateway/call/reach.h"
#include "addons/gateway/call/schema.h"
#include "addons/gateway/http/http_api.h"
#include "base/data/bytes.h"

#define JSON_TYPE "application/json"
#define NONE_TYPE "hardtack.None"
#define STREAMS   "x-streams"
#define GROUP     "group:"
/* The buffer size for a URL path.  Each byte of the target and the method may
 * take three bytes when it is percent-encoded. */
#define PATH_SIZE (3 * (GW_TO_MAX + GW_NAME_MAX) + 32)

/* The parts that are the same in every document.  The version number refers to
 * the document's layout, since we do not reveal the node's release to just
 * anyone. */
static const char skeleton[] =
    "{\"openapi\":\"3.1.0\","
    "\"info\":{\"title\":\"Hardtack gateway\",\"version\":\"1\"},"
    "\"servers\":[{\"url\":\"/\"}],\"paths\":{},\"components\":{"
    "\"securitySchemes\":{\"token\":{\"type\":\"http\",\"scheme\":\"bearer\"}},"
    "\"parameters\":{"
    "\"id\":{\"name\":\"id\",\"in\":\"path\",\"required\":true,"
    "\"description\":\"The id of the entity.\","
    "\"schema\":{\"type\":\"string\"}},"
    "\"json\":{\"name\":\"json\",\"in\":\"query\",\"required\":true,"
    "\"schema\":{\"type\":\"string\",\"enum\":[\"canonical\"],"
    "\"default\":\"canonical\"}},"
    "\"timeout_ms\":{\"name\":\"timeout_ms\",\"in\":\"query\","
    "\"description\":\"How long the call may take.\","
    "\"schema\":{\"type\":\"integer\",\"minimum\":0}},"
    "\"key\":{\"name\":\"key\",\"in\":\"query\","
    "\"description\":\"The same key selects the same member of the group.\","
    "\"schema\":{\"type\":\"string\"}},"
    "\"all\":{\"name\":\"all\",\"in\":\"query\","
    "\"description\":\"Send to all members and subscribers of the group.\","
    "\"schema\":{\"type\":\"boolean\"}},"
    "\"age_ms\":{\"name\":\"age_ms\",\"in\":\"query\","
    "\"description\":\"In a repetition with an Idempotency-Key, how long ago "
    "the first try was sent.\","
    "\"schema\":{\"type\":\"integer\",\"minimum\":0}},"
    "\"idempotency_key\":{\"name\":\"Idempotency-Key\",\"in\":\"header\","
    "\"description\":\"A request that is repeated with the same key changes "
    "the entity only once.\",\"schema\":{\"type\":\"string\"}}},"
    "\"responses\":{\"error\":{\"description\":\"The request has failed.  "
    "Status 422 with the code HT_EREFUSED means that the handler has declined "
    "it.\","
    "\"content\":{\"" JSON_TYPE "\":{\"schema\":{\"type\":\"object\","
    "\"required\":[\"error\"],\"properties\":{\"error\":{\"type\":\"object\","
    "\"required\":[\"code\"],\"properties\":{\"code\":{\"type\":\"string\"},"
    "\"reason\":{\"type\":\"string\"}}}}}}}}},"
    "\"schemas\":{}}}";

/* An OpenAPI document under construction. */
struct document {
    json_t *root, *paths, *schemas;
    json_t *ids; /* an object whose keys are the operation ids used so far */
    bool canonical;
};

/* ---- operations --------------------------------------------------------- */

static bool is_cast(const Hardtack__Admin__Method *method)
{
    return strcmp(method->output, NONE_TYPE) == 0;
}

/* Writes at most `max` bytes of `text` to `to`, percent-encoding them as
 * needed, and returns the end of the output.  Braces are encoded too, so that a
 * name cannot be mistaken for a path parameter. */
static char *put_encoded(char *to, const char *text, size_t max)
{
    for (; *text != '\0' && max > 0; text++, max--) {
        char plain[2] = {*text, '\0'};

        gw_schema_clean_name(plain);
        if (plain[0] == *text || strchr("/:@", *text) != NULL) {
            *to++ = *text;
        } else {
            to += snprintf(to, 4, "%%%02X", (unsigned char)*text);
        }
    }
    *to = '\0';
    return to;
}

static void path_of(const struct gw_reached *entry,
                    const Hardtack__Admin__Method *method,
                    char path[PATH_SIZE])
{
    char *to = stpcpy(path, is_cast(method) ? "/cast/" : "/call/");

    to = stpcpy(put_encoded(to, entry->target, GW_TO_MAX),
                entry->any_id ? "{id}/" : "/");
    (void)put_encoded(to, method->name, GW_NAME_MAX);
}

/* Returns a unique operationId for a method of a target, adding a number if
 * necessary.  Client generators use this id to name their functions. */
static json_t *
operation_id(struct document *doc, const char *target, const char *method)
{
    char id[256];
    size_t len = strlen(target);

    len -= len > 0 && target[len - 1] == '/';
    len = (size_t)snprintf(id, sizeof(id), "%.*s_%.100s",
                           len < 100 ? (int)len : 100, target, method);
    gw_schema_clean_name(id);
    for (unsigned n = 2; json_object_get(doc->ids, id) != NULL; n++) {
        (void)snprintf(id + len, sizeof(id) - len, "_%u", n);
    }
    return json_object_set_new(doc->ids, id, json_true()) == 0 ? json_string(id)
                                                               : NULL;
}

static json_t *
parameters_of(const struct gw_reached *entry, bool cast, bool canonical)
{
    bool group = hti_begins(entry->target, GROUP);
    bool entity = !group && strchr(entry->target, '/') != NULL;
    const char *const names[] = {
        entry->any_id ? "id" : NULL,  canonical ? "json" : NULL,
        !cast ? "timeout_ms" : NULL,  group ? "key" : NULL,
        group && cast ? "all" : NULL, entity ? "idempotency_key" : NULL,
        entity ? "age_ms" : NULL,
    };
    json_t *list = json_array();

    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (names[i] != NULL &&
            json_array_append_new(list, json_pack("{s:s+}", "$ref",
                                                  "#/components/parameters/",
                                                  names[i])) != 0) {
            json_decref(list);
            return NULL;
        }
    }
    return list;
}

/* Returns an OpenAPI "content" object for a JSON body with the given schema. */
static json_t *content_of(json_t *schema)
{
    return json_pack("{s:{s:o}}", JSON_TYPE, "schema", schema);
}

static json_t *responses_of(struct gw_schemas *schemas,
                            const Hardtack__Admin__Method *method)
{
    json_t *success =
        is_cast(method)
            ? json_pack("{s:s}", "description", "The cast was accepted.")
            : json_pack(
                  "{s:s, s:o}", "description", "The answer.", "content",
                  content_of(gw_schema_of_answer(schemas, method->output)));

    return json_pack("{s:o, s:{s:s}}", is_cast(method) ? "202" : "200", success,
                     "default", "$ref", "#/components/responses/error");
}

/* Builds the OpenAPI operation for a method, except for its operationId, which
 * add_paths() fills in. */
static json_t *operation_of(struct gw_schemas *schemas,
                            const struct gw_reached *entry,
                            const Hardtack__Admin__Method *method)
{
    json_t *body = NULL;

    if (strcmp(method->input, NONE_TYPE) != 0) {
        body =
            json_pack("{s:o}", "content",
                      content_of(gw_schema_of_request(schemas, method->input)));
        schemas->failed |= body == NULL;
    }
    return json_pack(
        "{s:[s], s:s++, s:o, s:o*, s:o}", "tags", entry->target, "summary",
        schemas->description->service, ".", method->name, "parameters",
        parameters_of(entry, is_cast(method), schemas->canonical),
        "requestBody", body, "responses", responses_of(schemas, method));
}

/* ---- the document ------------------------------------------------------- */

/* Returns an object that maps the name of each allowed method of the target to
 * its OpenAPI operation.  The types that they use are collected in `schemas`.
 * Returns NULL on failure. */
static json_t *operations_of(struct gw_schemas *schemas,
                             const struct gw_reached *entry)
{
    json_t *operations = json_object();

    for (size_t i = 0; i < schemas->description->n_methods; i++) {
        const Hardtack__Admin__Method *method =
            schemas->description->methods[i];

        if (entry->allowed[i]) {
            schemas->failed |=
                json_object_set_new(operations, method->name,
                                    operation_of(schemas, entry, method)) != 0;
        }
    }
    if (schemas->failed) {
        json_decref(operations);
        return NULL;
    }
    return operations;
}

/* Returns whether the document already has a different schema under any of the
 * names in `named`. */
static bool conflicts(const struct document *doc, json_t *named)
{
    const char *name;
    json_t *schema;

    json_object_foreach(named, name, schema)
    {
        const json_t *other = json_object_get(doc->schemas, name);

        if (other != NULL && !json_equal(other, schema)) {
            return true;
        }
    }
    return false;
}

/* Returns the object in which to list a method's path, or NULL if out of
 * memory.  An HTTP request cannot read a stream, so streaming methods are not
 * listed under "paths".  They go into the x-streams extension, for WebSocket
 * clients such as the dashboard. */
static json_t *paths_for(struct document *doc,
                         const Hardtack__Admin__Method *method)
{
    if (!method->streams) {
        return doc->paths;
    }
    if (json_object_get(doc->root, STREAMS) == NULL) {
        (void)json_object_set_new(doc->root, STREAMS, json_object());
    }
    return json_object_get(doc->root, STREAMS);
}

static bool add_paths(struct document *doc,
                      const struct gw_reached *entry,
                      const json_t *operations)
{
    const Hardtack__Admin__Description *service = entry->service->description;
    bool good = true;

    for (size_t i = 0; good && i < service->n_methods; i++) {
        const Hardtack__Admin__Method *method = service->methods[i];
        json_t *operation = json_object_get(operations, method->name);
        char path[PATH_SIZE];

        if (operation != NULL) {
            path_of(entry, method, path);
            good =
                json_object_set_new(
                    operation, "operationId",
                    operation_id(doc, entry->target, method->name)) == 0 &&
                json_object_set_new(paths_for(doc, method), path,
                                    json_pack("{s:O}", "post", operation)) == 0;
        }
    }
    return good;
}

/* Adds a target's operations and their types to the document.  During an
 * upgrade, two services may have different types with the same name.  In that
 * case, a number is appended to the type names of the service that is added
 * later. */
static bool add_target(struct document *doc, const struct gw_reached *entry)
{
    struct gw_schemas schemas = {.description = entry->service->description,
                                 .canonical = doc->canonical};
    json_t *operations = NULL;
    bool good;

    do {
        json_decref(operations);
        json_decref(schemas.named);
        schemas.variant++;
        schemas.named = json_object();
        operations = operations_of(&schemas, entry);
    } while (operations != NULL && conflicts(doc, schemas.named));
    good = operations != NULL &&
           json_object_update_missing(doc->schemas, schemas.named) == 0 &&
           add_paths(doc, entry, operations);
    json_decref(operations);
    json_decref(schemas.named);
    return good;
}

/* Builds the document for `client` and returns it as JSON text, or NULL on
 * failure. */
static char *write_document(const struct gw_client *client)
{
    struct document doc = {.root = json_loads(skeleton, 0, NULL),
                           .ids = json_object(),
                           .canonical = client->canonical};
    size_t count = 0;
    const struct gw_reached *entries = gw_reach_entries(client->reach, &count);
    bool good = doc.root != NULL && doc.ids != NULL;
    char *text;

    doc.paths = json_object_get(doc.root, "paths");
    doc.schemas =
        json_object_get(json_object_get(doc.root, "components"), "schemas");
    if (good && client->identity != NULL) {
        good = json_object_set_new(doc.root, "security",
                                   json_pack("[{s:[]}]", "token")) == 0;
    }
    for (size_t i = 0; good && i < count; i++) {
        good = add_target(&doc, &entries[i]);
    }
    text = good ? json_dumps(doc.root, JSON_COMPACT) : NULL;
    json_decref(doc.root);
    json_decref(doc.ids);
    return text;
}

static void free_reach(struct gw_client *client)
{
    gw_reach_free(client->reach);
    client->reach = NULL;
}

static void on_reached(void *arg)
{
    struct gw_client *client = arg;
    char *text = write_document(client);

    free_reach(client);
    if (text != NULL) {
        gw_http_reply(client, 200, JSON_TYPE, text, strlen(text));
    } else {
        gw_http_fail(
            client, HT_EFAILED,
            "memory is short, or a service's description is incomplete");
    }
    free(text);
}

void gw_openapi_answer(struct gw_client *client)
{
    free_reach(client);
    client->reach = gw_reach_new(client, NULL, 0, on_reached, client);
    if (client->reach == NULL) {
        gw_http_fail(client, HT_ENOMEM, "");
    } else if (gw_reach_is_complete(client->reach)) {
        on_reached(client);
    }
}
