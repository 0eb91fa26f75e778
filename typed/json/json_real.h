/* SPDX-License-Identifier: Apache-2.0 */
/* json_real.h - converts the numbers that jansson would change or refuse.
 * jansson reads every number that has a fraction or an exponent as a double,
 * which rounds a large integer.  It always writes 17 digits, which makes 0.1
 * into 0.10000000000000001, and it has no NaN.
 *
 * The functions do not depend on the program's locale.  Any thread may call
 * them. */
#ifndef JSON_REAL_H
#define JSON_REAL_H

#include <jansson.h>
#include <math.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* JSON has no numbers that are not finite.  This returns the string of
 * protobuf's mapping for such a number. */
static inline const char *hti_json_nonfinite(double number)
{
    return isnan(number) ? "NaN" : number > 0 ? "Infinity" : "-Infinity";
}

/* Returns a new number or such a string, or NULL without memory. */
static inline json_t *hti_json_real(double number)
{
    return isfinite(number) ? json_real(number)
                            : json_string(hti_json_nonfinite(number));
}

/* Returns the double that the shortest decimal form of a float stands for, such
 * as 0.1 for 0.1f. */
double hti_json_widen(float number);
/* Shortens the numbers in a JSON text from jansson in place, without changing
 * their values.  Returns the new length. */
size_t hti_json_shorten(char *text);

struct hti_json_whole {
    bool negative;
    uint64_t magnitude;
};

/* Reads a JSON number such as 5.0 or 1e18 without rounding it.  Returns false
 * if the text is no number, is not whole, or needs more than 64 bits. */
bool hti_json_whole(const char *text, size_t len, struct hti_json_whole *ret);

#endif /* JSON_REAL_H */
