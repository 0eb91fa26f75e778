/* SPDX-License-Identifier: Apache-2.0 */
/* term_mark.h - defines the 8-byte prefix that marks the arguments of a
 * message, or a reply, as encoded Erlang terms.
 *
 * Other data is not mistaken for terms.  Ordinary encoded arguments begin with
 * a length, and these bytes would be a length above 2^63.  A reply that is
 * text, a protobuf message or a number of up to 64 bits does not look like
 * marked terms either.  Any other reply might begin with the prefix by chance,
 * and ht_args_reply() takes care of that case. */
#ifndef BASE_TEXT_TERM_MARK_H
#define BASE_TEXT_TERM_MARK_H

#include <string.h>

#include <hardtack/base.h>

#define HTI_TERM_MARK       "\x83\x00\xffterm\x01"
#define HTI_TERM_MARK_BYTES 8

static inline bool hti_is_term(ht_bytes bytes)
{
    return bytes.len > HTI_TERM_MARK_BYTES && bytes.data != NULL &&
           memcmp(bytes.data, HTI_TERM_MARK, HTI_TERM_MARK_BYTES) == 0;
}

/* What follows the mark. */
static inline ht_bytes hti_unmarked(ht_bytes bytes)
{
    return (ht_bytes){(const uint8_t *)bytes.data + HTI_TERM_MARK_BYTES,
                      bytes.len - HTI_TERM_MARK_BYTES};
}

#endif /* BASE_TEXT_TERM_MARK_H */
