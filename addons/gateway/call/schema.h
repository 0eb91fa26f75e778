/* SPDX-License-Identifier: Apache-2.0 */
/* schema.h - describes the JSON of protobuf messages by JSON Schema (draft
 * 2020-12), for the gateway's OpenAPI document.
 *
 * A schema describes a message as the gateway writes it.  The gateway accepts
 * that form in requests too, and further forms that the schema leaves out.
 *
 * The functions are pure, so any thread may call them. */
#ifndef GW_CALL_SCHEMA_H
#define GW_CALL_SCHEMA_H

#include "typed/json/json_pb.h"

/* The schemas of some of the types of one service. */
struct gw_schemas {
    const Hardtack__Admin__Description *description;
    bool canonical;
    /* If this is above 1, it is appended to the name of each schema.  Two
     * services may have different types of the same name. */
    unsigned variant;
    json_t *named; /* an object, which collects the schemas by their names */
    bool failed;   /* memory was short, or the description lacks a type */
};

/* These return a new schema for a request or for an answer of a type, and add
 * all types that it refers to to schemas->named.  They return NULL only if
 * schemas->failed is set. */
json_t *gw_schema_of_request(struct gw_schemas *schemas, const char *type);
json_t *gw_schema_of_answer(struct gw_schemas *schemas, const char *type);

/* Replaces the characters that OpenAPI does not allow in the name of a
 * component by underscores. */
void gw_schema_clean_name(char *name);

#endif /* GW_CALL_SCHEMA_H */
