/* SPDX-License-Identifier: Apache-2.0 */
/* service_streams.h - remembers which methods of protobuf services answer with
 * a stream, because the code that protobuf-c generates does not record that.
 * Programs tell it by ht_service_declare_stream().
 *
 * That is a fact about a .proto file, so it holds for all nodes of the process
 * and is kept until the process ends.  Any thread may use this module. */
#ifndef HTI_TYPED_SERVICE_STREAMS_H
#define HTI_TYPED_SERVICE_STREAMS_H

#include <stdbool.h>

/* Whether a method was declared to be a stream.  service is a full name. */
bool hti_service_is_stream(const char *service, const char *method);

struct ProtobufCService;

/* Returns whether ht_service_of_entity_streams() has made this service. */
bool hti_service_has_entity_streams(const struct ProtobufCService *service);

#endif /* HTI_TYPED_SERVICE_STREAMS_H */
