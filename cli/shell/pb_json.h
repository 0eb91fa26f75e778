/* SPDX-License-Identifier: Apache-2.0 */
/* pb_json.h - converts a protobuf-c message to the JSON that the commands print
 * with --json.  An integer becomes a JSON number, unless it is too large for an
 * int64_t; then it becomes a string. */
#ifndef CLI_SHELL_PB_JSON_H
#define CLI_SHELL_PB_JSON_H

#include <jansson.h>
#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>
#include <stdint.h>

/* Returns NULL if there is no memory, or a string is not UTF-8. */
json_t *pb_json(const ProtobufCMessage *message);

json_t *pb_json_unsigned(uint64_t number);
/* Set these fields to null in each object of an array: only another node knows
 * them.  names ends with NULL. */
void pb_json_unknown(json_t *objects, const char *const *names);

/* Print, and free json.  Returns an exit code. */
int pb_json_print(json_t *value);
/* Print value in a single line, free it, and flush.  Returns an exit code. */
int pb_json_print_line(json_t *value);
/* Works as one of these two, but writes each number with no more digits than it
 * needs. */
int pb_json_print_canonical(json_t *value, bool one_line);

#endif /* CLI_SHELL_PB_JSON_H */
