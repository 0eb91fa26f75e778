/* SPDX-License-Identifier: Apache-2.0 */
/* wire.h - reads and writes the small formats that gRPC adds to HTTP/2: status
 * codes, their messages, time-outs and the framing of messages.  gRPC's
 * document PROTOCOL-HTTP2.md defines them.
 *
 * The functions are pure, so any thread may call them. */
#ifndef GW_GRPC_WIRE_H
#define GW_GRPC_WIRE_H

#include "base/data/bytes.h"

/* The status codes of gRPC that the gateway sends. */
enum gw_grpc_status {
    GW_GRPC_OK = 0,
    GW_GRPC_CANCELLED = 1,
    GW_GRPC_UNKNOWN = 2,
    GW_GRPC_INVALID_ARGUMENT = 3,
    GW_GRPC_DEADLINE_EXCEEDED = 4,
    GW_GRPC_NOT_FOUND = 5,
    GW_GRPC_ALREADY_EXISTS = 6,
    GW_GRPC_PERMISSION_DENIED = 7,
    GW_GRPC_RESOURCE_EXHAUSTED = 8,
    GW_GRPC_UNIMPLEMENTED = 12,
    GW_GRPC_INTERNAL = 13,
    GW_GRPC_UNAVAILABLE = 14,
    GW_GRPC_DATA_LOSS = 15,
    GW_GRPC_UNAUTHENTICATED = 16,
};

/* The status with which a call ends if its result is err. */
enum gw_grpc_status gw_grpc_status_of(ht_err err);

/* The size of a buffer for grpc-message.  Clients accept only 8 KiB of
 * trailers. */
#define GW_GRPC_TEXT_MAX 3072
/* Writes a text as the value of grpc-message.  Bytes that are not UTF-8 become
 * "?", and a long text is cut between two characters. */
void gw_grpc_encode_text(const char *text, char ret_value[GW_GRPC_TEXT_MAX]);

/* Reads the value of grpc-timeout, rounded up to milliseconds.  Returns false
 * if it is malformed. */
bool gw_grpc_read_timeout(const char *text, uint64_t *ret_ms);

/* Each message follows a flag that says whether it is compressed, and its
 * length in four bytes. */
#define GW_GRPC_PREFIX_BYTES 5

enum gw_grpc_coding {
    GW_GRPC_IDENTITY,
    GW_GRPC_GZIP,
    GW_GRPC_DEFLATE,
    GW_GRPC_OTHER_CODING,
};
/* The value of grpc-accept-encoding. */
#define GW_GRPC_CODINGS "identity,deflate,gzip"
/* Reads the value of grpc-encoding, which may be NULL. */
enum gw_grpc_coding gw_grpc_read_coding(const char *text);
/* Appends a decompressed message to out.  Fails with HT_ETOOBIG if it has more
 * than max bytes, with HT_EPROTO if it is damaged, and with HT_ENOMEM. */
HT_MUSTUSE ht_err gw_grpc_inflate(enum gw_grpc_coding coding,
                                  ht_bytes message,
                                  size_t max,
                                  struct hti_bytes *out);

/* These functions append a field to a protobuf message.  gw_pb_put_message()
 * also frees inner, and passes its lack of memory on. */
void gw_pb_put_number(struct hti_bytes *out, uint32_t number, int64_t value);
void gw_pb_put_bytes(struct hti_bytes *out, uint32_t number, ht_bytes value);
void gw_pb_put_text(struct hti_bytes *out, uint32_t number, const char *text);
void gw_pb_put_message(struct hti_bytes *out,
                       uint32_t number,
                       struct hti_bytes *inner);
/* Finds the last field of a protobuf message whose number is in the range and
 * that has a length, as strings and messages do.  *ret_number is 0 if there is
 * none.  Returns false if the message is malformed. */
bool gw_pb_find(ht_bytes message,
                uint32_t first,
                uint32_t last,
                uint32_t *ret_number,
                ht_bytes *ret_value);

#endif /* GW_GRPC_WIRE_H */
