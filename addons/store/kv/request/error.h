/* SPDX-License-Identifier: Apache-2.0 */
/* error.h - the errors of the key-value store, and the encoding of its answers
 * to requests.  Each error has a text, its reason, which begins with a keyword
 * that kv.proto documents.
 *
 * An answer has the same encoding when it is stored and when it is sent between
 * nodes.  Its first byte is an enum hts_kv_error.  If that byte is an error,
 * the text of the reason follows.  If it is HTI_KV_DONE, which means success,
 * the reply follows as the caller receives it: first the length of the
 * serialised protobuf message, and then that message. */
#ifndef HTI_KV_REQUEST_ERROR_H
#define HTI_KV_REQUEST_ERROR_H

#include "base/data/bytes.h"

#include <protobuf-c/protobuf-c.h>

/* These numbers are stored in snapshots: add new ones, never change one. */
#define HTI_KV_ERRORS(X)                                                       \
    X(HTI_KV_NO_LEADER, 1, "no_leader", HT_EFAILED)                            \
    X(HTI_KV_UNKNOWN, 2, "unknown", HT_EFAILED)                                \
    X(HTI_KV_DISK_FULL, 3, "disk_full", HT_EFAILED)                            \
    X(HTI_KV_FULL, 4, "full", HT_EFAILED)                                      \
    X(HTI_KV_COMPACTED, 5, "compacted", HT_EFAILED)                            \
    X(HTI_KV_NO_LEASE, 6, "no_lease", HT_EFAILED)                              \
    X(HTI_KV_OLD_REQUEST, 7, "old_request", HT_EFAILED)                        \
    X(HTI_KV_BAD_REQUEST, 8, "bad_request", HT_EARGS)                          \
    X(HTI_KV_TOO_BIG, 9, "too_big", HT_ETOOBIG)                                \
    X(HTI_KV_OVERLOAD, 10, "overload", HT_EOVERLOAD)                           \
    X(HTI_KV_DENIED, 11, "denied", HT_EDENIED)

enum hts_kv_error {
    HTI_KV_DONE = 0,
#define HTI_KV_ERROR_ENUM(name, number, word, err) name = (number),
    HTI_KV_ERRORS(HTI_KV_ERROR_ENUM)
#undef HTI_KV_ERROR_ENUM
};

/* The word with which the reason's text begins; "" for an unknown number. */
const char *hts_kv_error_word(enum hts_kv_error error);
/* The error code that the caller gets. */
ht_err hts_kv_error_code(enum hts_kv_error error);
/* The error for the first word of a reason; HTI_KV_DONE if it is not one of the
 * store's. */
enum hts_kv_error hts_kv_error_of(const char *reason);

/* hts_kv_answer() and hts_kv_refuse() replace the contents of buf with an
 * answer.  buf must already have this capacity, so that writing a refusal
 * cannot fail. */
#define HTI_KV_REFUSAL_MAX 256u
/* Writes a successful answer.  Pass NULL if there was no memory for the reply.
 * If the result is HT_ENOMEM, the answer is a refusal that says so. */
ht_err hts_kv_answer(struct hti_bytes *buf, const ProtobufCMessage *reply);
/* Writes a refusal.  It always returns false, so that a check can return its
 * result. */
bool hts_kv_refuse(struct hti_bytes *buf,
                   enum hts_kv_error error,
                   const char *format,
                   ...) __attribute__((format(printf, 3, 4)));

#endif /* HTI_KV_REQUEST_ERROR_H */
