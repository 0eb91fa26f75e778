/* SPDX-License-Identifier: Apache-2.0 */
/* node_name.h - the syntax of node names.  ht_target_parse() relies on these
 * rules to separate a node name from the surrounding text. */
#ifndef BASE_TEXT_NODE_NAME_H
#define BASE_TEXT_NODE_NAME_H

#include <stddef.h>

/* The rule for the part of a node name before the @, and the function that
 * checks it. */
#define HTI_NODE_PART_RULE "printable UTF-8 without spaces and any of @ : / < >"
bool hti_is_node_part(const char *text, size_t len);
/* The rule for the host part of a node name, after the @.  It either follows
 * the same rule as the first part, or is an IPv6 address without brackets. */
#define HTI_NODE_HOST_RULE "an IPv6 address, or " HTI_NODE_PART_RULE
bool hti_is_node_host(const char *text);

/* The maximum length of a full node name (name@host). */
#define HTI_NODE_NAME_BYTES_MAX 255
bool hti_is_node_name(const char *text);

/* Parses a node name whose IPv6 host is in brackets, which are needed when a
 * colon follows, as in app@[::1]:counter.  If `text` starts with such a name,
 * writes it to ret_name without the brackets, and returns the rest of the text.
 * Otherwise returns NULL. */
const char *hti_node_name_unbracket(const char *text,
                                    char ret_name[HTI_NODE_NAME_BYTES_MAX + 1]);

/* The address of an Erlang node has the form erlang:NAME@HOST, optionally
 * followed by :PORT. */
#define HTI_ERLANG_PREFIX "erlang:"
bool hti_is_erlang_address(const char *address);
/* Extracts the node name from the address of an Erlang node.  Returns the rest
 * of the address, which is either "" or starts with a colon, or returns NULL if
 * the address does not contain a valid name. */
const char *hti_erlang_address_name(const char *address,
                                    char ret_name[HTI_NODE_NAME_BYTES_MAX + 1]);

#endif /* BASE_TEXT_NODE_NAME_H */
