/* SPDX-License-Identifier: Apache-2.0 */
/* args_message.h - declares functions that safely decode protobuf messages
 * received from other nodes.  They limit how deeply a message may be nested and
 * how much memory it may take, because the protobuf-c library, which decodes
 * unusual messages, has no such limits. */
#ifndef HTI_TYPED_ARGS_MESSAGE_H
#define HTI_TYPED_ARGS_MESSAGE_H

#include <hardtack/base.h>

#include <protobuf-c/protobuf-c.h>

/* Decodes a message, whose strings must be UTF-8.  The caller frees *ret_m with
 * protobuf_c_message_free_unpacked(m, NULL) or hti_codec_release().  Fails with
 * HT_EARGS or HT_ENOMEM. */
HT_MUSTUSE ht_err hti_message_decode(const ProtobufCMessageDescriptor *desc,
                                     ht_bytes bytes,
                                     ProtobufCMessage **ret_m);
/* Works as hti_message_decode(), but always takes the slow way, which defines
 * the right result. */
HT_MUSTUSE ht_err
hti_message_decode_by_protobuf_c(const ProtobufCMessageDescriptor *desc,
                                 ht_bytes bytes,
                                 ProtobufCMessage **ret_m);
/* Works as hti_message_decode() for a message that is preceded by its length as
 * a varint.  Bytes after the message are ignored. */
HT_MUSTUSE ht_err
hti_message_decode_delimited(const ProtobufCMessageDescriptor *desc,
                             ht_bytes bytes,
                             ProtobufCMessage **ret_m);

#endif /* HTI_TYPED_ARGS_MESSAGE_H */
