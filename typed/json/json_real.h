/* SPDX-License-Identifier: Apache-2.0 */
/* json_real.h - handles the numbers that jansson would alter or reject.
 * jansson reads any number with a fraction or exponent as a double, which
 * rounds large integers.  It always prints 17 digits, so 0.1 comes out as
 * 0.10000000000000001, and it does not support NaN.
 *
 * These functions are independent of the locale, and may be called from any
 * thread. */
#ifndef JSON_REAL_H
#define JSON_REAL_H

#include <jansson.h>
#include <math.h>
#include <stddef.h>
#include <stdint.h>

/* Returns the string that protobuf's JSON mapping uses for NaN or an infinity,
 * which JSON cannot express as numbers. */
static inline const char *hti_json_nonfinite(double number)
{
    return isnan(number) ? "NaN" : number > 0 ? "Infinity" : "-Infinity";
}

/* Converts a double to a new JSON number, or to a string if it is not finite.
 * Returns NULL if out of memory. */
static inline json_t *hti_json_real(double number)
{
    return isfinite(number) ? json_real(number)
                            : json_string(hti_json_nonfinite(number));
}

/* Converts a float to a double by way of its shortest decimal representation,
 * so that 0.1f becomes 0.1. */
double hti_json_widen(float number);
/* Removes unnecessary digits from the numbers in JSON text written by jansson,
 * without changing their values.  Works in place, and returns the new
 * length. */
size_t hti_json_shorten(char *text);

/* A whole number, as a sign and a 64-bit magnitude. */
struct hti_json_whole {
    bool negative;
    uint64_t magnitude;
};

/* Parses a JSON number such as 5.0 or 1e18 as an exact integer.  Returns false
 * if the text is not a number, is not whole, or needs more than 64 bits. */
bool hti_json_whole(const char *text, size_t len, struct hti_json_whole *ret);

#endif /* JSON_REAL_H */
