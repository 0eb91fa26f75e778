/* SPDX-License-Identifier: Apache-2.0 */
/* pb_json.h - converts protobuf-c messages to the JSON that commands print with
 * --json.  Integers become JSON numbers, except that those too large for an
 * int64_t become strings. */
#ifndef CLI_SHELL_PB_JSON_H
#define CLI_SHELL_PB_JSON_H

#include <jansson.h>
#include <protobuf-c/protobuf-c.h>
#include <stdint.h>

/* Converts a message to JSON.  Returns NULL if out of memory, or if a string is
 * not valid UTF-8. */
json_t *pb_json(const ProtobufCMessage *message);

json_t *pb_json_unsigned(uint64_t number);
/* Sets the named fields to null in each object of the array `objects`.  Use
 * this for values that the queried node does not know, such as those that only
 * a Raft leader tracks.  `names` is NULL-terminated. */
void pb_json_unknown(json_t *objects, const char *const *names);

/* Prints `value` as indented JSON and releases it.  Returns an exit code. */
int pb_json_print(json_t *value);
/* Prints `value` on a single line, releases it, and flushes the output.
 * Returns an exit code. */
int pb_json_print_line(json_t *value);
/* Like pb_json_print(), or pb_json_print_line() if one_line is set, but prints
 * each number with no more digits than it needs. */
int pb_json_print_canonical(json_t *value, bool one_line);

#endif /* CLI_SHELL_PB_JSON_H */
