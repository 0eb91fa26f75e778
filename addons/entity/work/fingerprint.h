/* SPDX-License-Identifier: Apache-2.0 */
/* fingerprint.h - computes the *fingerprint* of a call, a hash that tells a
 * retry from another request with the same idempotency key.
 *
 * Records store fingerprints, so the definition below must never change.  It
 * does not use the request's type, because that may change between a call and
 * its retry.  A retry may be encoded differently from its first attempt, so we
 * ignore the order of fields, of a map's entries and of a set's strings, and
 * whether a zero is spelled out.  Without the type, this also hides the order
 * in a list of strings or messages, and whether an empty field is present.
 *
 * H(bytes, seed) is hti_hash_stable(): SipHash-2-4, whose key is the seed
 * followed by eight zero bytes.  Integers are little-endian.
 *
 * The fingerprint is the low 32 bits of H(method, D), with the lowest bit set.
 * If the arguments are one protobuf message (typed/service_codec.h), D is the
 * digest of that message, without the service's name, which a client may omit.
 * Otherwise D is H(arguments, 0), or 0 if they are empty.
 *
 * The digest of some bytes is H(bytes, 0) if they are not a sequence of whole
 * protobuf fields without groups, or if they are not empty and are nested in
 * eight messages.  Otherwise it is the sum, modulo 2^64, of H(label, value)
 * over their fields:
 *
 *   - `value` is the field's integer, or the digest of its contents if it is
 *     length-delimited.
 *   - `label` is the field's number and then its position, in four bytes each.
 *     The position of a length-delimited field is 0.  That of any other field
 *     counts the fields with the same number that come directly before it.
 *   - A field is left out if its value and its position are both 0.
 *
 * This function may be called from any thread. */
#ifndef HTE_ENTITY_WORK_FINGERPRINT_H
#define HTE_ENTITY_WORK_FINGERPRINT_H

#include "base/data/bytes.h"

/* Returns the value for Answer.fingerprint, which is never 0. */
uint32_t hte_fingerprint(const char *method, ht_bytes args);

#endif /* HTE_ENTITY_WORK_FINGERPRINT_H */
