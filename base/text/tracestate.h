/* SPDX-License-Identifier: Apache-2.0 */
/* tracestate.h - parses the value of a tracestate header, as section 3.3 of W3C
 * Trace Context defines it: up to 32 members KEY=VALUE, separated by commas.
 *
 * Thread: any. */
#ifndef BASE_TEXT_TRACESTATE_H
#define BASE_TEXT_TRACESTATE_H

#include <hardtack/trace.h>

/* Checks a tracestate, and writes it to out without blanks between its members.
 * Of several members with one key, the first stays.  If the result is too long,
 * members are dropped as W3C asks: first those of more than 128 characters, and
 * then the last ones.  Returns false if the text is malformed. */
bool hti_tracestate_read(const char *text,
                         size_t len,
                         char out[HT_TRACESTATE_BYTES]);

#endif /* BASE_TEXT_TRACESTATE_H */
