/* SPDX-License-Identifier: Apache-2.0 */
/* service_mark.h - writes and finds the name of a typed request's service.
 *
 * The name, without its package, follows the message inside the request's only
 * argument (typed/service_codec.h), where release 0.13.0 and ractor ignore it:
 *
 *   BE64(n) || varint(len) || message || key || one byte of length || name
 *
 * The key is that of a protobuf field with a reserved number, so a decoder that
 * disregards `len` only sees an unknown field.
 *
 * The name may also be several names, separated by spaces, of which the
 * receiver must serve one (typed/serves.h).  Any bytes behind the name are
 * ignored.  Posts store their requests, so this format must not change.
 *
 * Many senders give no name.  Code that compares or hashes requests must
 * therefore leave the name out. */
#ifndef HTI_BASE_TEXT_SERVICE_MARK_H
#define HTI_BASE_TEXT_SERVICE_MARK_H

#include <hardtack/base.h>
#include <string.h>

#include "base/data/bytes.h"

#define HTI_SERVICE_KEY      "\xe2\xe1\x09" /* field 19996, with a length */
#define HTI_SERVICE_NAME_MAX 124            /* a longer name is not sent */
/* The most that a name adds to a request. */
#define HTI_SERVICE_BYTES (4 + HTI_SERVICE_NAME_MAX)

/* The start of the reason with which a receiver refuses a name. */
#define HTI_OTHER_SERVICE "the request is for the service "

/* Returns the name to send, which is empty if `service` is NULL or too long. */
static inline ht_bytes hti_service_name(const char *service)
{
    const size_t len = service != NULL ? strlen(service) : 0;

    return (ht_bytes){service, len <= HTI_SERVICE_NAME_MAX ? len : 0};
}

/* Writes a name at `at`, which is the end of a message, and returns the number
 * of bytes written.  That is at most HTI_SERVICE_BYTES, and 0 for no name. */
static inline size_t hti_service_put(uint8_t *at, const char *service)
{
    const ht_bytes name = hti_service_name(service);

    if (name.len == 0) {
        return 0;
    }
    memcpy(at, HTI_SERVICE_KEY, 4);
    at[3] = (uint8_t)name.len;
    memcpy(at + 4, name.data, name.len);
    return 4 + name.len;
}

/* Like hti_service_put(), but for a whole request of `len` bytes.  Returns its
 * new length.  A request of the type hardtack.None stays empty. */
static inline size_t
hti_service_append(uint8_t *block, size_t len, const char *service)
{
    if (len > 0) {
        len += hti_service_put(block + len, service);
        hti_put_be(block, len - 8, 8);
    }
    return len;
}

/* The parts of a typed request.  They point into its bytes. */
struct hti_request_parts {
    ht_bytes message; /* the protobuf message, without its length */
    ht_bytes service; /* empty if the request names none */
};

/* Splits a message's arguments into the parts of a typed request.  Returns
 * false if they have another format. */
static inline bool hti_request_split(ht_bytes block,
                                     struct hti_request_parts *ret_parts)
{
    const uint8_t *p = block.data;
    size_t at = 8, rest;
    uint64_t len = 0;

    if (block.len <= 8 || hti_get_be(p, 8) != block.len - 8) {
        return false;
    }
    do {
        if (at == block.len || at == 8 + 9) {
            return false;
        }
        len |= (uint64_t)(p[at] & 0x7f) << 7 * (at - 8);
    } while (p[at++] >= 0x80);
    if (len > block.len - at) {
        return false;
    }
    *ret_parts = (struct hti_request_parts){.message = {p + at, (size_t)len}};
    p += at + len;
    rest = block.len - at - (size_t)len;
    if (rest < 4 || memcmp(p, HTI_SERVICE_KEY, 3) != 0 || p[3] > rest - 4) {
        return rest == 0;
    }
    ret_parts->service = (ht_bytes){p + 4, p[3]};
    return true;
}

/* Returns the name in a request, which is empty if there is none. */
static inline ht_bytes hti_service_named(ht_bytes block)
{
    struct hti_request_parts parts;

    return hti_request_split(block, &parts) ? parts.service : (ht_bytes){};
}

/* Makes a request name no service, without changing its length. */
static inline void hti_service_erase(uint8_t *block, size_t len)
{
    const ht_bytes name = hti_service_named((ht_bytes){block, len});

    if (name.len > 0) {
        block[(const uint8_t *)name.data - block - 1] = 0;
    }
}

#endif /* HTI_BASE_TEXT_SERVICE_MARK_H */
