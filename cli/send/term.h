/* SPDX-License-Identifier: Apache-2.0 */
/* term.h - converts between command-line text and Erlang terms.  The functions
 * that return an exit code print their errors. */
#ifndef CLI_SEND_TERM_H
#define CLI_SEND_TERM_H

#include <hardtack.h>
#include <jansson.h>

#define CLI_VARIANT_SIZE 1024 /* larger than the longest atom */

/* Converts JSON to arguments.  Each element of an array becomes one argument,
 * and a non-empty object becomes a single argument.  Strings and keys become
 * binaries, and null becomes nil. */
int cli_terms_of_json(json_t *json, ht_args *ret_args);
/* Makes a message of the text of --term. */
int cli_term_parse(const char *text,
                   char ret_variant[CLI_VARIANT_SIZE],
                   ht_args *ret_args);
/* Returns the text of a term as a JSON string, or NULL if the term is malformed
 * or memory is short.  It prints nothing. */
json_t *cli_term_text(ht_bytes data);

#endif /* CLI_SEND_TERM_H */
