/* SPDX-License-Identifier: Apache-2.0 */
/* node_name.h - which names nodes may have.  ht_target_parse() relies on it to
 * separate a node's name from the text around it. */
#ifndef HTI_BASE_NODE_NAME_H
#define HTI_BASE_NODE_NAME_H

#include <stdbool.h>
#include <stddef.h>

/* The name or the host of a node. */
#define HTI_NODE_PART_RULE "printable UTF-8 without spaces and any of @ : / < >"
bool hti_is_node_part(const char *text, size_t len);

/* The full name: name@host. */
#define HTI_NODE_NAME_BYTES_MAX 255
bool hti_is_node_name(const char *text);

/* The address of an Erlang node is erlang:NAME@HOST, and may end in :PORT. */
#define HTI_ERLANG_PREFIX "erlang:"
bool hti_is_erlang_address(const char *address);

#endif /* HTI_BASE_NODE_NAME_H */
