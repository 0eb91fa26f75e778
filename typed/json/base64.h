/* SPDX-License-Identifier: Apache-2.0 */
/* base64.h - converts bytes to and from text: base64 for JSON, and hexadecimal
 * for the command line.  These functions may be called from any thread.  The
 * caller releases their results with free(). */
#ifndef JSON_BASE64_H
#define JSON_BASE64_H

#include <stddef.h>
#include <stdint.h>

/* Encodes `data` as a NUL-terminated base64 string.  Returns NULL if out of
 * memory. */
char *hti_base64_encode(const uint8_t *data, size_t len);
/* Decodes base64 in either the standard or the URL-safe alphabet, with or
 * without padding.  Returns false if the text is not valid base64, or if out of
 * memory. */
bool hti_base64_decode(const char *text, uint8_t **ret_data, size_t *ret_len);

char *hti_hex_encode(const uint8_t *data, size_t len);
/* Decodes pairs of hexadecimal digits, skipping any whitespace between
 * pairs. */
bool hti_hex_decode(const char *text, uint8_t **ret_data, size_t *ret_len);

#endif /* JSON_BASE64_H */
