/* SPDX-License-Identifier: Apache-2.0 */
/* publication.h - encodes a protobuf-c message for a gateway's clients, in
 * every format that a client can request.
 *
 * The JSON is generated from the packed message and a description of its type
 * (json_pb.h).  The gateway generates the JSON of replies in the same way, so
 * the two cannot differ.
 *
 * These functions do not block, and may be called from any thread. */
#ifndef JSON_PUBLICATION_H
#define JSON_PUBLICATION_H

#include <hardtack.h>
#include <hardtack/client.pb-c.h>

#include "typed/json/json_value.h"

/* Converts a message to JSON text.  See ht_message_json() for details. */
HT_MUSTUSE ht_err hti_publication_json(const ProtobufCMessage *message,
                                       char **ret_text);
/* Appends to `args` a Delivery (hardtack/client.proto) that carries the message
 * in every format.  If `json` is not NULL, it replaces the default JSON.  Fails
 * in the same ways as ht_message_json(). */
HT_MUSTUSE ht_err hti_publication_put(ht_args *args,
                                      const char *method,
                                      const ProtobufCMessage *message,
                                      const char *json);
/* Checks the arguments of ht_gateway_publish(), and appends the publication to
 * `args`. */
HT_MUSTUSE ht_err hti_publication_encode(ht_args *args,
                                         const char *group,
                                         const char *method,
                                         const ProtobufCMessage *message);
/* Casts an encoded publication to the group's subscribers, and returns the
 * result of ht_gateway_publish(). */
ht_err hti_publication_send(ht_node *node, const char *group, ht_bytes args);
/* Parses the canonical JSON that hti_publication_put() stored in a Delivery,
 * allocating the result in the arena.  Returns NULL if the Delivery has
 * none. */
hti_json *hti_publication_canonical(struct hti_arena *arena,
                                    const Hardtack__Client__Delivery *delivery);

#endif /* JSON_PUBLICATION_H */
