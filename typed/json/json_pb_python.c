/* SPDX-License-Identifier: Apache-2.0 */
/* json_pb_python.c - recognises the markers, boxes and decimals of the Python
 * package's types (json_pb.h).  bindings/python/hardtack/schema.py makes them.
 */
#include "typed/json/json_pb_internal.h"

#include <string.h>

#include "typed/json/json_load.h"

#define MARKER_SUFFIX "_is_empty"
#define BOX_SUFFIX    "Box"
/* Python makes the numbers from this one on from the names of the fields. */
#define FIRST_HASHED 20000

static bool is_marker(const FIELD *marker, const FIELD *field)
{
    size_t len = strlen(field->name);

    return marker->type == HARDTACK__ADMIN__TYPE__BOOL && !marker->repeated &&
           marker->number >= FIRST_HASHED &&
           strncmp(marker->name, field->name, len) == 0 &&
           strcmp(marker->name + len, MARKER_SUFFIX) == 0;
}

static bool is_empty(const FIELD *field, const json_t *value)
{
    if (field->repeated) {
        return !json_is_null(value) &&
               json_array_size(value) + json_object_size(value) == 0;
    }
    return json_is_null(value) &&
           (field->oneof != 0 || field->type == HARDTACK__ADMIN__TYPE__MESSAGE);
}

/* A marker that is given as false does not count, because a client may have
 * emptied the list in an answer, and sent the rest of it back. */
void hti_json_pb_mark_empty(struct json_pb *ctx,
                            const MESSAGE *message,
                            const FIELD *field,
                            const json_t *value,
                            const json_t **values)
{
    for (size_t i = 0; is_empty(field, value) && i < message->n_fields; i++) {
        if (!is_marker(message->fields[i], field) ||
            (values[i] != NULL && !json_is_false(values[i]))) {
            continue;
        }
        if (ctx->import == NULL || ctx->import->literal) {
            values[i] = json_true();
        } else if (ctx->import->on_unset != NULL) {
            size_t mark = hti_json_pb_enter(ctx, field->name, -1);

            ctx->import->on_unset(field, ctx->path, ctx->import->arg);
            hti_json_pb_leave(ctx, mark);
        }
    }
}

/* A box is named as if it were nested in the message that has it. */
static bool is_box(const DESCRIPTION *description, const MESSAGE *message)
{
    const char *dot = strrchr(message->name, '.');
    const char *end = strrchr(message->name, BOX_SUFFIX[0]);

    if (dot == NULL || end == NULL || strcmp(end, BOX_SUFFIX) != 0 ||
        message->n_fields != 1 || message->fields[0]->number != 1 ||
        strcmp(message->fields[0]->name, "value") != 0) {
        return false;
    }
    for (size_t i = 0; i < description->n_messages; i++) {
        const char *name = description->messages[i]->name;
        size_t len = (size_t)(dot - message->name);

        if (strncmp(name, message->name, len) == 0 && name[len] == '\0') {
            return true;
        }
    }
    return false;
}

/* An object is taken for the box itself.  A list cannot be None. */
bool hti_json_pb_lacks_box(const struct json_pb *ctx,
                           const MESSAGE *message,
                           const json_t *value)
{
    return !json_is_object(value) && is_box(ctx->description, message) &&
           !(json_is_null(value) && message->fields[0]->repeated);
}

const json_t *hti_json_pb_decimal(struct json_pb *ctx,
                                  const FIELD *field,
                                  const json_t *value)
{
    const json_t *digits;

    if ((!json_is_number(value) && !hti_json_is_wide(value)) ||
        (!field->decimal && strcmp(field->type_name, "Decimal") != 0)) {
        return value;
    }
    if (ctx->spellings == NULL && ctx->source.root != NULL) {
        ctx->spellings = hti_json_spellings(
            ctx->source.root, ctx->source.text.data, ctx->source.text.len);
    }
    digits = hti_json_spelling(ctx->spellings, value);
    return digits != NULL ? digits : value;
}
