/* SPDX-License-Identifier: Apache-2.0 */
/* json_real.h - writes floating-point numbers with no more digits than they
 * need, as protobuf's printers do.  jansson always writes 17 digits, which
 * makes 0.1 into 0.10000000000000001.
 *
 * The functions do not depend on the program's locale.  Any thread may call
 * them. */
#ifndef JSON_REAL_H
#define JSON_REAL_H

#include <stddef.h>

/* Returns the double that the shortest decimal form of a float stands for, such
 * as 0.1 for 0.1f. */
double hti_json_widen(float number);
/* Shortens the numbers in a JSON text from jansson in place, without changing
 * their values.  Returns the new length. */
size_t hti_json_shorten(char *text);

#endif /* JSON_REAL_H */
