/* SPDX-License-Identifier: Apache-2.0 */
/* publication.h - encodes a protobuf-c message for the clients of a gateway, in
 * each form that a client can ask for.
 *
 * The JSON is made as the gateway makes that of an answer: from the packed
 * message and a description of its type (json_pb.h).  So the two cannot differ.
 *
 * Any thread may call these functions.  They do no I/O. */
#ifndef JSON_PUBLICATION_H
#define JSON_PUBLICATION_H

#include <hardtack.h>
#include <hardtack/client.pb-c.h>

#include "typed/json/json_value.h"

/* Works as ht_message_json(). */
HT_MUSTUSE ht_err hti_publication_json(const ProtobufCMessage *message,
                                       char **ret_text);
/* Adds a Delivery (hardtack/client.proto) with the message in all its forms to
 * args.  If json is not NULL, it takes the place of the default JSON.  Fails as
 * ht_message_json() does. */
HT_MUSTUSE ht_err hti_publication_put(ht_args *args,
                                      const char *method,
                                      const ProtobufCMessage *message,
                                      const char *json);
/* Returns the canonical JSON that hti_publication_put() has put into a
 * Delivery, as a value in the arena.  Returns NULL if the Delivery has none. */
hti_json *hti_publication_canonical(struct hti_arena *arena,
                                    const Hardtack__Client__Delivery *delivery);

#endif /* JSON_PUBLICATION_H */
