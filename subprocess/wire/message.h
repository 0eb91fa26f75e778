/* SPDX-License-Identifier: Apache-2.0 */
/* message.h - the conversions between records and the runtime's structs that
 * the parent and the subprocess both need.  They borrow what they convert.
 *
 * Thread: any. */
#ifndef HTI_SUBPROCESS_WIRE_MESSAGE_H
#define HTI_SUBPROCESS_WIRE_MESSAGE_H

#include "actor/trace/span_bytes.h"
#include "actor/trace/state.h"
#include "subprocess/wire/record.h"

/* Returns the method, the arguments, the metadata and the trace of a cast or a
 * call.  The view may point to trace_room. */
struct hti_view hti_record_view(const struct hti_record *record,
                                ht_trace *trace_room);
/* Returns a record's part for a trace, which may be NULL. */
static inline ht_bytes hti_trace_part(const ht_trace *trace,
                                      uint8_t room[HTI_TRACE_ENCODED_MAX])
{
    return trace != NULL ? (ht_bytes){room, hti_trace_encode(trace, room)}
                         : (ht_bytes){0};
}
/* Returns the origin of a call, without its caller, node, link, to and tag. */
struct hti_origin hti_record_origin(const struct hti_record *record);
struct hti_signal hti_record_signal(const struct hti_record *record);
/* Returns the record of a signal between actors of these two nodes. */
struct hti_record
hti_signal_record(const struct hti_signal *signal, uint64_t from, uint64_t to);
struct hti_record
hti_reply_record(uint64_t id, ht_err err, const char *reason, ht_bytes data);

/* Passes an event to the listener of a channel (hardtack/layer.h), or to all
 * listeners if channel is HT_CHANNELS. */
void hti_channel_tell(ht_node *node,
                      unsigned channel,
                      const ht_process_event *event);
/* Returns the packed description of a service, which the caller must free(), or
 * NULL if the service has no names or memory is short.  If the service has too
 * many types, the description has only that error. */
void *hti_service_pack(const struct ProtobufCService *service, size_t *ret_len);

#endif /* HTI_SUBPROCESS_WIRE_MESSAGE_H */
