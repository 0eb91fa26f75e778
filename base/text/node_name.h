/* SPDX-License-Identifier: Apache-2.0 */
/* node_name.h - the rules for the names of nodes.  ht_target_parse() relies on
 * them to separate a node's name from the text around it. */
#ifndef BASE_TEXT_NODE_NAME_H
#define BASE_TEXT_NODE_NAME_H

#include <stdbool.h>
#include <stddef.h>

/* The part of a node's name before the @. */
#define HTI_NODE_PART_RULE "printable UTF-8 without spaces and any of @ : / < >"
bool hti_is_node_part(const char *text, size_t len);
/* The part after the @ follows the rule for the part before it, or is an IPv6
 * address without brackets. */
#define HTI_NODE_HOST_RULE "an IPv6 address, or " HTI_NODE_PART_RULE
bool hti_is_node_host(const char *text);

/* The full name: name@host. */
#define HTI_NODE_NAME_BYTES_MAX 255
bool hti_is_node_name(const char *text);

/* Where a colon follows a node's name, an IPv6 address stands in brackets, as
 * in app@[::1]:counter.  If the text begins with a bracketed name, this writes
 * the name without the brackets and returns the rest.  Otherwise it returns
 * NULL. */
const char *hti_node_name_unbracket(const char *text,
                                    char ret_name[HTI_NODE_NAME_BYTES_MAX + 1]);

/* The address of an Erlang node is erlang:NAME@HOST, and may end in :PORT. */
#define HTI_ERLANG_PREFIX "erlang:"
bool hti_is_erlang_address(const char *address);
/* Extracts the node's name from the address of an Erlang node.  Returns what
 * follows the name, which is "" or begins with a colon.  Returns NULL if the
 * address has no valid name. */
const char *hti_erlang_address_name(const char *address,
                                    char ret_name[HTI_NODE_NAME_BYTES_MAX + 1]);

#endif /* BASE_TEXT_NODE_NAME_H */
