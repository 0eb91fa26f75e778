/* SPDX-License-Identifier: Apache-2.0 */
/* requests.c - converts the requests and results of jobs to JSON.  A queue
 * stores them as bytes, and only the workers know their types.  The queue
 * therefore names a worker's actor for each job that it lists, and we ask for
 * that actor's description, as `hardtack call` does. */
#include <hardtack/message.h>
#include <stdlib.h>
#include <string.h>

#include "base/text/utf8.h"
#include "cli/jobs/jobs.h"
#include "cli/shell/out.h"
#include "cli/shell/pb_json.h"
#include "typed/json/base64.h"
#include "typed/json/json_pb.h"

typedef Hardtack__Admin__Description Description;

/* ---- without a description ----------------------------------------------- */

static json_t *base64_json(ht_bytes bytes)
{
    char *text = hti_base64_encode(bytes.data, bytes.len);
    json_t *value = text != NULL ? json_pack("{ss}", "base64", text) : NULL;

    free(text);
    return value;
}

/* A field with a length may be a string, bytes or a message.  Only printable
 * text is likely to be a string. */
static json_t *bytes_json(ht_bytes bytes)
{
    return hti_utf8_printable(bytes.data, bytes.len)
               ? json_stringn(bytes.data, bytes.len)
               : base64_json(bytes);
}

/* A field that occurs more than once becomes an array. */
static void add_field(json_t *object, uint32_t number, json_t *value)
{
    char name[16];
    json_t *earlier;

    (void)snprintf(name, sizeof(name), "%u", number);
    earlier = json_object_get(object, name);
    if (json_is_array(earlier)) {
        (void)json_array_append_new(earlier, value);
    } else {
        (void)json_object_set_new(
            object, name,
            earlier != NULL ? json_pack("[Oo]", earlier, value) : value);
    }
}

static json_t *numbered_json(ht_bytes message)
{
    struct hti_pb_in in = hti_pb_open(message);
    json_t *object = json_object();

    while (in.p != in.end) {
        ht_bytes bytes = {"", 0};
        uint64_t bits = 0;
        uint32_t key;

        if (!hti_pb_key(&in, &key) ||
            !hti_pb_raw(&in, key & 7, &bits, &bytes)) {
            json_decref(object);
            return base64_json(message);
        }
        add_field(object, key >> 3,
                  (key & 7) == HTI_PB_LEN ? bytes_json(bytes)
                                          : pb_json_unsigned(bits));
    }
    return object;
}

/* ---- with a description -------------------------------------------------- */

static Description *fetch(struct client *client, const char *actor)
{
    Hardtack__Admin__Target target = HARDTACK__ADMIN__TARGET__INIT;
    char reason[CLIENT_REASON_MAX];

    target.ref = (char *)actor;
    return (void *)client_relay_admin(client, client->peer, "Describe",
                                      &target.base, reason);
}

/* Returns the description of an actor's service, or NULL. */
static const Description *
describe(struct client *client, struct jobs_types *types, const char *actor)
{
    size_t i = 0;

    while (i < types->count && strcmp(types->known[i].actor, actor) != 0) {
        i++;
    }
    if (i == types->count && i < JOBS_TYPES_MAX && actor[0] != '\0' &&
        (types->known[i].actor = strdup(actor)) != NULL) {
        types->known[types->count++].description = fetch(client, actor);
    }
    return i < types->count ? types->known[i].description : NULL;
}

json_t *jobs_message_json(struct client *client,
                          struct jobs_types *types,
                          const Hardtack__Jobs__Listed *listed,
                          const ProtobufCBinaryData *result)
{
    const Description *description = describe(client, types, listed->actor);
    const ProtobufCBinaryData *data =
        result != NULL ? result : &listed->job->request;
    const ht_bytes message = {data->data, data->len};
    char error[JSON_PB_ERROR_MAX];
    json_t *value;

    for (size_t i = 0; description != NULL && i < description->n_methods; i++) {
        const Hardtack__Admin__Method *method = description->methods[i];

        if (strcmp(method->name, listed->job->method) == 0 &&
            hti_json_pb_decode(
                description, result != NULL ? method->output : method->input,
                JSON_PB_PLAIN, message, &value, error) == HT_OK) {
            return value;
        }
    }
    types->has_used_numbers |= message.len > 0;
    return numbered_json(message);
}

void jobs_types_fini(struct jobs_types *types)
{
    for (size_t i = 0; i < types->count; i++) {
        free(types->known[i].actor);
        ht_message_free(types->known[i].description);
    }
    if (types->has_used_numbers) {
        cli_error("fields are shown by their numbers where no running worker "
                  "can decode them");
    }
}
