/* SPDX-License-Identifier: Apache-2.0 */
/* json_pb_canonical.c - rewrites a decoded message as protobuf's canonical
 * JSON.  The decoder (json_pb_decode.c) passes each message here as an object
 * with the fields that were on the wire, under their names in the .proto file.
 * The messages within it have been rewritten already. */
#include "typed/json/json_pb_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/data/bytes.h"

#define NANOS_MAX 999999999

static json_t *refuse(struct json_pb *ctx, const char *why)
{
    (void)hti_json_pb_fail(ctx, "%s", why);
    return NULL;
}

/* Returns a new reference to the value that `object` has under `key`, or the
 * field's default if it has none. */
static json_t *value_or_default(struct json_pb *ctx,
                                const FIELD *field,
                                const json_t *object,
                                const char *key)
{
    json_t *value = json_object_get(object, key);

    return value != NULL ? json_incref(value) : hti_json_pb_default(ctx, field);
}

/* ---- times -------------------------------------------------------------- */

static long long seconds_of(const json_t *fields)
{
    const char *text = json_string_value(json_object_get(fields, "seconds"));

    return text != NULL ? strtoll(text, NULL, 10) : 0;
}

static long long nanos_of(const json_t *fields)
{
    return json_integer_value(json_object_get(fields, "nanos"));
}

/* Returns how many characters of ".NNNNNNNNN" to write: there are 0, 3, 6 or 9
 * digits. */
static int fraction(long long nanos, char text[static 24])
{
    (void)snprintf(text, 24, ".%09lld", nanos);
    return nanos == 0             ? 0
           : nanos % 1000000 == 0 ? 4
           : nanos % 1000 == 0    ? 7
                                  : 10;
}

static json_t *timestamp(struct json_pb *ctx, const json_t *fields)
{
    long long seconds = seconds_of(fields), nanos = nanos_of(fields);
    time_t time = (time_t)seconds;
    char text[24];
    struct tm tm;
    int len;

    if (seconds < FIRST_SECOND || seconds > LAST_SECOND || nanos < 0 ||
        nanos > NANOS_MAX || gmtime_r(&time, &tm) == NULL) {
        return refuse(ctx, "a Timestamp that is out of range");
    }
    len = fraction(nanos, text);
    return json_sprintf("%04d-%02d-%02dT%02d:%02d:%02d%.*sZ", tm.tm_year + 1900,
                        tm.tm_mon + 1, tm.tm_mday, tm.tm_hour, tm.tm_min,
                        tm.tm_sec, len, text);
}

static json_t *duration(struct json_pb *ctx, const json_t *fields)
{
    long long seconds = seconds_of(fields), nanos = nanos_of(fields);
    char text[24];
    int len;

    if (seconds < -DURATION_SECONDS_MAX || seconds > DURATION_SECONDS_MAX ||
        llabs(nanos) > NANOS_MAX || (seconds < 0 && nanos > 0) ||
        (seconds > 0 && nanos < 0)) {
        return refuse(ctx, "a Duration that is out of range, or has two signs");
    }
    len = fraction(llabs(nanos), text);
    return json_sprintf("%s%lld%.*ss", seconds < 0 || nanos < 0 ? "-" : "",
                        llabs(seconds), len, text);
}

/* ---- the other well-known types ----------------------------------------- */

/* Turns "user_id" into "userId".  Returns false if a reader could not turn that
 * back into the same path. */
static bool put_path(struct hti_bytes *out, const char *path)
{
    for (; *path != '\0'; path++) {
        char c = *path;

        if ((c >= 'A' && c <= 'Z') || c == ',' ||
            (c == '_' && (path[1] < 'a' || path[1] > 'z'))) {
            return false;
        }
        if (c == '_') {
            c = (char)(*++path - 'a' + 'A');
        }
        hti_bytes_put(out, &c, 1);
    }
    return true;
}

static json_t *field_mask(struct json_pb *ctx, const json_t *fields)
{
    const json_t *paths = json_object_get(fields, "paths");
    struct hti_bytes out = {0};
    json_t *value = NULL;
    bool good = true;

    for (size_t i = 0; good && i < json_array_size(paths); i++) {
        const char *path = json_string_value(json_array_get(paths, i));

        hti_bytes_put(&out, ",", i > 0);
        good = path != NULL && put_path(&out, path);
    }
    if (!good) {
        (void)refuse(ctx, "a FieldMask with a path that is not in snake_case");
    } else if (!out.failed) {
        value = json_stringn(out.len > 0 ? (char *)out.data : "", out.len);
    }
    hti_bytes_fini(&out);
    return value;
}

/* All fields of a Value are in one oneof.  protobuf's printers write null for a
 * Value in which none is set. */
static json_t *any_value(struct json_pb *ctx, json_t *fields)
{
    void *only = json_object_iter(fields);

    if (json_is_string(json_object_get(fields, "number_value"))) {
        return refuse(ctx, "a Value that is NaN or infinite");
    }
    return only != NULL ? json_incref(json_object_iter_value(only))
                        : json_null();
}

/* ---- maps --------------------------------------------------------------- */

static int put_entry(json_t *map, const json_t *key, json_t *value)
{
    char number[24];

    (void)snprintf(number, sizeof(number), "%lld",
                   (long long)json_integer_value(key));
    return json_object_set(map,
                           json_is_string(key)    ? json_string_value(key)
                           : json_is_integer(key) ? number
                           : json_is_true(key)    ? "true"
                                                  : "false",
                           value);
}

/* An entry need not have its key or its value, if that is the default. */
static json_t *
map_of(struct json_pb *ctx, const MESSAGE *type, const json_t *entries)
{
    json_t *map = json_object();

    for (size_t i = 0; map != NULL && i < json_array_size(entries); i++) {
        const json_t *entry = json_array_get(entries, i);
        json_t *key = value_or_default(ctx, type->fields[0], entry, "key");
        json_t *value = value_or_default(ctx, type->fields[1], entry, "value");
        bool good = key != NULL && value != NULL;

        if (json_is_string(key) &&
            strlen(json_string_value(key)) != json_string_length(key)) {
            (void)refuse(ctx, "a key that contains a NUL");
            good = false;
        }
        if (!good || put_entry(map, key, value) != 0) {
            json_decref(map);
            map = NULL;
        }
        json_decref(key);
        json_decref(value);
    }
    return map;
}

/* ---- messages ----------------------------------------------------------- */

static json_t *field_value(struct json_pb *ctx,
                           const MESSAGE *message,
                           const FIELD *field,
                           const json_t *fields)
{
    const MESSAGE *entry = hti_json_pb_map(ctx->description, message, field);

    return entry != NULL
               ? map_of(ctx, entry, json_object_get(fields, field->name))
               : value_or_default(ctx, field, fields, field->name);
}

/* An encoder leaves out the fields that protobuf's JSON leaves out, so a field
 * is written if it was on the wire. */
static json_t *
ordinary(struct json_pb *ctx, const MESSAGE *message, const json_t *fields)
{
    json_t *object = json_object();

    for (size_t i = 0; object != NULL && i < message->n_fields; i++) {
        const FIELD *field = message->fields[i];
        const json_t *value = json_object_get(fields, field->name);
        char *name;

        if (value == NULL || (field->repeated && json_array_size(value) == 0)) {
            continue;
        }
        name = hti_json_pb_name(field);
        if (json_object_set_new(
                object, name, field_value(ctx, message, field, fields)) != 0) {
            json_decref(object);
            object = NULL;
        }
        free(name);
    }
    return object;
}

json_t *hti_json_pb_canonical(struct json_pb *ctx,
                              const MESSAGE *message,
                              json_t *fields)
{
    const char *name;

    if (!hti_json_pb_is_known(message->name)) {
        return ordinary(ctx, message, fields);
    }
    name = message->name + strlen(KNOWN_PACKAGE);
    if (strcmp(name, "Timestamp") == 0) {
        return timestamp(ctx, fields);
    }
    if (strcmp(name, "Duration") == 0) {
        return duration(ctx, fields);
    }
    if (strcmp(name, "FieldMask") == 0) {
        return field_mask(ctx, fields);
    }
    if (strcmp(name, "Value") == 0) {
        return any_value(ctx, fields);
    }
    /* Struct, ListValue and the wrappers are written as their only field. */
    return message->n_fields == 1
               ? field_value(ctx, message, message->fields[0], fields)
               : refuse(ctx, "a well-known type with other fields");
}
