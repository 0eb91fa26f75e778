/* SPDX-License-Identifier: Apache-2.0 */
/* json_load.h - parses the JSON that users and their programs write.
 *
 * The JSON library jansson refuses three things that such JSON contains: a byte
 * order mark, invisible characters between tokens (base/text/user_text.h), and
 * integers that do not fit an int64_t (JavaScript writes 1e20 with all its
 * digits).  This module accepts them, but handles them only after jansson has
 * refused the text, so other JSON is parsed once.
 *
 * It also keeps the value of two kinds of number that jansson would change: -0
 * stays negative, and a whole number such as 9007199254740993.0, which no
 * double can hold, becomes an integer.
 *
 * Thread: any.  The functions do no I/O. */
#ifndef JSON_LOAD_H
#define JSON_LOAD_H

#include <jansson.h>
#include <stdbool.h>

/* Works as json_loadb(), and also takes the above.  An integer from 2^63 to
 * 2^64 - 1 keeps all its digits: it becomes a string, for which
 * hti_json_is_wide() is true.  Other large integers become reals.  flags must
 * not include JSON_ALLOW_NUL, and error must not be NULL. */
json_t *
hti_json_load(const char *text, size_t len, size_t flags, json_error_t *error);

/* Whether a value of hti_json_load() is such an integer.  json_string_value()
 * then gives its digits. */
bool hti_json_is_wide(const json_t *value);
/* Works as json_dumps() with JSON_COMPACT, and writes such an integer as a
 * number again.  The caller frees the text.  Returns NULL without memory. */
char *hti_json_dump(const json_t *value);

/* jansson keeps a number only as a double or an int64_t.  The first function
 * finds how the text spells each number of `value`, which hti_json_load() must
 * have made of it with JSON_REJECT_DUPLICATES.  It returns a new table, or NULL
 * without memory.  The second returns the spelling of a part of that value, as
 * a string that the table owns, or NULL if that part is no number or the table
 * is NULL. */
json_t *hti_json_spellings(const json_t *value, const char *text, size_t len);
const json_t *hti_json_spelling(const json_t *spellings, const json_t *part);

#endif /* JSON_LOAD_H */
